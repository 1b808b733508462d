package machine

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/sheafgrid/sheaf/internal/pace"
)

const beforeSleep = 4 * time.Second // how long the machine waits for tasks to pause; logind waits for 5 s

// FollowSleep tells s when the machine is about to sleep and when it has woken, until ctx ends.
func FollowSleep(ctx context.Context, s Sleeper) {
	for {
		followLogind(ctx, s)
		if !pace.Sleep(ctx, reconnectEvery) {
			return
		}
	}
}

func followLogind(ctx context.Context, s Sleeper) {
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx)) // closed when ctx ends
	if err != nil {
		return
	}
	defer bus.Close()
	const manager = logind + ".Manager"
	if bus.AddMatchSignal(dbus.WithMatchInterface(manager), dbus.WithMatchMember("PrepareForSleep")) != nil {
		return
	}
	signals := make(chan *dbus.Signal, 4)
	bus.Signal(signals)
	hold := func() *os.File {
		lock, _ := inhibit(ctx, bus, "delay", "Pausing tasks before sleep.") // without it, the machine does not wait
		return lock
	}
	held, asleep := hold(), false
	defer func() {
		_ = held.Close() // nil, or a pipe that nothing was written to
		if asleep {
			s.Wake() // nobody would say it
		}
	}()
	for {
		var signal *dbus.Signal
		select {
		case <-ctx.Done():
			return
		case signal = <-signals:
		}
		if signal == nil {
			return // the bus is gone
		}
		if len(signal.Body) != 1 || signal.Name != manager+".PrepareForSleep" {
			continue
		}
		if asleep = signal.Body[0] == true; !asleep {
			s.Wake()
			held = hold()
			continue
		}
		still, cancel := context.WithTimeout(ctx, beforeSleep)
		s.Sleep(still)
		cancel()
		_ = held.Close() // it may sleep now
	}
}

// inhibit has logind delay or block sleep until the file is closed.
func inhibit(ctx context.Context, bus *dbus.Conn, mode, why string) (*os.File, error) {
	ctx, cancel := context.WithTimeout(ctx, beforeSleep)
	defer cancel()
	var fd dbus.UnixFD
	manager := bus.Object(logind, "/org/freedesktop/login1")
	err := manager.CallWithContext(ctx, logind+".Manager.Inhibit", dbus.FlagNoAutoStart, "sleep", "Sheaf", why, mode).Store(&fd)
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(int(fd))
	return os.NewFile(uintptr(fd), "sleep inhibitor"), nil
}

// stayAwake asks GNOME or KDE not to suspend the machine until the caller disconnects. The portable alternatives would
// keep the screen from locking, or look like a video to desktop.watched.
var stayAwake = []question{
	{"org.gnome.SessionManager", "/org/gnome/SessionManager", "org.gnome.SessionManager.Inhibit", []any{"Sheaf", uint32(0), awakeReason, uint32(4)}}, // 4: suspending
	{policies, "/org/kde/Solid/PowerManagement/PolicyAgent", policies + ".AddInhibition", []any{uint32(1), "Sheaf", awakeReason}},                    // 1: interrupting the session
}

// preventSleep asks the desktop, which owns the idle timer, and otherwise logind.
func preventSleep() (release func(), err error) {
	ctx, disconnect := context.WithCancel(context.Background())
	timeout := time.AfterFunc(lookEvery, disconnect)
	defer timeout.Stop()
	session, err := sessionBus(ctx)
	if err == nil {
		for _, q := range stayAwake {
			cookie := q.ask(ctx, session)
			if cookie != nil {
				return disconnect, nil
			}
		}
	}
	defer disconnect()
	system, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return nil, fmt.Errorf("connecting to logind: %w", err)
	}
	lock, err := inhibit(ctx, system, "block", awakeReason)
	if err != nil {
		return nil, fmt.Errorf("asking logind: %w", err)
	}
	return func() { _ = lock.Close() }, nil
}
