package service

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kardianos/service"
)

// Managed returns a context that is cancelled when the Windows service manager stops this process, and redirects the
// output to the log file. If the process is not a service, it returns ctx.
func Managed(ctx context.Context) context.Context {
	if service.Interactive() {
		return ctx
	}
	if log, err := os.OpenFile(logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		os.Stdout, os.Stderr = log, log
	}
	ctx, stop := context.WithCancel(ctx)
	s, err := service.New(stopper{stop: stop}, &service.Config{Name: Name})
	if err != nil {
		return ctx
	}
	go func() { _ = s.Run() }() // runs until the service is stopped or the process exits
	return ctx
}

// logFile returns the file to which the service writes its output.
func logFile() string { return filepath.Join(os.Getenv("ProgramData"), Name+".log") }

// stopper cancels a context at the service manager's request.
type stopper struct {
	idleService
	stop func()
}

// Stop stops the client.
func (s stopper) Stop(service.Service) error {
	s.stop()
	return nil
}

// IsForeign returns false: the owners of directories are not checked on Windows.
func IsForeign(string) bool { return false }

// AsOwnerOf returns nil: only root on Linux can run a command as another user.
func AsOwnerOf(context.Context, string, ...string) *exec.Cmd { return nil }
