//go:build unix

package processes

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// Detach gives a process a session of its own, so that Ctrl-C ends the program
// that started it, which then ends the others in order.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// Interrupt asks a process to end.
func Interrupt(p *os.Process) { _ = p.Signal(syscall.SIGTERM) } // it may have ended

// Suspend stops a process with SIGSTOP.
func Suspend(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

// Resume lets a suspended process continue.
func Resume(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// Yield lets a process, which was detached, have only the processors that
// nobody else wants.
func Yield(p *os.Process) { _ = syscall.Setpriority(syscall.PRIO_PGRP, p.Pid, 19) } // as it is, otherwise

// tether kills a process if this program ends before it calls release. A shell does the watching, because macOS has no
// parent-death signal, and a parent cannot take back Linux's.
func tether(p *os.Process) (release func(), err error) {
	watcher := exec.Command("/bin/sh", "-c", `read -r _ || kill -KILL "$0"`, strconv.Itoa(p.Pid))
	Detach(watcher)
	pipe, err := watcher.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := watcher.Start(); err != nil {
		return nil, err
	}
	return func() {
		_, _ = pipe.Write([]byte("\n")) // these fail only if the watcher is already gone
		_ = watcher.Wait()
	}, nil
}
