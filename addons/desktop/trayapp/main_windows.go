// Package trayapp implements sheaf-tray. It is separate from package tray so that only that program links the library
// for the notification area.
package trayapp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/addons/desktop/startup"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/tray"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/internal/sandbox/appcontainer"
)

// Main runs the program with the given arguments, and exits. It must be called from the main goroutine.
func Main(args []string) {
	request, err := tray.Parse(args)
	if err == nil {
		err = perform(context.Background(), request)
	}
	switch request.Action {
	case tray.Quit, tray.Install, tray.Uninstall, tray.Check, tray.BeforeUpgrade, tray.AfterUpgrade: // a dialog would block an installer
	default:
		alert(err)
	}
	exit(err)
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "sheaf-tray:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func perform(ctx context.Context, r tray.Request) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c, unusable := clientFor(r, filepath.Join(filepath.Dir(self), "sheaf.exe"))
	switch r.Action {
	case tray.Check:
		return nil
	case tray.Install:
		return errors.Join(startup.AddToPath(c.Program), startup.Enable(c))
	case tray.Quit:
		_, err := supervise.Stop(ctx, c.Dir)
		return err
	case tray.BeforeUpgrade:
		return c.BeforeUpgrade(ctx)
	case tray.AfterUpgrade: // Wine runs --uninstall during an upgrade, so the PATH entry may be gone
		return errors.Join(unusable, startup.AddToPath(c.Program), c.AfterUpgrade())
	case tray.Uninstall:
		_, err := supervise.Stop(ctx, c.Dir)
		return errors.Join(err, startup.Remove(c.Program), appcontainer.Remove())
	}
	if err := errors.Join(unusable, update.Recover(c.Program)); err != nil {
		return err
	}
	if r.Action == tray.Open {
		return open(ctx, c, r.Link)
	}
	return run(ctx, c, self)
}

// clientFor returns the client that a request is about.
func clientFor(r tray.Request, program string) (supervise.Client, error) {
	if r.Dir == "" {
		return startup.Load(program)
	}
	dir, err := filepath.Abs(r.Dir)
	c := startup.Last(program, dir)
	if r.Args != nil {
		c.Args = r.Args
	}
	return c, err
}

// open starts the client if necessary, and opens its page.
func open(ctx context.Context, c supervise.Client, link string) error {
	if err := c.Start(ctx); err != nil {
		return err
	}
	if link == "" {
		return command(ctx, c, "open")
	}
	return command(ctx, c, "open", "--", link)
}

// command runs a "sheaf client" command.
func command(ctx context.Context, c supervise.Client, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := supervise.Command(ctx, c.Program, append([]string{"client", name, "--data", c.Dir}, args...)...)
	cmd.WaitDelay = time.Second // a browser may inherit the output
	out, err := cmd.CombinedOutput()
	switch {
	case cmd.ProcessState.ExitCode() == 0:
		return nil
	case len(out) > 0:
		return errors.New(strings.TrimPrefix(strings.TrimSpace(string(out)), "sheaf: "))
	}
	return err
}

// alert shows an error, if there is one, in a dialog.
func alert(err error) {
	if err == nil {
		return
	}
	text := strings.ReplaceAll(fmt.Sprintf("Sheaf ran into a problem: %.1000s", err), "\x00", "")
	_, _ = windows.MessageBox(0, windows.StringToUTF16Ptr(text), windows.StringToUTF16Ptr("Sheaf"), windows.MB_ICONERROR|windows.MB_SETFOREGROUND)
}
