package service

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/addons/desktop/startup"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// The client is never a Windows service. A service would run with more privileges than the user, from a file that the
// user can replace, and could not tell whether anyone is at the keyboard.

func (u *Unit) path() (string, error) { return startup.File(), nil }

// Text returns the client's command line.
func (u *Unit) Text() string {
	return windows.ComposeCommandLine(append([]string{u.Program}, u.Args...)) + "\n"
}

// Logs returns the path of the client's log.
func (u *Unit) Logs() string { return supervise.LogFile(u.Data) }

// Installed reports whether "sheaf client install" has set up a client. The installer alone saves no arguments.
func (u *Unit) Installed() bool { return startup.Enabled() && fsutil.Exists(u.Path) }

// removable reports whether there is anything to uninstall.
func (u *Unit) removable() bool { return startup.Enabled() || fsutil.Exists(u.Path) }

// manages reports whether the installed client is the one in u.Data.
func (u *Unit) manages() bool {
	c, err := startup.Load("")
	if err != nil || !u.Installed() {
		return false
	}
	installed, _ := os.Stat(c.Dir)
	wanted, _ := os.Stat(u.Data)
	return c.Dir == u.Data || os.SameFile(installed, wanted)
}

func (u *Unit) start(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	c, err := startup.Load(program)
	if err != nil {
		return err
	}
	return c.Start(ctx)
}

// stop does nothing: Windows does not watch a startup app, so stopping the supervisor is enough.
func (u *Unit) stop(context.Context) error { return nil }

// register starts the client, now and at each login.
func (u *Unit) register(ctx context.Context) error {
	c := supervise.Client{Program: u.Program, Dir: u.Data, Args: u.Args}
	if err := startup.Save(c); err != nil {
		return err
	}
	if err := c.Start(ctx); err != nil {
		return err
	}
	if err := startup.Register(c); err != nil {
		_, stopErr := supervise.Stop(ctx, c.Dir)
		return errors.Join(err, stopErr)
	}
	return nil
}

// unregister stops the client and removes it from the startup apps. The program stays in the PATH.
func (u *Unit) unregister(ctx context.Context) error {
	c, _ := startup.Load("") // a damaged file must be removable too
	if _, err := supervise.Stop(ctx, c.Dir); err != nil {
		return err
	}
	return errors.Join(startup.Disable(), fsutil.RemoveIfExists(u.Path))
}
