package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kardianos/service"
)

// managed lets Windows' service manager end this process, where that started it: then ctx ends. What it says goes into
// a file, since nobody would read it otherwise.
func managed(ctx context.Context) context.Context {
	if service.Interactive() {
		return ctx
	}
	if log, err := os.OpenFile(serviceLog(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		os.Stdout, os.Stderr = log, log
	}
	ctx, stop := context.WithCancel(ctx)
	s, err := service.New(stopper{stop: stop}, &service.Config{Name: serviceName})
	if err != nil {
		return ctx
	}
	go func() { _ = s.Run() }() // it ends with the process at the latest
	return ctx
}

// serviceLog is where a service writes.
func serviceLog() string { return filepath.Join(os.Getenv("ProgramData"), serviceName+".log") }

// stopper ends a context when the service manager says so.
type stopper struct {
	idleService
	stop func()
}

// Stop ends the client.
func (s stopper) Stop(service.Service) error {
	s.stop()
	return nil
}

// foreign does not know whose a folder is.
func foreign(string) bool { return false }

func asOwnerOf(context.Context, string, ...string) *exec.Cmd { return nil }
