package supervise

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// The contract between a supervisor and its client. After an update they are of different versions, so it must not
// change.
const (
	// ParentVariable holds the supervisor's process ID. It tells the supervisor's direct child to stop when its standard
	// input closes, which needs no signals, and also happens if the supervisor is killed.
	ParentVariable = "SHEAF_SUPERVISOR"
	// ExitRestart is the exit code with which a supervised client asks to be started again after an update.
	ExitRestart = 75
)

// stopTimeout is how long a client may take to stop before it is killed.
const stopTimeout = 20 * time.Second

// Supervised reports whether this process was started by a supervisor.
func Supervised() bool {
	parent := os.Getenv(ParentVariable)
	return parent != "" && parent == strconv.Itoa(os.Getppid())
}

// Obey returns a context that is cancelled when this process's supervisor, if any, stops it or dies.
func Obey(ctx context.Context) context.Context {
	if !Supervised() {
		return ctx
	}
	ctx, stop := context.WithCancel(ctx)
	reserveStdin()
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return ctx
}

// Attach makes this process the supervisor of a command that is about to start. stop asks the command to exit.
func Attach(cmd *exec.Cmd) (stop func() error, err error) {
	cmd.Env = append(cmd.Environ(), ParentVariable+"="+strconv.Itoa(os.Getpid()))
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return stdin.Close, nil
}

// RunChild runs a client once. When ctx is done, it asks the client to stop, and kills it if that takes too long.
func RunChild(ctx context.Context, cmd *exec.Cmd) error {
	stop, err := Attach(cmd)
	if err != nil {
		return err
	}
	cmd.WaitDelay = time.Second // the client's own children may keep its output open
	if err := cmd.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() {
		_ = stop() // both calls fail harmlessly if the client has exited
		time.AfterFunc(stopTimeout, func() { _ = cmd.Process.Kill() })
	})()
	return cmd.Wait()
}
