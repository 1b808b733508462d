//go:build !windows

package volunteer

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// browse opens a URL from pageURL in the user's browser.
func browse(ctx context.Context, url string) error {
	if runtime.GOOS == "darwin" {
		// As an argument of open(1), the login code would be visible to other users.
		script := exec.CommandContext(ctx, "/usr/bin/osascript")
		script.Stdin = strings.NewReader(`open location "` + url + `"`)
		return script.Run()
	}
	if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return errors.New("no graphical desktop found")
	}
	return exec.CommandContext(ctx, "xdg-open", url).Run()
}
