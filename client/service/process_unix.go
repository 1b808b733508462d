//go:build !windows

package service

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// Managed returns ctx. Service managers on Unix send signals, which already cancel it.
func Managed(ctx context.Context) context.Context { return ctx }

// logFile returns the file to which launchd writes the client's output.
func logFile() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return "/tmp/" + Name + ".log"
	}
	return filepath.Join(home, "Library", "Logs", Name+".log")
}

// IsForeign reports whether a directory belongs to another user, such as the system-wide service's.
func IsForeign(dir string) bool {
	var owner syscall.Stat_t
	return syscall.Stat(dir, &owner) == nil && int(owner.Uid) != os.Getuid()
}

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
