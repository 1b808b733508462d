//go:build !linux

package platform

import "os/exec"

func bind(*exec.Cmd) {}
