//go:build !linux

package container

import "os/exec"

// Prepare does nothing, because only Linux runs native programs.
func Prepare(*exec.Cmd, string) {}

// ExplainStart returns err unchanged.
func ExplainStart(err error) error { return err }
