//go:build !linux

package service

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/kardianos/service"
)

// manager returns the service's handle in launchd or in the Windows service manager.
func (u *Unit) manager() (service.Service, error) {
	return service.New(idleService{}, &service.Config{
		Name: Name, DisplayName: "Sheaf", Description: "Donates idle computing time to science.",
		Executable: u.Program, Arguments: u.Args,
		Option: service.KeyValue{
			"UserService": true, "LaunchdConfig": u.launchd(),
			"OnFailure": "restart", "OnFailureDelayDuration": "10s", "DelayedAutoStart": true,
		},
	})
}

// idleService implements service.Interface for a process that only sends requests to the service manager.
type idleService struct{}

// Start does nothing.
func (idleService) Start(service.Service) error { return nil }

// Stop does nothing.
func (idleService) Stop(service.Service) error { return nil }

// path returns where launchd looks for the property list, or "" on Windows.
func (u *Unit) path() (string, error) {
	if runtime.GOOS != "darwin" {
		return "", nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, "Library", "LaunchAgents", Name+".plist"), err
}

// Text returns the definition that the service manager is given.
func (u *Unit) Text() string {
	if runtime.GOOS == "darwin" {
		return u.launchd()
	}
	return `"` + u.Program + `" ` + strings.Join(u.Args, " ") + "\n"
}

// Logs returns the path of the service's log.
func (u *Unit) Logs() string { return u.log }

// register installs and starts the service. On failure it removes the service again.
func (u *Unit) register(context.Context) error {
	if strings.Contains(u.launchd(), "{{") {
		return errors.New("a path or name with {{ in it cannot be given to the service manager")
	}
	m, err := u.manager()
	if err != nil {
		return err
	}
	if err := m.Install(); err != nil {
		return err
	}
	if err := m.Start(); err != nil {
		return errors.Join(err, m.Uninstall())
	}
	return nil
}

// unregister stops the service and removes it from the service manager.
func (u *Unit) unregister(context.Context) error {
	m, err := u.manager()
	if err != nil {
		return err
	}
	_ = m.Stop() // the service may have stopped already
	return m.Uninstall()
}

// setUpHome does nothing: only Linux has a system-wide service.
func (*Unit) setUpHome(context.Context, *undoLog) error { return nil }

// checkManager does nothing: only on Linux can the service manager be missing.
func (*Unit) checkManager(context.Context) error { return nil }
