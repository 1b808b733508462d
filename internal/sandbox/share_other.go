//go:build !linux

package sandbox

import (
	"os"
	"os/exec"
)

// sharesFiles: a kept translation comes through the child's pipe.
const sharesFiles = false

func shareFile(*exec.Cmd, *os.File) {}

func mapShared() ([]byte, error) { return nil, nil }

func movePages(_, _ []byte, _ bool) int { return 0 }
