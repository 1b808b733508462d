package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// TrayProgram is the name of the tray program, which is installed beside the client on Windows.
const TrayProgram = "sheaf-tray.exe"

const (
	patience   = time.Minute // for a client to start or stop
	launchTime = time.Second // for a new process to take its first lock
	pollEvery  = 100 * time.Millisecond
)

// Tray returns the path of the client's tray program, or "" if it has none.
func (c Client) Tray() string {
	path := filepath.Join(filepath.Dir(c.Program), TrayProgram)
	if runtime.GOOS != "windows" || !fsutil.Exists(path) {
		return ""
	}
	return path
}

// Launch starts a supervisor that outlives this process.
func (c Client) Launch() error {
	command := []string{c.Program, "client", "supervise"}
	if tray := c.Tray(); tray != "" {
		command = []string{tray}
	}
	return detach(command[0], slices.Concat(command[1:], []string{"--data", c.Dir, "--"}, c.Args)...)
}

// detach starts a program as independently of this process as the system allows.
func detach(program string, args ...string) (err error) {
	for _, attributes := range detached() {
		cmd := exec.Command(program, args...)
		cmd.SysProcAttr = attributes
		cmd.Dir = filepath.VolumeName(program) + string(filepath.Separator) // so that it keeps no directory in use
		err = cmd.Start()
		if err == nil {
			return cmd.Process.Release()
		}
	}
	return err
}

// Start launches a supervisor if necessary, and waits for the client to answer. If the client fails instead, Start
// stops the supervisor that it launched, and returns the client's error.
func (c Client) Start(ctx context.Context) error {
	if Failure(c.Dir) != nil { // don't wait for the next restart
		if _, err := Dismiss(ctx, c.Dir); err != nil {
			return err
		}
	}
	if Active(c.Dir) {
		return WaitForStart(ctx, c.Dir)
	}
	discard(c.Dir, failureName)
	if err := c.Launch(); err != nil {
		return err
	}
	if err := WaitForStart(ctx, c.Dir); err != nil {
		_, stopErr := Dismiss(context.WithoutCancel(ctx), c.Dir)
		return errors.Join(fmt.Errorf("%w\nThe client's log is %s", err, LogFile(c.Dir)), stopErr)
	}
	return nil
}

// WaitForStart waits up to a minute for a client that was just started to answer.
func WaitForStart(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		_, err := control.Ask(ctx, dir, nil)
		if err == nil {
			return nil
		}
		if failure := Failure(dir); failure != nil || !pause(ctx) {
			return cmp.Or(failure, err)
		}
	}
}

// Dismiss stops a data directory's supervisor, along with the client that it started, and waits for both. It reports
// whether there was a supervisor.
func Dismiss(ctx context.Context, dir string) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for Active(dir) {
		found = true
		err = mark(dir, stopName) // repeated, because a supervisor discards it when starting
		if err != nil {
			_ = control.AskStop(ctx, dir) // the disk may be full; a client that exits normally ends its supervisor too
		}
		if !pause(ctx) {
			return true, errors.Join(stuck(dir, lockName), err)
		}
	}
	discard(dir, stopName)
	return found, nil
}

// Stop stops a data directory's client and its supervisor, and waits for both. It reports whether either was running.
func Stop(ctx context.Context, dir string) (found bool, err error) {
	found, err = stopRunning(ctx, dir)
	if found || err != nil || !pace.Sleep(ctx, launchTime) {
		return found, err
	}
	return stopRunning(ctx, dir)
}

func stopRunning(ctx context.Context, dir string) (found bool, err error) {
	found, err = Dismiss(ctx, dir)
	if err != nil {
		return found, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for asked := false; ; found = true {
		if !asked {
			err := control.AskStop(ctx, dir)
			if err != nil && !errors.Is(err, control.ErrNotRunning) { // a client takes its lock before it answers
				return true, err
			}
			asked = err == nil
		}
		if !held(dir, clientLock) {
			return found || asked, nil
		}
		if !pause(ctx) {
			return true, stuck(dir, clientLock)
		}
	}
}

func stuck(dir, lock string) error {
	return fmt.Errorf("the client in %s has not stopped yet. If it is frozen, end %s; finished results are kept", dir, fsutil.Holder(filepath.Join(dir, lock)))
}

// Alive reports whether a client is running, starting or testing an update. It does not test the client's lock, because
// that could make a starting client fail.
func Alive(ctx context.Context, dir string) bool {
	return !errors.Is(Ping(ctx, dir), control.ErrNotRunning) || Active(dir) && Failure(dir) == nil
}

// StandIn lets Stop and Start find a client that does not hold its lock, because it is starting or testing an update.
// It takes the place of a supervisor, unless there is one. Stop cancels the returned context. done ends the stand-in,
// and reports whether the client should exit; later calls give the same answer.
func StandIn(ctx context.Context, dir string) (_ context.Context, done func() (stopped bool)) {
	cancelled := func() bool { return ctx.Err() != nil }
	if Active(dir) {
		return ctx, cancelled
	}
	discard(dir, failureName)
	s, err := Client{Dir: dir}.Claim(ctx)
	if err != nil { // the client's own lock decides whether it can run
		return ctx, cancelled
	}
	standing, stop := s.untilDismissed(ctx)
	return standing, sync.OnceValue(func() bool {
		defer s.release()
		stop()
		return cancelled() || s.dismissed()
	})
}

// Ping returns nil if the client in dir answers within a few seconds.
func Ping(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := control.Ask(ctx, dir, nil)
	return err
}

// held reports whether some process holds a lock in the data directory.
func held(dir, lock string) bool {
	path := filepath.Join(dir, lock)
	if !fsutil.Exists(path) {
		return false
	}
	release, err := fsutil.Lock(path)
	if err == nil {
		_ = release()
	}
	return errors.Is(err, fsutil.ErrLocked)
}

// pause waits between two polls. It returns false if ctx is done first.
func pause(ctx context.Context) bool { return pace.Sleep(ctx, pollEvery) }

// waitWhile polls until the condition is false or ctx is done.
func waitWhile(ctx context.Context, every time.Duration, condition func() bool) {
	for ctx.Err() == nil && condition() {
		pace.Sleep(ctx, every)
	}
}
