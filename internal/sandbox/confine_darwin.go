package sandbox

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ownFiles lists the files that this process has open.
const ownFiles = "/dev/fd"

// profile is what macOS takes from the child: the network, writing, other processes, and people's files. Later rules
// win. The system's libraries need to read more of the rest with each version.
const profile = `(version 1)
(allow default)
(deny network*)
(deny file-write*)
(deny process-fork)
(deny signal)
(allow signal (target self))
(deny file-read* (subpath "/Users") (subpath "/Volumes") (subpath "/private/var/root"))
(allow file-read* (literal (param "SELF")))`

// wrapper is the system's program that becomes another one under a profile.
const wrapper = "/usr/bin/sandbox-exec"

// prepare gives a child a session of its own and, where the system has the program for it, a profile.
func prepare(cmd *exec.Cmd) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	self, err := filepath.EvalSymlinks(cmd.Path)
	if err != nil {
		return // it says so when it is started
	}
	if _, err := os.Stat(wrapper); err != nil {
		return
	}
	cmd.Args = append([]string{wrapper, "-D", "SELF=" + self, "-p", profile, self}, cmd.Args[1:]...)
	cmd.Path = wrapper
}

// widen leaves a pipe as the system makes it.
func widen(*os.File) {}

// killGroup kills a child process and whatever it may have started. The process must not have been waited for.
func killGroup(p *os.Process) error {
	err := syscall.Kill(-p.Pid, syscall.SIGKILL)
	if errors.Is(err, syscall.ESRCH) || errors.Is(err, syscall.EPERM) { // macOS says EPERM of a zombie
		err = nil
	}
	return errors.Join(p.Kill(), err)
}

// taskInfo is the system's struct proc_taskinfo.
type taskInfo struct {
	virtual, resident                                    uint64
	userTime, systemTime, threadsUser, threadsSystem     uint64
	policy, faults, pageins, cowFaults                   int32
	messagesSent, messagesReceived, machCalls, unixCalls int32
	switches, threads, running, priority                 int32
}

// usageOf is what a process takes.
func usageOf(p *os.Process) (usage, error) {
	const pidInfo, taskInfoFlavour = 2, 4
	var info taskInfo
	n, _, errno := unix.Syscall6(unix.SYS_PROC_INFO, pidInfo, uintptr(p.Pid), taskInfoFlavour, 0,
		uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info))
	if errno != 0 {
		return usage{}, errno
	}
	if n < unsafe.Sizeof(info) {
		return usage{}, errors.New("the system says less of the process than it should")
	}
	return usage{memory: info.resident, threads: int(info.threads)}, nil
}

// confine puts up the system's walls around this process, for good. It is the one place for that.
func confine() (walls, error) {
	if err := limitResources(); err != nil {
		return walls{}, err
	}
	if err := dropFiles(); err != nil {
		return walls{}, err
	}
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, 19) // courtesy, not a wall
	return walls{}, nil
}

// limitMemory does nothing: macOS ignores RLIMIT_AS. The engine limits the program's memory.
func (walls) limitMemory(uint64) error { return nil }
