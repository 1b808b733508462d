package machine

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	policies = "org.kde.Solid.PowerManagement.PolicyAgent" // KDE's list of what must not happen now
	networks = "org.freedesktop.NetworkManager"            // the one who knows what they cost
	logind   = "org.freedesktop.login1"                    // the system's list of who is logged in
)

// desktop asks D-Bus and the compositor when somebody last used the machine. A nil one knows nothing.
type desktop struct {
	session, system *dbus.Conn  // nil: none
	screen          *compositor // nil: none that tells
	tried           time.Time   // to connect
	resting         time.Time   // nobody is asked before: something did not answer
	video           bool        // a program kept the screen on at lookedAt
	lookedAt        time.Time
}

const (
	reconnectEvery = 30 * time.Second
	patience       = 200 * time.Millisecond // for one answer
	rest           = 10 * time.Second       // after somebody did not answer in time
)

type question struct {
	name   string // on the bus
	path   dbus.ObjectPath
	method string
	args   []any
}

// idle are answered with the milliseconds since the last key or movement: by GNOME, and by KDE under X11. Where
// somebody answers in seconds, the machine counts as used for longer.
var idle = []question{
	{"org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core", "org.gnome.Mutter.IdleMonitor.GetIdletime", nil},
	{"org.freedesktop.ScreenSaver", "/ScreenSaver", "org.freedesktop.ScreenSaver.GetSessionIdleTime", nil},
}

// watching are answered with whether a program keeps the screen on, as for a video. The first answer counts: to the
// last question, KDE says whether the machine may sleep.
var watching = []question{
	{"org.gnome.SessionManager", "/org/gnome/SessionManager", "org.gnome.SessionManager.IsInhibited", []any{uint32(8)}}, // 8: becoming idle
	{policies, "/org/kde/Solid/PowerManagement/PolicyAgent", policies + ".HasInhibition", []any{uint32(4)}},             // 4: changes of the screen
	{"org.freedesktop.PowerManagement", "/org/freedesktop/PowerManagement/Inhibit", "org.freedesktop.PowerManagement.Inhibit.HasInhibit", nil},
}

// consult calls ask, unless the desktop has recently failed to answer. It reports whether ask ran and finished in time.
func (d *desktop) consult(now time.Time, ask func(context.Context)) bool {
	if d == nil || now.Before(d.resting) {
		return false
	}
	d.connect(now)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ask(ctx)
	if ctx.Err() != nil {
		d.resting = now.Add(rest)
	}
	return ctx.Err() == nil
}

func (d *desktop) usedAt(now time.Time) (at time.Time, known bool) {
	answered := d.consult(now, func(ctx context.Context) {
		at, known = d.monitored(ctx, now)
		if !known {
			at, known = d.screen.usedAt(now)
		}
		if !known {
			at, known = d.loggedIn(ctx, now)
		} else if d.watched(ctx, now) {
			at = now
		}
	})
	return at, known && answered
}

func (d *desktop) monitored(ctx context.Context, now time.Time) (at time.Time, known bool) {
	for _, q := range idle {
		switch ms := q.ask(ctx, d.session).(type) {
		case uint64:
			return now.Add(-time.Duration(min(ms, 1<<40)) * time.Millisecond), true
		case uint32:
			return now.Add(-time.Duration(ms) * time.Millisecond), true
		}
	}
	return at, false
}

func (d *desktop) watched(ctx context.Context, now time.Time) bool {
	if d.session == nil {
		return false
	}
	if now.Sub(d.lookedAt).Abs() < lookEvery {
		return d.video
	}
	d.lookedAt, d.video = now, false
	for _, w := range watching {
		if answer := w.ask(ctx, d.session); answer != nil {
			d.video = answer == true
			break
		}
	}
	return d.video
}

// metered asks NetworkManager whether the connection in use charges by volume. A guess of it counts.
func (d *desktop) metered(now time.Time) (costs, known bool) {
	var v dbus.Variant
	d.consult(now, func(ctx context.Context) {
		q := question{networks, "/org/freedesktop/NetworkManager", "org.freedesktop.DBus.Properties.Get", []any{networks, "Metered"}}
		v, _ = q.ask(ctx, d.system).(dbus.Variant)
	})
	switch n, _ := v.Value().(uint32); n {
	case 1, 3: // yes, and yes by what it guesses
		return true, true
	case 2, 4: // no
		return false, true
	}
	return false, false // it does not know, as without a connection
}

// ask returns the answer, or nil if there is no bus or no answer.
func (q *question) ask(ctx context.Context, bus *dbus.Conn) any {
	if bus == nil {
		return nil
	}
	call := bus.Object(q.name, q.path).CallWithContext(ctx, q.method, dbus.FlagNoAutoStart, q.args...)
	if call.Err != nil || len(call.Body) == 0 {
		return nil
	}
	return call.Body[0]
}

// telling are desktops whose session manager tells logind when they are idle.
var telling = []string{"gnome", "ubuntu", "unity", "pop", "budgie", "cinnamon", "mate"}

// loggedIn asks logind, which some desktops tell when they are idle. Login screens and background sessions do not
// count. Of desktops that never tell, it is not known.
func (d *desktop) loggedIn(ctx context.Context, now time.Time) (at time.Time, known bool) {
	if d.system == nil {
		return at, false
	}
	var sessions []struct {
		ID   string
		UID  uint32
		User string
		Seat string
		Path dbus.ObjectPath
	}
	call := d.system.Object(logind, "/org/freedesktop/login1").CallWithContext(ctx, logind+".Manager.ListSessions", dbus.FlagNoAutoStart)
	if call.Store(&sessions) != nil {
		return at, false
	}
	for _, s := range sessions {
		var p map[string]dbus.Variant
		call := d.system.Object(logind, s.Path).CallWithContext(ctx, "org.freedesktop.DBus.Properties.GetAll", dbus.FlagNoAutoStart, logind+".Session")
		if call.Store(&p) != nil {
			continue // it has ended
		}
		kind, _ := p["Type"].Value().(string)
		if p["Class"].Value() != "user" || !slices.Contains([]string{"x11", "wayland", "mir"}, kind) {
			continue // terminals tell more themselves
		}
		last := now
		since, _ := p["IdleSinceHint"].Value().(uint64) // it said something then
		desktop, _ := p["Desktop"].Value().(string)
		tells := func(name string) bool { return strings.Contains(strings.ToLower(desktop), name) }
		if since == 0 && !slices.ContainsFunc(telling, tells) {
			return time.Time{}, false
		}
		if p["IdleHint"].Value() == true {
			last = time.UnixMicro(int64(since))
		}
		if last.After(at) {
			at = last
		}
	}
	return at, true
}

func (d *desktop) connect(now time.Time) {
	open := func(bus *dbus.Conn, dial func(...dbus.ConnOption) (*dbus.Conn, error)) *dbus.Conn {
		if bus != nil && bus.Connected() {
			return bus
		}
		ctx, cancel := context.WithCancel(context.Background()) // it closes the connection
		late := time.AfterFunc(patience, cancel)
		conn, err := dial(dbus.WithContext(ctx))
		if err == nil && conn.Auth(nil) == nil && conn.Hello() == nil && late.Stop() {
			return conn
		}
		cancel()
		return nil
	}
	if age := now.Sub(d.tried); age >= 0 && age < reconnectEvery {
		return
	}
	d.tried = now
	d.session = open(d.session, dbus.SessionBusPrivateNoAutoStartup)
	d.system = open(d.system, dbus.SystemBusPrivate)
	if _, there := d.screen.usedAt(now); !there {
		d.screen = findCompositor()
	}
}

func (d *desktop) close() {
	if d == nil {
		return
	}
	for _, c := range []*dbus.Conn{d.session, d.system} {
		if c != nil {
			_ = c.Close() // nothing was left unsaid
		}
	}
	d.screen.close()
}
