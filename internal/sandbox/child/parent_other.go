//go:build !linux

package child

import (
	"os"
	"os/exec"
)

// WidenPipe leaves the pipe at its default size.
func WidenPipe(*os.File) {}

// LowerPriority does nothing: Start or Confine sets the priority.
func LowerPriority(*os.Process) {}

// HasSpace returns true, because address space is not limited here.
func HasSpace(uint64) bool { return true }

// Group is a placeholder for Linux's cgroups.
type Group struct{}

// OwnGroup returns nil, because only Linux has cgroups.
func OwnGroup() (*Group, error) { return nil, nil }

// Add returns functions that do nothing.
func (*Group) Add(uint64, int) (enter func(*exec.Cmd), leave func(), err error) {
	return func(*exec.Cmd) {}, func() {}, nil
}
