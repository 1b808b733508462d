//go:build !windows

package service

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// run runs a program. Its error begins with doing, and includes the program's output.
func run(ctx context.Context, doing, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", doing, err, bytes.TrimSpace(out))
	}
	return nil
}

// Installed reports whether the file that defines the service exists.
func (u *Unit) Installed() bool { return u.pathErr == nil && fsutil.Exists(u.Path) }

// removable reports whether there is anything to uninstall.
func (u *Unit) removable() bool { return u.Installed() }

// mentions reports whether the installed definition contains text.
func (u *Unit) mentions(text string) bool {
	definition, _ := os.ReadFile(u.Path) // missing if there is no service
	return bytes.Contains(definition, []byte(text))
}

// Elevated returns false: only Windows gives a user two sets of rights.
func Elevated() bool { return false }

// AsOwnerOf returns a command that runs this program as the owner of a directory. It returns nil unless the caller is
// root on Linux, and the directory belongs to another user.
func AsOwnerOf(ctx context.Context, dir string, args ...string) *exec.Cmd {
	var owner syscall.Stat_t
	if !SystemWide() || syscall.Stat(dir, &owner) != nil || owner.Uid == 0 {
		return nil
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", []string{"HOME=" + dir}, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	return cmd
}

// write saves the definition where the service manager looks for it.
func (u *Unit) write() error {
	if err := os.MkdirAll(filepath.Dir(u.Path), 0o755); err != nil {
		return err
	}
	return fsutil.Save(u.Path, []byte(u.Text()), 0o644)
}
