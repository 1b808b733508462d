package machine

import (
	"bufio"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/sheafgrid/sheaf/client/plan"
)

// nobody has a test speak with no bus and no compositor, this machine's own ones included.
func nobody(t testing.TB) {
	t.Helper()
	none := filepath.Join(t.TempDir(), "none")
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+none)
	t.Setenv("DBUS_SESSION_BUS_ADDRESS", "unix:path="+none)
	t.Setenv("WAYLAND_DISPLAY", none)
}

// bus starts a real message bus for one test, which speaks with nobody else, and connects to it.
func bus(t testing.TB, variable string) *dbus.Conn {
	t.Helper()
	nobody(t)
	program, err := exec.LookPath("dbus-daemon")
	if err != nil {
		t.Skip("needs dbus-daemon, in the Debian package of that name")
	}
	config := filepath.Join(t.TempDir(), "bus.conf")
	if err := os.WriteFile(config, []byte(`<busconfig><type>session</type><listen>unix:tmpdir=`+t.TempDir()+`</listen>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>`), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "--config-file="+config, "--print-address", "--nofork")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address = strings.TrimSpace(address)
	t.Setenv(variable, address)
	conn, err := dbus.Connect(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// desk is GNOME's part of a conversation, as far as it is needed.
type desk struct {
	idle  atomic.Uint64 // milliseconds
	video atomic.Bool
	hangs atomic.Pointer[chan struct{}] // until this is closed; nil: it does not
	asked atomic.Int64
}

// GetIdletime is Mutter's.
func (d *desk) GetIdletime() (uint64, *dbus.Error) {
	d.asked.Add(1)
	if until := d.hangs.Load(); until != nil {
		<-*until
	}
	return d.idle.Load(), nil
}

// IsInhibited is the session manager's.
func (d *desk) IsInhibited(what uint32) (bool, *dbus.Error) {
	return what&8 != 0 && d.video.Load(), nil
}

// offer puts an object on a bus, under a name.
func offer(t testing.TB, conn *dbus.Conn, name string, path dbus.ObjectPath, of string, object any) {
	t.Helper()
	if err := conn.Export(object, path, of); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.RequestName(name, dbus.NameFlagDoNotQueue); err != nil {
		t.Fatal(err)
	}
}

// usedAt asks until there is an answer: a busy machine may be too slow for the first ones. It
// returns how long ago somebody was there.
func usedAt(t *testing.T, m *linux, from time.Time) time.Duration {
	t.Helper()
	for i := range 50 {
		now := from.Add(time.Duration(i) * rest)
		if at, known := m.usedAt(now); known {
			return now.Sub(at)
		}
	}
	t.Fatal("nobody answers")
	return 0
}

// TestDesktop: somebody who types, or watches a video, is there; who went away is not; and what
// does not answer in time is not waited for again and again.
func TestDesktop(t *testing.T) {
	conn, gnome := bus(t, "DBUS_SESSION_BUS_ADDRESS"), &desk{}
	offer(t, conn, "org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core", "org.gnome.Mutter.IdleMonitor", gnome)
	offer(t, conn, "org.gnome.SessionManager", "/org/gnome/SessionManager", "org.gnome.SessionManager", gnome)
	m := &linux{sys: fstest.MapFS{}, desktop: &desktop{}}
	defer m.close()
	gnome.idle.Store(90_000)
	if ago := usedAt(t, m, noon); ago != 90*time.Second {
		t.Errorf("90 s after the last key: %s", ago)
	}
	gnome.video.Store(true)
	if ago := usedAt(t, m, noon.Add(10*time.Minute)); ago != 0 {
		t.Errorf("with a video: %s ago", ago)
	}
	until := make(chan struct{})
	defer close(until)
	gnome.hangs.Store(&until)
	later := noon.Add(time.Hour)
	if at, _ := m.usedAt(later); !at.IsZero() {
		t.Errorf("of a desktop that hangs: %v", at)
	}
	asked := gnome.asked.Load()
	m.usedAt(later.Add(time.Second))
	if again := gnome.asked.Load(); again != asked {
		t.Errorf("it was asked %d times more at once", again-asked)
	}
}

// plasma is KDE's part. Under Wayland its answer to how long nobody touched a key is an error.
type plasma struct {
	wayland bool
	holds   atomic.Uint32 // what must not happen: 1 is sleep, 4 are changes of the screen
}

// GetSessionIdleTime is the screen locker's.
func (p *plasma) GetSessionIdleTime() (uint32, *dbus.Error) {
	if p.wayland {
		return 0, dbus.NewError("org.freedesktop.DBus.Error.NotSupported", nil)
	}
	return 600_000, nil
}

// HasInhibition is the power manager's.
func (p *plasma) HasInhibition(types uint32) (bool, *dbus.Error) {
	return p.holds.Load()&types != 0, nil
}

// HasInhibit is its older word, of sleep alone.
func (p *plasma) HasInhibit() (bool, *dbus.Error) { return p.HasInhibition(1) }

// TestPlasma: who watches a film is there, and a download that keeps the machine awake is nobody.
// Under Wayland only the compositor tells who is there.
func TestPlasma(t *testing.T) {
	for name, wayland := range map[string]bool{"X11": false, "Wayland": true} {
		t.Run(name, func(t *testing.T) {
			conn, kde := bus(t, "DBUS_SESSION_BUS_ADDRESS"), &plasma{wayland: wayland}
			offer(t, conn, "org.freedesktop.ScreenSaver", "/ScreenSaver", "org.freedesktop.ScreenSaver", kde)
			offer(t, conn, policies, "/org/kde/Solid/PowerManagement/PolicyAgent", policies, kde)
			offer(t, conn, "org.freedesktop.PowerManagement", "/org/freedesktop/PowerManagement/Inhibit", "org.freedesktop.PowerManagement.Inhibit", kde)
			m := &linux{sys: tree("proc/net/unix " + socket + "/tmp/.X11-unix/X0"), desktop: &desktop{}}
			defer m.close()
			if _, known := m.usedAt(noon); known && wayland {
				t.Error("without the compositor it is known who is there")
			}
			if wayland {
				s := openScreen(t, "wl_seat", notifierName)
				m.desktop.tried = time.Time{} // it is looked for now and then
				usedAt(t, m, noon)
				if _, err := (<-s.conn).Write(message(notice, 0)); err != nil {
					t.Fatal(err)
				}
			}
			later := noon
			for holds, there := range []bool{0: false, 1: false, 4: true, 5: true} {
				if holds&2 != 0 {
					continue // another profile
				}
				kde.holds.Store(uint32(holds))
				within(t, func() bool {
					later = later.Add(time.Minute) // it is not asked each time
					return (usedAt(t, m, later) == 0) == there
				})
			}
		})
	}
}

// TestSilentBus: a bus that takes a call and never answers keeps nobody waiting.
func TestSilentBus(t *testing.T) {
	path := filepath.Join(t.TempDir(), "bus")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nobody(t)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+path)
	t.Setenv("DBUS_SESSION_BUS_ADDRESS", "unix:path="+path)
	m := &linux{sys: fstest.MapFS{}, desktop: &desktop{}}
	defer m.close()
	if _, known := m.metered(noon); known {
		t.Error("it is known what the network costs")
	}
	if _, known := m.usedAt(noon); !known {
		t.Error("terminals are not asked")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	FollowSleep(ctx, &sleeper{})
}

// socket is how the kernel shows one, up to its path.
const socket = `0000000000000000: 00000002 00000000 00010000 0001 01 18423 `

// login is logind's part: who is logged in.
type login struct{ sessions []session }

type session struct {
	ID   string
	UID  uint32
	User string
	Seat string
	Path dbus.ObjectPath
}

// ListSessions lists them.
func (l login) ListSessions() ([]session, *dbus.Error) { return l.sessions, nil }

// properties are those of one session.
type properties map[string]dbus.Variant

// GetAll is that of org.freedesktop.DBus.Properties.
func (p properties) GetAll(string) (map[string]dbus.Variant, *dbus.Error) { return p, nil }

// TestLogind: from outside of a desktop, logind tells; login screens are nobody.
func TestLogind(t *testing.T) {
	conn := bus(t, "DBUS_SYSTEM_BUS_ADDRESS")
	left := noon.Add(-time.Hour)
	of := func(kind, class string, idle bool) properties {
		return properties{
			"Type": dbus.MakeVariant(kind), "Class": dbus.MakeVariant(class), "IdleHint": dbus.MakeVariant(idle),
			"IdleSinceHint": dbus.MakeVariant(uint64(left.UnixMicro())),
		}
	}
	const root = "/org/freedesktop/login1/session/"
	who := login{[]session{{ID: "1", User: "gdm", Path: root + "_31"}, {ID: "2", User: "ada", Path: root + "_32"}}}
	for path, p := range map[dbus.ObjectPath]properties{root + "_31": of("wayland", "greeter", false), root + "_32": of("wayland", "user", true)} {
		if err := conn.Export(p, path, "org.freedesktop.DBus.Properties"); err != nil {
			t.Fatal(err)
		}
	}
	offer(t, conn, logind, "/org/freedesktop/login1", logind+".Manager", who)
	m := &linux{sys: tree("proc/net/unix " + socket + "/tmp/.X11-unix/X0"), desktop: &desktop{}}
	defer m.close()
	if ago := usedAt(t, m, noon); ago < time.Hour {
		t.Errorf("an hour after ada left: %s", ago)
	}
	if err := conn.Export(of("wayland", "user", false), root+"_32", "org.freedesktop.DBus.Properties"); err != nil {
		t.Fatal(err)
	}
	if ago := usedAt(t, m, noon); ago != 0 {
		t.Errorf("when she is back: %s ago", ago)
	}
	for desktop, tells := range map[string]bool{"KDE": false, "plasma": false, "sway": false, "": false, "ubuntu": true, "GNOME-Classic:GNOME": true} {
		silent := of("wayland", "user", false)
		silent["IdleSinceHint"], silent["Desktop"] = dbus.MakeVariant(uint64(0)), dbus.MakeVariant(desktop)
		if err := conn.Export(silent, root+"_32", "org.freedesktop.DBus.Properties"); err != nil {
			t.Fatal(err)
		}
		within(t, func() bool { _, known := m.usedAt(noon); return known == tells })
	}
}

// TestUnknownDesktop: a display server that nobody speaks for may have somebody in front.
func TestUnknownDesktop(t *testing.T) {
	nobody(t)
	for path, want := range map[string]bool{"@/tmp/.X11-unix/X0": false, "/run/user/1000/wayland-0": false, "/run/dbus/system_bus_socket": true} {
		m := &linux{sys: tree("proc/net/unix " + socket + path), desktop: &desktop{}}
		if _, known := m.usedAt(noon); known != want {
			t.Errorf("with %s it is known: %v", path, known)
		}
	}
}

// manager is NetworkManager's part.
type manager struct{ metered atomic.Uint32 }

// Get is that of org.freedesktop.DBus.Properties.
func (m *manager) Get(of, name string) (dbus.Variant, *dbus.Error) {
	if of != networks || name != "Metered" {
		return dbus.Variant{}, dbus.NewError("org.freedesktop.DBus.Error.UnknownProperty", nil)
	}
	return dbus.MakeVariant(m.metered.Load()), nil
}

// TestMetered: what NetworkManager says of the connection, its guesses included.
func TestMetered(t *testing.T) {
	conn, nm := bus(t, "DBUS_SYSTEM_BUS_ADDRESS"), &manager{}
	l := &linux{sys: fstest.MapFS{}, desktop: &desktop{}}
	defer l.close()
	if _, known := l.metered(noon); known {
		t.Error("without NetworkManager it is known")
	}
	offer(t, conn, networks, "/org/freedesktop/NetworkManager", "org.freedesktop.DBus.Properties", nm)
	for says, want := range [][2]bool{{false, false}, {true, true}, {false, true}, {true, true}, {false, true}, {false, false}} {
		nm.metered.Store(uint32(says))
		var got [2]bool
		for i := range 50 { // a busy machine may be too slow for the first ones
			if got[0], got[1] = l.metered(noon.Add(time.Duration(i) * rest)); got == want {
				break
			}
		}
		if got != want {
			t.Errorf("%d means costs %v, known %v", says, got[0], got[1])
		}
	}
}

// BenchmarkDesktop is what a look costs where GNOME tells who is there, its own part included.
func BenchmarkDesktop(b *testing.B) {
	conn, gnome := bus(b, "DBUS_SESSION_BUS_ADDRESS"), &desk{}
	offer(b, conn, "org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core", "org.gnome.Mutter.IdleMonitor", gnome)
	offer(b, conn, "org.gnome.SessionManager", "/org/gnome/SessionManager", "org.gnome.SessionManager", gnome)
	gnome.idle.Store(1 << 30)
	c := plan.Conditions{HeedUser: true, Battery: 1, Load: 1, Heat: 1, Grace: 3 * time.Minute}
	for name, idle := range map[string]uint64{"away": 1 << 30, "there": 1000} {
		b.Run(name, func(b *testing.B) {
			gnome.idle.Store(idle)
			m := &Machine{system: &linux{sys: os.DirFS("/"), desktop: &desktop{}}}
			defer m.Close()
			for now := time.Now(); b.Loop(); now = now.Add(time.Second / 2) {
				m.Feel(now, &c)
			}
		})
	}
}
