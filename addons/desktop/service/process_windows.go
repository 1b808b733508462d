package service

import (
	"context"
	"os/exec"

	"golang.org/x/sys/windows"
)

// Elevated reports whether this process was started with "Run as administrator". A client inherits those rights.
func Elevated() bool { return windows.GetCurrentProcessToken().IsElevated() }

// AsOwnerOf returns nil: only root on Linux can run a command as another user.
func AsOwnerOf(context.Context, string, ...string) *exec.Cmd { return nil }
