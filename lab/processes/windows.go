//go:build windows

package processes

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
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

// tether kills a process if this program ends before it calls release. The process's own children stay outside the job
// object, because the sandbox gives each of them one that cannot be nested.
func tether(p *os.Process) (release func(), err error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, err
	}
	var assignErr error
	err = setJobFlags(job, windows.JOB_OBJECT_LIMIT_SILENT_BREAKAWAY_OK|windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
	if err == nil {
		err = p.WithHandle(func(h uintptr) { assignErr = windows.AssignProcessToJobObject(job, windows.Handle(h)) })
	}
	if err != nil || assignErr != nil {
		return nil, errors.Join(err, assignErr, windows.CloseHandle(job))
	}
	return func() {
		_ = setJobFlags(job, windows.JOB_OBJECT_LIMIT_SILENT_BREAKAWAY_OK) // the same call has succeeded before
		_ = windows.CloseHandle(job)
	}, nil
}

func setJobFlags(job windows.Handle, flags uint32) error {
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = flags
	var pinner runtime.Pinner
	pinner.Pin(&limits)
	defer pinner.Unpin()
	_, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	return err
}
