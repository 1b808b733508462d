package trayapp

import (
	"context"
	"errors"
	"os"
	"time"

	"fyne.io/systray"
	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// errDismissed means that Windows has told this program to close, usually because the user is signing out.
var errDismissed = errors.New("the session is ending")

// run supervises the client and shows its icon. The client runs even if there is no taskbar to show the icon.
func run(ctx context.Context, c supervise.Client, self string) error {
	started, err := os.Stat(self)
	if err != nil {
		return err
	}
	s, err := c.Claim(ctx)
	if errors.Is(err, fsutil.ErrLocked) {
		return nil // the icon is already there
	}
	if err != nil {
		return err
	}
	s.Outdated = func() bool {
		now, err := os.Stat(self)
		return err == nil && !now.ModTime().Equal(started.ModTime())
	}
	// At sign-out, be told before Windows ends the client and its tasks. Without this, they still lose no saved result.
	const firstToShutDown = 0x3ff
	_ = windows.SetProcessShutdownParameters(firstToShutDown, 0)

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	stopped := make(chan struct{})
	go func() {
		err := s.Run(ctx)
		dismissed := errors.Is(context.Cause(ctx), errDismissed)
		if errors.Is(err, supervise.ErrOutdated) {
			err = c.Launch()
			alert(err)
		}
		close(stopped)
		if dismissed {
			err = resumeIfStillSignedIn(context.WithoutCancel(ctx), c)
		}
		systray.Quit()
		exit(err) // without a window, systray.Run never returns
	}()
	systray.Run(func() { showMenu(ctx, c, func() { stop(nil) }) }, func() {
		stop(errDismissed)
		<-stopped // Windows waits for this function
	})
	return nil
}

// resumeIfStillSignedIn restarts the client after a minute, unless its owner stops it first. If this process is still
// alive by then, the sign-out was cancelled.
func resumeIfStillSignedIn(ctx context.Context, c supervise.Client) error {
	ctx, done := supervise.StandIn(ctx, c.Dir)
	pace.Sleep(ctx, time.Minute)
	if done() {
		return nil
	}
	return c.Launch()
}
