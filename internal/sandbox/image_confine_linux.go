package sandbox

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/image"
)

// enterImage shuts this thread into the image and onto the core that it runs on, and returns that.
func (s *nativeStart) enterImage() (core uint64, err error) {
	catchSignals() // a program would begin with those ignored that are so now, and pipelines end by SIGPIPE
	if err := errors.Join(unix.Chroot(imageRoot), unix.Chdir(s.folder)); err != nil {
		return 0, fmt.Errorf("entering the image: %w", err)
	}
	own, err := ownCore()
	if err == nil {
		err = pin(0, own)
	}
	if err != nil {
		return 0, fmt.Errorf("keeping to one core: %w", err)
	}
	return uint64(own), s.findCommand(os.Getenv(argumentVariable+"0"), listOf(environmentVariable))
}

// catchSignals has all signals that can be caught do nothing to this process.
func catchSignals() { signal.Notify(make(chan os.Signal, 1)) }

// findCommand finds the file that a command's first word stands for.
func (s *nativeStart) findCommand(name string, variables []string) (err error) {
	for _, path := range image.Candidates(name, variables) {
		if info, err := os.Stat(path); err != nil || info.IsDir() || info.Mode()&0o111 == 0 {
			continue
		}
		s.trouble = fmt.Sprintf("%s cannot be executed; is it for this processor, and are its libraries in the image?", path)
		if line := firstLine(path); len(line) > 2 && line[:2] == "#!" {
			s.trouble = fmt.Sprintf("%s begins with %.80q; is that interpreter in the image, and do the lines end as on Linux?", path, line)
		}
		s.path, err = syscall.BytePtrFromString(path)
		return err
	}
	return fmt.Errorf("%sthe image has no command %.80q; install it there, or give its whole path", badCommand, name)
}

func firstLine(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	line, _ := bufio.NewReaderSize(f, 256).ReadSlice('\n')
	return string(line)
}

// imageFiles is what Landlock leaves to an image's programs, given the rights that they have where they may write.
func imageFiles(write landlock.AccessFSSet) []landlock.Rule {
	return []landlock.Rule{
		landlock.PathAccess(ll.AccessFSExecute|ll.AccessFSReadFile|ll.AccessFSReadDir, "/"),
		landlock.PathAccess(write|ll.AccessFSMakeSym|ll.AccessFSMakeFifo|ll.AccessFSMakeSock|ll.AccessFSResolveUnix, "/out", "/tmp"),
		landlock.PathAccess(ll.AccessFSWriteFile, "/dev/null", "/dev/full"),
	}
}

// failing is the action by which a call fails with an error.
func failing(e unix.Errno) uint32 { return unix.SECCOMP_RET_ERRNO | uint32(e) }

// imageRules are the system calls of an image's programs: those of a native program, and what programs need to start
// each other and talk. The first rule that fits holds.
func imageRules() (list []rule) {
	each := func(then uint32, calls ...uintptr) {
		for _, call := range calls {
			list = append(list, rule{call: call, then: then})
		}
	}
	where := func(call uintptr, then uint32, arguments ...argument) {
		list = append(list, rule{call, then, arguments})
	}

	each(callAllowed, olderImageCalls...)
	each(callAllowed, unix.SYS_EXECVE, unix.SYS_WAIT4, unix.SYS_WAITID, unix.SYS_SYMLINKAT, unix.SYS_LINKAT,
		unix.SYS_FCHOWN, unix.SYS_FCHOWNAT, unix.SYS_SETRESUID, unix.SYS_SETRESGID, // there is one user to choose
		unix.SYS_SCHED_GETAFFINITY, unix.SYS_SCHED_GETPARAM, unix.SYS_SCHED_GETSCHEDULER, unix.SYS_GETPRIORITY,
		unix.SYS_SCHED_GET_PRIORITY_MIN, unix.SYS_SCHED_GET_PRIORITY_MAX, unix.SYS_TIMERFD_CREATE, unix.SYS_TIMERFD_SETTIME)
	// A process ends with SIGCHLD: it could name SIGCONT, and wake its parent while the task is held.
	where(unix.SYS_CLONE, callAllowed, argument{0, namespaces | unix.CSIGNAL, uint32(unix.SIGCHLD)})
	where(unix.SYS_MKNODAT, callAllowed, argument{2, unix.S_IFMT, unix.S_IFIFO})
	for _, request := range []uint32{fileBlocking, fileClosing, fileStaying, unix.TIOCINQ} {
		where(unix.SYS_IOCTL, callAllowed, argument{1, allBits, request})
	}
	for _, request := range []uint32{unix.TCGETS, unix.TIOCGWINSZ} {
		where(unix.SYS_IOCTL, failing(unix.ENOTTY), argument{1, allBits, request})
	}

	// All stay in one process group, by which they are held, and in one session, which has the lowest priority. Whoever
	// signals the group that he thinks he has made would hit the whole task.
	each(callDone, unix.SYS_SETSID, unix.SYS_SETPGID)
	where(unix.SYS_KILL, callDone, argument{0, allBits, 0})
	for _, call := range []uintptr{unix.SYS_KILL, unix.SYS_TKILL, unix.SYS_TGKILL} {
		list = append(list, noWaking(call), rule{call: call, then: callAllowed})
	}

	// Local sockets reach nobody but the task: their names lie in its own folders, and in its own network. Urgent data
	// is of no use, and has been a way into the kernel.
	const kind = 0xf
	for _, stream := range []uint32{unix.SOCK_STREAM, unix.SOCK_SEQPACKET} {
		where(unix.SYS_SOCKET, callAllowed, argument{0, allBits, unix.AF_UNIX}, argument{1, kind, stream})
		where(unix.SYS_SOCKETPAIR, callAllowed, argument{0, allBits, unix.AF_UNIX}, argument{1, kind, stream})
	}
	each(callAllowed, unix.SYS_BIND, unix.SYS_LISTEN, unix.SYS_ACCEPT, unix.SYS_ACCEPT4, unix.SYS_CONNECT,
		unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_SHUTDOWN, unix.SYS_GETSOCKNAME, unix.SYS_GETPEERNAME)
	where(unix.SYS_SENDTO, callAllowed, argument{3, unix.MSG_OOB, 0})
	where(unix.SYS_SENDMSG, callAllowed, argument{2, unix.MSG_OOB, 0})
	for _, option := range []uint32{unix.SO_TYPE, unix.SO_PROTOCOL, unix.SO_ERROR} {
		where(unix.SYS_GETSOCKOPT, callAllowed, argument{1, allBits, unix.SOL_SOCKET}, argument{2, allBits, option})
	}
	each(callDone, unix.SYS_SETSOCKOPT) // larger buffers would be nobody's memory

	// These fail with what programs expect, and people understand.
	each(failing(unix.ENETDOWN), unix.SYS_SOCKET)
	each(failing(unix.EINVAL), unix.SYS_SPLICE, unix.SYS_TEE) // then they copy
	each(failing(unix.EPERM), unix.SYS_SETUID, unix.SYS_SETGID, unix.SYS_SETREUID, unix.SYS_SETREGID, unix.SYS_SETGROUPS, unix.SYS_MKNODAT,
		unix.SYS_MOUNT, unix.SYS_CHROOT, unix.SYS_UNSHARE, unix.SYS_SETPRIORITY, unix.SYS_SCHED_SETAFFINITY)
	each(failing(unix.EOPNOTSUPP), unix.SYS_GETXATTR, unix.SYS_LGETXATTR, unix.SYS_FGETXATTR, unix.SYS_LISTXATTR, unix.SYS_LLISTXATTR,
		unix.SYS_FLISTXATTR, unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_FSETXATTR, unix.SYS_REMOVEXATTR, unix.SYS_FREMOVEXATTR)
	return append(list, filesRules(os.Getpid())...)
}

// Requests of ioctl that do what fcntl does: FIONBIO, FIOCLEX and FIONCLEX.
const (
	fileBlocking = 0x5421
	fileClosing  = 0x5451
	fileStaying  = 0x5450
)

// familyKeeperRules are what the keeper of an image's programs needs beside keeperRules.
func familyKeeperRules() []rule {
	return []rule{
		{unix.SYS_KILL, callAllowed, []argument{{0, allBits, allBits}}}, // all others here
		{unix.SYS_SCHED_SETAFFINITY, callAllowed, nil},
		{unix.SYS_KCMP, callAllowed, nil},
	}
}
