//go:build !linux

package cpython

import "os"

// terminateTree is never called on this system, because Build works only on Linux.
func terminateTree(p *os.Process) error { return p.Kill() }
