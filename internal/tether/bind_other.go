//go:build !linux

package tether

import "os/exec"

func bind(*exec.Cmd) {}
