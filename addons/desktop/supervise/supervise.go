// Package supervise keeps a client running where no service manager does. A supervisor is a small process, at most one
// for each data directory, that keeps the client's log and restarts the client after a crash or an update. It exits when
// the client exits successfully, because that means the owner stopped it. On Windows, the tray program is the supervisor.
package supervise

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Files in the data directory.
const (
	clientLock  = "lock"
	lockName    = "supervisor.lock"
	stopName    = "supervisor.stop"   // asks the supervisor to stop
	failureName = "supervisor.error"  // why the client is waiting to be restarted
	resumeName  = "supervisor.resume" // an installer stopped the client
	logName     = "client.log"
	oldLogName  = "client.old.log"
)

// Files lists what a supervisor keeps in the data directory.
var Files = []string{LastStartName, lockName, stopName, failureName, resumeName, logName, oldLogName}

// LastStartName is the file with the arguments of the last "sheaf client start".
const LastStartName = "last-start.json"

// The delay before a restart doubles with each failure, within these limits.
const (
	minDelay = time.Second
	maxDelay = 5 * time.Minute
)

// Client describes how to run a client.
type Client struct {
	Program string   `json:"-"`
	Dir     string   `json:"data"` // the data directory, which Args must name too
	Args    []string `json:"args"`
}

// Plain returns a client that uses its saved settings, or waits for its owner to set it up.
func Plain(program, dir string) Client {
	return Client{program, dir, []string{"client", "run", "--setup", "--data", dir}}
}

// Command returns a command that runs without a terminal or a console window.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = background()
	return cmd
}

// Supervisor has the exclusive right to supervise a data directory's client.
type Supervisor struct {
	Client
	// Outdated, if not nil, reports whether an update has replaced the supervisor's own program.
	Outdated func() bool

	release func() error
}

// ErrOutdated means that the caller of Run should start the new supervisor.
var ErrOutdated = errors.New("the supervisor has been updated")

// Claim makes this process the client's supervisor until Run returns. The error wraps fsutil.ErrLocked if there already
// is a supervisor.
func (c Client) Claim(ctx context.Context) (*Supervisor, error) {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	path := filepath.Join(c.Dir, lockName)
	release, err := fsutil.Lock(path)
	for tries := 0; errors.Is(err, fsutil.ErrLocked) && tries < 5 && pause(ctx); tries++ { // another process may only be testing the lock
		release, err = fsutil.Lock(path)
	}
	if err != nil {
		return nil, err
	}
	discard(c.Dir, stopName)
	return &Supervisor{Client: c, release: release}, nil
}

// Run keeps the client running until the owner stops it or ctx is done. A client that is already running, such as in a
// terminal, is only watched until it exits.
func (s *Supervisor) Run(ctx context.Context) error {
	defer s.release()
	defer discard(s.Dir, failureName)
	ctx, stop := s.untilDismissed(ctx)
	defer stop()
	for delay := time.Duration(0); ctx.Err() == nil; {
		discard(s.Dir, failureName)
		if Ping(ctx, s.Dir) == nil {
			waitWhile(ctx, time.Second, func() bool { return held(s.Dir, clientLock) })
			return nil
		}
		log, began := &logWriter{dir: s.Dir}, time.Now()
		fmt.Fprintf(log, "%s Starting the client.\n", began.Format(time.DateTime))
		cmd := Command(context.WithoutCancel(ctx), s.Program, s.Args...)
		cmd.Stdout, cmd.Stderr = log, log
		err := RunChild(ctx, cmd)
		switch code := cmd.ProcessState.ExitCode(); {
		case code == 0 || ctx.Err() != nil:
			return nil
		case code != ExitRestart:
			delay = nextDelay(delay, time.Since(began))
			_ = fsutil.WriteFileAtomic(filepath.Join(s.Dir, failureName), fmt.Appendf(nil, "the client failed (%v): %s", err, log.lastWords()), 0o600) // the log says so too
			fmt.Fprintf(log, "The client failed (%v), and will be restarted in %s.\n", err, delay)
			pace.Sleep(ctx, delay)
		case s.Outdated != nil && s.Outdated():
			return ErrOutdated
		}
	}
	return nil
}

// untilDismissed returns a context that Dismiss cancels.
func (s *Supervisor) untilDismissed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		waitWhile(ctx, time.Second/2, func() bool { return !s.dismissed() })
	}()
	return ctx, stop
}

func (s *Supervisor) dismissed() bool { return fsutil.Exists(filepath.Join(s.Dir, stopName)) }

// Active reports whether a data directory has a supervisor.
func Active(dir string) bool { return held(dir, lockName) }

// nextDelay returns how long to wait before restarting a client that failed after running for the given time.
func nextDelay(previous, ran time.Duration) time.Duration {
	if ran > maxDelay {
		return minDelay
	}
	return min(max(2*previous, minDelay), maxDelay)
}

// Failure returns the reason why a supervisor is waiting to restart its client, or nil if it is not.
func Failure(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, failureName))
	if err != nil || !Active(dir) {
		return nil
	}
	return errors.New(string(text))
}

// mark creates an empty file unless it exists. It follows no link, because root may be in another user's directory.
func mark(dir, name string) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// discard removes a file that is usually missing.
func discard(dir, name string) {
	_ = fsutil.AwaitScan(func() error { return os.Remove(filepath.Join(dir, name)) })
}
