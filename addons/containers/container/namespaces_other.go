//go:build !linux

package container

import (
	"io"
	"os/exec"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// Prepare does nothing, because only Linux runs native programs.
func (Runtime) Prepare(*exec.Cmd, string) {}

// ExplainStart returns err unchanged.
func (Runtime) ExplainStart(err error) error { return err }

// Init always fails.
func (Runtime) Init() error { return child.ErrNoNative }

// New always fails.
func (Runtime) New(child.Spec, io.Reader) (child.Container, error) { return nil, child.ErrNoNative }

// Launch always fails.
func (Runtime) Launch() int { return 1 }
