//go:build windows

package processes

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// Detach gives a process a group of its own, so that Ctrl-C ends the program
// that started it, which then ends the others in order.
func Detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// Interrupt ends a process: Windows has no kinder way across consoles.
func Interrupt(p *os.Process) { _ = p.Kill() } // it may have ended

// Suspend is not supported on Windows.
func Suspend(*os.Process) error { return errors.ErrUnsupported }

// Resume is not supported on Windows.
func Resume(*os.Process) error { return errors.ErrUnsupported }

// Yield does nothing here.
func Yield(*os.Process) {}
