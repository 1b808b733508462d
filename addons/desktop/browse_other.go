//go:build !windows

package desktop

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// browse opens a URL from pageURL in the user's browser. It puts the URL on a command line only if the login code is
// exclusive to this user. A private redirect file would not do, because browsers in snaps could not read it.
func browse(ctx context.Context, url string, exclusive bool) error {
	if runtime.GOOS == "darwin" {
		// As an argument of open(1), the login code would be visible to other users.
		script := exec.CommandContext(ctx, "/usr/bin/osascript")
		script.Stdin = strings.NewReader(`open location "` + url + `"`)
		return script.Run()
	}
	if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return errors.New("no graphical desktop found")
	}
	if !exclusive {
		return errors.New("on this system, other users could take the login code from the browser's command line")
	}
	return exec.CommandContext(ctx, "xdg-open", url).Run()
}
