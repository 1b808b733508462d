package child

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ownFiles is the directory that lists the open files of this process.
const ownFiles = "/dev/fd"

// standardProfile denies the child the network, writing, users' files, and starting processes, whether by itself or
// through a system service. Later rules take precedence. It applies while the system's libraries load, so other files
// and the services that libSystem uses stay available.
const standardProfile = `(version 1)
(allow default)
(deny network*)
(deny file-write*)
(deny process-fork)
(deny job-creation)
(deny lsopen)
(deny appleevent-send)
(deny mach-lookup)
(allow mach-lookup
  (global-name "com.apple.logd")
  (global-name "com.apple.system.logger")
  (global-name "com.apple.system.notification_center")
  (global-name "com.apple.system.opendirectoryd.libinfo"))
(deny signal)
(allow signal (target self))
(deny file-read* (subpath "/Users") (subpath "/Volumes") (subpath "/private/var/root"))
(allow file-read* (literal (param "SELF")))`

// wrapper is the system program that executes another program under a profile.
const wrapper = "/usr/bin/sandbox-exec"

// HasStrict says whether this system has a Strict mode.
const HasStrict = true

func (m Mode) String() string {
	if m == Strict {
		return "a sandbox profile that denies by default"
	}
	return "a sandbox profile that allows by default"
}

// Prepare gives a child its own session.
func Prepare(cmd *exec.Cmd) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
}

// Start starts a child. A Strict child applies its own profile in Confine. Any other child starts through the wrapper,
// or not at all. The two cannot be combined, because a process can have only one profile.
func Start(cmd *exec.Cmd, o Options) (Started, error) {
	if o.Mode == Strict {
		// If the parent dies, the kernel ends a paused child only if they share a session. That is safe here, because
		// the profile keeps the child from opening the session's terminal.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Env = append(cmd.Env, strictVariable+"=1")
		return Started{Wait: cmd.Wait}, cmd.Start()
	}
	self, err := filepath.EvalSymlinks(cmd.Path)
	if err != nil {
		return Started{}, err
	}
	if _, err := os.Stat(wrapper); err != nil {
		return Started{}, fmt.Errorf("tasks cannot be isolated on this Mac (%w); update Sheaf", err)
	}
	cmd.Args = append([]string{wrapper, "-D", "SELF=" + self, "-p", standardProfile, self}, cmd.Args[1:]...)
	cmd.Path = wrapper
	return Started{Wait: cmd.Wait}, cmd.Start()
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
	const taskInfoFlavor = 4 // PROC_PIDTASKINFO
	var info taskInfo
	n := procPidinfo(p.Pid, taskInfoFlavor, uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info))
	return Stat{Memory: info.resident, Threads: int(info.threads)}, n == int32(unsafe.Sizeof(info))
}

// Confine permanently isolates this process from the rest of the machine.
func Confine() (Isolation, error) {
	if err := CloseInherited(); err != nil {
		return Isolation{}, err
	}
	if err := limitResources(); err != nil {
		return Isolation{}, err
	}
	if os.Getenv(EagerVariable) == "" {
		_ = unix.Setpriority(unix.PRIO_PROCESS, 0, 19) // a courtesy, not a security measure
	}
	if os.Getenv(strictVariable) == "" {
		return Isolation{}, nil
	}
	return Isolation{}, applyProfile(strictProfile)
}

// LimitMemory does nothing, because RLIMIT_AS is unreliable on macOS. The engine and the parent limit the memory.
func (Isolation) LimitMemory(uint64) error { return nil }
