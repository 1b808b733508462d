//go:build !windows

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// managed is for Windows. Other service managers send signals, which end ctx already.
func managed(ctx context.Context) context.Context { return ctx }

// serviceLog is where launchd writes what a client says.
func serviceLog() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return "/tmp/" + serviceName + ".log"
	}
	return filepath.Join(home, "Library", "Logs", serviceName+".log")
}

// foreign reports whether a folder belongs to another user.
func foreign(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) != os.Getuid()
}

// asOwnerOf returns a command that runs this program as the owner of a directory. It returns nil unless this is root on
// Linux, and the directory is another user's.
func asOwnerOf(ctx context.Context, dir string, args ...string) *exec.Cmd {
	var owner syscall.Stat_t
	if !onWholeMachine() || syscall.Stat(dir, &owner) != nil || owner.Uid == 0 {
		return nil
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", []string{"HOME=" + dir}, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	return cmd
}
