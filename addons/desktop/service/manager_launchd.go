//go:build !linux && !windows

package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// path returns where launchd looks for the property list.
func (u *Unit) path() (string, error) {
	if runtime.GOOS != "darwin" {
		return "", errors.New("this system's service manager is not supported; have it run: sheaf client")
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, "Library", "LaunchAgents", Name+".plist"), err
}

// Text returns the definition that the service manager is given.
func (u *Unit) Text() string { return u.launchd(u.Logs()) }

// Logs returns the path of the service's log.
func (u *Unit) Logs() string { return filepath.Join(filepath.Dir(u.Path), "..", "Logs", Name+".log") }

// manages reports whether the service is installed, and runs the client in u.Data.
func (u *Unit) manages() bool { return u.mentions("<string>" + escapeXML(u.Data) + "</string>") }

func launchctl(ctx context.Context, args ...string) error {
	return run(ctx, "launchctl "+args[0], "/bin/launchctl", args...)
}

// domain returns launchd's name for the user's desktop session.
func domain() string { return fmt.Sprintf("gui/%d", os.Getuid()) }

func target() string { return domain() + "/" + Name }

func loaded(ctx context.Context) bool { return launchctl(ctx, "print", target()) == nil }

func (u *Unit) start(ctx context.Context) error {
	if loaded(ctx) {
		return launchctl(ctx, "kickstart", target())
	}
	return launchctl(ctx, "bootstrap", domain(), u.Path)
}

// stop unloads the service until the next login.
func (u *Unit) stop(ctx context.Context) error {
	if !loaded(ctx) {
		return nil
	}
	return launchctl(ctx, "bootout", target())
}

// register writes the property list and starts the service.
func (u *Unit) register(ctx context.Context) error {
	if err := u.write(); err != nil {
		return err
	}
	return u.start(ctx)
}

// unregister stops the service and removes the property list.
func (u *Unit) unregister(ctx context.Context) error {
	if err := u.stop(ctx); err != nil {
		return err
	}
	return os.Remove(u.Path)
}
