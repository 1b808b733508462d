package machine

import (
	"bytes"
	"encoding/binary"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/lab/slow"
)

// screen is a compositor's part of a conversation, as far as it is needed.
type screen struct {
	t    *testing.T
	conn chan net.Conn // once somebody wants to be told
}

// openScreen listens where this process looks for its compositor, which offers some interfaces.
func openScreen(t *testing.T, offers ...string) *screen {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("XDG_RUNTIME_DIR", dir)
	t.Setenv("WAYLAND_DISPLAY", "")
	l, err := net.Listen("unix", filepath.Join(dir, "wayland-0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &screen{t, make(chan net.Conn, 1)}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go s.serve(conn, offers)
		}
	}()
	return s
}

// serve answers requests as the specification of the protocol has them.
func (s *screen) serve(conn net.Conn, offers []string) {
	kinds := map[uint32]string{1: "wl_display"}
	for {
		of, request, body, err := readEvent(conn) // requests have the same form
		if err != nil {
			return
		}
		number := func(at int) uint32 { return binary.NativeEndian.Uint32(body[at:]) }
		switch kind := kinds[of]; {
		case kind == "wl_display" && request == 0:
			_, _ = conn.Write(message(number(0), 0, uint32(7))) // wl_callback.done; the other end may have gone
		case kind == "wl_display" && request == 1:
			kinds[number(0)] = "wl_registry"
			for i, name := range offers {
				_, _ = conn.Write(message(number(0), 0, uint32(40+i), name, uint32(3)))
			}
		case kind == "wl_registry" && request == 0:
			name, _ := global(body)
			if index := number(0) - 40; offers[index] != name {
				s.t.Errorf("number %d is bound as %s", index, name)
			}
			kinds[number(len(body)-4)] = name
		case kind == notifierName && request == 1 && kinds[number(8)] == "wl_seat" && number(4) == 10_000:
			kinds[number(0)] = "ext_idle_notification_v1"
			s.conn <- conn
		default:
			s.t.Errorf("request %d of object %d, a %q: %x", request, of, kind, body)
			return
		}
	}
}

// TestCompositor: it is asked where the desktop says nothing over D-Bus, and heard when somebody goes
// and comes, until it ends.
func TestCompositor(t *testing.T) {
	nobody(t)
	s := openScreen(t, "wl_compositor", "wl_seat", "wl_seat", notifierName)
	m := &linux{sys: tree("proc/net/unix " + socket + "/run/user/1000/wayland-0"), desktop: &desktop{}}
	defer m.close()
	if ago := usedAt(t, m, noon); ago != 0 {
		t.Errorf("before anything is said: %s ago", ago)
	}
	conn := <-s.conn
	for _, c := range []struct {
		event       uint16
		least, most time.Duration
	}{{0, quiet, time.Hour}, {1, 0, 0}, {0, quiet, time.Hour}} {
		if _, err := conn.Write(message(notice, c.event)); err != nil {
			t.Fatal(err)
		}
		within(t, func() bool {
			ago := usedAt(t, m, noon)
			return ago >= c.least && ago <= c.most
		})
	}
	_ = conn.Close()
	within(t, func() bool { _, known := m.usedAt(noon); return !known })
}

// within waits until something holds.
func within(t *testing.T, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(slow.Patience); time.Now().Before(end); {
		if holds() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("it never holds")
}

// TestOtherCompositors: one that does not tell who is there is not taken for one that does.
func TestOtherCompositors(t *testing.T) {
	for name, offers := range map[string][]string{"tells nothing": {"wl_seat"}, "has no seat": {notifierName}, "is empty": nil} {
		openScreen(t, offers...)
		if c := findCompositor(); c != nil {
			t.Errorf("one that %s was believed", name)
		}
	}
	t.Setenv("XDG_RUNTIME_DIR", "")
	if findCompositor() != nil {
		t.Error("one was found outside of any session")
	}
}

func FuzzReadEvent(f *testing.F) {
	f.Add(message(registry, 0, uint32(4), notifierName, uint32(1)))
	f.Add(message(notice, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := &compositor{}
		for r := bytes.NewReader(b); ; {
			of, event, body, err := readEvent(r)
			if err != nil {
				return
			}
			if name, known := global(body); known && len(name) > len(body)-8 {
				t.Errorf("%q is longer than what was said", name)
			}
			c.handle(of, event, body)
		}
	})
}
