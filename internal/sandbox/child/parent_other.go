//go:build !linux

package child

import "os"

// WidenPipe leaves the pipe at its default size.
func WidenPipe(*os.File) {}

// Wake does nothing: only Linux has supervisors.
func Wake(*os.Process) {}

// LowerPriority does nothing: Start or Confine sets the priority.
func LowerPriority(*os.Process) {}

// HasSpace returns true, because address space is not limited here.
func HasSpace(uint64) bool { return true }
