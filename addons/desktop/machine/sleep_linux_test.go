package machine

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
)

// guard is logind's part: it gives out one end of a pipe for each delay.
type guard struct {
	mode   string
	delays chan [2]*os.File
}

// Inhibit is that of its manager.
func (g *guard) Inhibit(what, who, why, mode string) (dbus.UnixFD, *dbus.Error) {
	ours, theirs, err := os.Pipe()
	if err != nil || what != "sleep" || mode != g.mode || who == "" || why == "" {
		return 0, dbus.MakeFailedError(err)
	}
	fd := dbus.UnixFD(theirs.Fd()) // before the test has the file, and may close it
	g.delays <- [2]*os.File{ours, theirs}
	return fd, nil
}

// TestSleep: the machine waits until tasks stand still, for each sleep anew, and nobody sleeps on
// when the one who would tell of the morning is gone.
func TestSleep(t *testing.T) {
	conn := bus(t, "DBUS_SYSTEM_BUS_ADDRESS")
	g := &guard{"delay", make(chan [2]*os.File, 4)}
	offer(t, conn, logind, "/org/freedesktop/login1", logind+".Manager", g)
	s := &sleeper{make(chan string, 4), make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { FollowSleep(ctx, s); close(ended) }()
	prepare := func(sleep bool, want string) {
		t.Helper()
		if err := conn.Emit("/org/freedesktop/login1", logind+".Manager.PrepareForSleep", sleep); err != nil {
			t.Fatal(err)
		}
		if got := <-s.told; got != want {
			t.Fatalf("it was told %q, want %q", got, want)
		}
	}
	for range 2 {
		pipe := <-g.delays
		delay := pipe[0]
		prepare(true, "sleep")
		pipe[1].Close() // it has arrived, and is open there
		if err := delay.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := delay.Read(make([]byte, 1)); !os.IsTimeout(err) {
			t.Errorf("before tasks stood still, the machine could sleep: %v", err)
		}
		s.still <- struct{}{}
		_ = delay.SetReadDeadline(time.Time{})
		if _, err := delay.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
			t.Errorf("when they did: %v", err)
		}
		delay.Close()
		prepare(false, "wake")
	}
	prepare(true, "sleep")
	s.still <- struct{}{}
	cancel()
	if got := <-s.told; got != "wake" {
		t.Errorf("in the end it was told %q", got)
	}
	<-ended
}

// TestNoLogind: without one, nobody is told anything.
func TestNoLogind(t *testing.T) {
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+filepath.Join(t.TempDir(), "none"))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	FollowSleep(ctx, &sleeper{})
}

func TestLogindBlocksSleepUntilReleased(t *testing.T) {
	conn := bus(t, "DBUS_SYSTEM_BUS_ADDRESS")
	if _, err := preventSleep(); err == nil {
		t.Fatal("no error, although there is no desktop and no logind")
	}
	g := &guard{"block", make(chan [2]*os.File, 1)}
	offer(t, conn, logind, "/org/freedesktop/login1", logind+".Manager", g)
	release, err := preventSleep()
	if err != nil {
		t.Fatal(err)
	}
	pipe := <-g.delays
	defer pipe[0].Close()
	pipe[1].Close()
	_ = pipe[0].SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	if _, err := io.ReadAll(pipe[0]); !os.IsTimeout(err) {
		t.Errorf("the lock ended early: %v", err)
	}
	release()
	_ = pipe[0].SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(pipe[0]); err != nil {
		t.Errorf("the lock was not released: %v", err)
	}
}

// suspendInhibitor has the methods of GNOME and KDE, and receives the callers who inhibit nothing but suspending.
type suspendInhibitor chan dbus.Sender

func (s suspendInhibitor) Inhibit(from dbus.Sender, _ string, _ uint32, _ string, flags uint32) (uint32, *dbus.Error) {
	if flags == 4 {
		s <- from
	}
	return 1, nil
}

func (s suspendInhibitor) AddInhibition(from dbus.Sender, policy uint32, _, _ string) (uint32, *dbus.Error) {
	if policy == 1 {
		s <- from
	}
	return 1, nil
}

func TestDesktopStaysAwakeUntilReleased(t *testing.T) {
	for _, q := range stayAwake {
		conn, callers := bus(t, "DBUS_SESSION_BUS_ADDRESS"), make(suspendInhibitor, 1)
		offer(t, conn, q.name, q.path, q.name, callers)
		release, err := preventSleep()
		if err != nil || len(callers) != 1 {
			t.Fatalf("%s got %d requests: %v", q.name, len(callers), err)
		}
		connected := question{"org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus.NameHasOwner", []any{string(<-callers)}}
		if connected.ask(t.Context(), conn) != true {
			t.Errorf("%s: the request ended early", q.name)
		}
		release()
		for start := time.Now(); connected.ask(t.Context(), conn) == true; time.Sleep(time.Millisecond) {
			if time.Since(start) > time.Minute {
				t.Fatalf("%s: the request was not released", q.name)
			}
		}
	}
}
