package container

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// A batch system ends a job by sending SIGTERM to all its processes, and a program may react by exiting with 0 and
// partial output. The supervisor is one of those processes, so it serves as the witness. But an image's own programs
// can signal it too, as with "kill 0", and package signal does not say who sent a signal. Hence a handler in assembly.

// terminationHandler is the address of a signal handler that exits with child.ExitTerminated if the sender is outside
// the PID namespace, and otherwise does nothing.
var terminationHandler uintptr

//lint:ignore U1000 the assembler reads it
const exitTerminated = child.ExitTerminated

// exitOnTermination installs that handler for SIGTERM. It keeps the flags and the mask of Go's own handler.
func exitOnTermination() error {
	var action struct{ handler, flags, restorer, mask uintptr }
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGTERM), 0, uintptr(unsafe.Pointer(&action)), unsafe.Sizeof(action.mask), 0, 0)
	if errno == 0 {
		action.handler = terminationHandler
		_, _, errno = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGTERM), uintptr(unsafe.Pointer(&action)), 0, unsafe.Sizeof(action.mask), 0, 0)
	}
	if errno != 0 {
		return unsupported("handling SIGTERM: %w", errno)
	}
	return nil
}
