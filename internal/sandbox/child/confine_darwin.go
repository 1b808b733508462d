package child

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ownFiles is the directory that lists the open files of this process.
const ownFiles = "/dev/fd"

// profile denies the child the network, writing, other processes, and users' files. Later rules take precedence. Other
// files stay readable, because the system's libraries need more of them with each version.
const profile = `(version 1)
(allow default)
(deny network*)
(deny file-write*)
(deny process-fork)
(deny signal)
(allow signal (target self))
(deny file-read* (subpath "/Users") (subpath "/Volumes") (subpath "/private/var/root"))
(allow file-read* (literal (param "SELF")))`

// wrapper is the system program that executes another program under a profile.
const wrapper = "/usr/bin/sandbox-exec"

// Prepare gives a child its own session, and applies the profile if the system has the wrapper.
func Prepare(cmd *exec.Cmd) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	self, err := filepath.EvalSymlinks(cmd.Path)
	if err != nil {
		return // starting the child will report the error
	}
	if _, err := os.Stat(wrapper); err != nil {
		return
	}
	cmd.Args = append([]string{wrapper, "-D", "SELF=" + self, "-p", profile, self}, cmd.Args[1:]...)
	cmd.Path = wrapper
}

// taskInfo is the system's struct proc_taskinfo.
type taskInfo struct {
	virtual, resident                                    uint64
	userTime, systemTime, threadsUser, threadsSystem     uint64
	policy, faults, pageins, cowFaults                   int32
	messagesSent, messagesReceived, machCalls, unixCalls int32
	switches, threads, running, priority                 int32
}

// StatOf returns the resource usage of a process, and whether it is known.
func StatOf(p *os.Process) (Stat, bool) {
	const pidInfo, taskInfoFlavour = 2, 4
	var info taskInfo
	n, _, errno := unix.Syscall6(unix.SYS_PROC_INFO, pidInfo, uintptr(p.Pid), taskInfoFlavour, 0,
		uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info))
	return Stat{Memory: info.resident, Threads: int(info.threads)}, errno == 0 && n >= unsafe.Sizeof(info)
}

// Confine permanently isolates this process from the rest of the machine.
func Confine() (Isolation, error) {
	if err := limitResources(); err != nil {
		return Isolation{}, err
	}
	if err := CloseInherited(); err != nil {
		return Isolation{}, err
	}
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, 19) // a courtesy, not a security measure
	return Isolation{}, nil
}

// LimitMemory does nothing, because macOS ignores RLIMIT_AS. The engine limits the program's memory.
func (Isolation) LimitMemory(uint64) error { return nil }
