package volunteer

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"

	"github.com/sheafgrid/sheaf/client/control"
)

type openCommand struct{ dataFlag }

func (c *openCommand) Run(a *app) error {
	url, err := control.AskLogin(a.Context, c.Data, desktopUser())
	switch {
	case err != nil:
		return notRunning(err)
	case url == "":
		return errors.New("this client has no web page: it was started with --page off")
	}
	if a.JSON {
		a.Print(struct {
			Page string `json:"page"`
		}{url})
		return nil
	}
	if err := browse(a.Context, url); err != nil {
		a.Say("%s", url)
		a.Say("Could not open a browser (%v). Open this one-time login link yourself within a minute.", err)
		return nil
	}
	a.Say("Opened the client's page in your browser.")
	return nil
}

// desktopUser returns the ID of the user whose browser will log in. Under sudo, that is the user who ran sudo.
func desktopUser() int {
	if uid, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && os.Getuid() == 0 {
		return uid
	}
	return os.Getuid()
}

// browse opens a URL in the user's browser.
func browse(ctx context.Context, url string) error {
	command := []string{"xdg-open", url}
	switch runtime.GOOS {
	case "darwin":
		command[0] = "open"
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler", url}
	case "linux":
		if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
			return errors.New("no graphical desktop found")
		}
	}
	return exec.CommandContext(ctx, command[0], command[1:]...).Run()
}
