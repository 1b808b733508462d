package filters

import (
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/seccomp"
)

// Image returns the filter for the programs of a container image. It allows the calls of a native program, and those
// that programs need to start each other and communicate.
//
// If strict is set, it refuses locks and groups instead of pretending to provide them. Shared locks are safe to grant,
// because nobody can hold an exclusive one.
func Image(strict bool) seccomp.Filter {
	f := seccomp.New()
	if strict {
		f.When(seccomp.Fail(unix.ENOLCK), unix.SYS_FLOCK, seccomp.Arg(1, unix.LOCK_EX, unix.LOCK_EX))
		f.WhenArgIs(seccomp.Fail(unix.ENOLCK), unix.SYS_FCNTL, 1, unix.F_SETLK, unix.F_SETLKW, unix.F_OFD_SETLK, unix.F_OFD_SETLKW)
		strictCalls(&f, seccomp.Fail(unix.EPERM))
	}
	return image(f)
}

// strictCalls replaces the rules that only pretend to change groups, signal them, or set a socket's timeouts.
func strictCalls(f *seccomp.Filter, groups seccomp.Action) {
	f.DenySIGCONT(unix.SYS_KILL)
	f.Always(groups, unix.SYS_SETSID, unix.SYS_SETPGID)
	f.WhenArgIs(groups, unix.SYS_KILL, 0, 0)
	for _, option := range []uint32{unix.SO_RCVTIMEO, unix.SO_SNDTIMEO, unix.SO_RCVLOWAT} {
		f.When(allow, unix.SYS_SETSOCKOPT, seccomp.Arg(1, seccomp.AllBits, unix.SOL_SOCKET), seccomp.Arg(2, seccomp.AllBits, option))
	}
}

// Image2 is Image for version 2, or if strict is set, for version 4. Unless Divert has succeeded, programs get the
// kernel's file locks, and in version 4 its process groups.
func Image2(strict bool) seccomp.Filter {
	f := seccomp.New()
	fileLocks(&f, allow) // the kernel takes the stricter action of the two filters
	if strict {
		strictCalls(&f, allow)
	}
	// These would be visible to other tasks through the image's files. Programs fall back to the diverted calls.
	f.WhenArgIs(seccomp.Fail(unix.EINVAL), unix.SYS_FCNTL, 1, unix.F_OFD_GETLK, unix.F_OFD_SETLK, unix.F_OFD_SETLKW)
	// Threads must share their descriptors, so that the limit on processes bounds the kernel's memory for open files.
	f.When(deny, unix.SYS_CLONE, seccomp.Arg(0, unix.CLONE_THREAD|unix.CLONE_FILES, unix.CLONE_THREAD))
	f.When(missing, unix.SYS_CLOSE_RANGE, seccomp.Arg(2, unix.CLOSE_RANGE_UNSHARE, unix.CLOSE_RANGE_UNSHARE))
	// OpenMP runtimes and scripts treat a failure of these calls as fatal.
	f.Always(pretend, unix.SYS_SCHED_SETAFFINITY, unix.SYS_SETPRIORITY)
	f.WhenArgIs(seccomp.Fail(unix.ENOTTY), unix.SYS_IOCTL, 1, unix.TCGETS2)
	return image(f)
}

// setDelegation is fcntl's F_SETDELEG, a newer kind of lease.
const setDelegation = 1024 + 16

func image(f seccomp.Filter) seccomp.Filter {
	f.Always(allow, legacyImageCalls...)
	f.Always(allow, unix.SYS_EXECVE, unix.SYS_WAIT4, unix.SYS_WAITID, unix.SYS_SYMLINKAT, unix.SYS_LINKAT,
		unix.SYS_FCHOWN, unix.SYS_FCHOWNAT, unix.SYS_SETRESUID, unix.SYS_SETRESGID, // the namespace has only one user
		unix.SYS_SCHED_GETAFFINITY, unix.SYS_SCHED_GETPARAM, unix.SYS_SCHED_GETSCHEDULER, unix.SYS_GETPRIORITY,
		unix.SYS_SCHED_GET_PRIORITY_MIN, unix.SYS_SCHED_GET_PRIORITY_MAX, unix.SYS_TIMERFD_CREATE, unix.SYS_TIMERFD_SETTIME)
	// The exit signal must be SIGCHLD. With SIGCONT, a process could wake its parent while the task is paused.
	f.When(allow, unix.SYS_CLONE, seccomp.Arg(0, seccomp.Namespaces|unix.CSIGNAL, uint32(unix.SIGCHLD)))
	f.When(allow, unix.SYS_MKNODAT, seccomp.Arg(2, unix.S_IFMT, unix.S_IFIFO))
	f.WhenArgIs(allow, unix.SYS_IOCTL, 1, fionbio, fioclex, fionclex, unix.TIOCINQ)
	f.WhenArgIs(seccomp.Fail(unix.ENOTTY), unix.SYS_IOCTL, 1, unix.TCGETS, unix.TIOCGWINSZ)

	// All processes stay in one process group, through which they are paused, and in one session, which has the lowest
	// priority. A program that signals the group it believes it has created would hit the whole task.
	f.Always(pretend, unix.SYS_SETSID, unix.SYS_SETPGID)
	f.WhenArgIs(pretend, unix.SYS_KILL, 0, 0)
	for _, call := range []uintptr{unix.SYS_KILL, unix.SYS_TKILL, unix.SYS_TGKILL} {
		f.DenySIGCONT(call)
		f.Always(allow, call)
	}

	// Unix sockets reach only the task itself, because their names are in its own directories and network namespace.
	// Out-of-band data has no use here, and has been used to exploit the kernel.
	const kind = 0xf
	for _, stream := range []uint32{unix.SOCK_STREAM, unix.SOCK_SEQPACKET} {
		f.When(allow, unix.SYS_SOCKET, seccomp.Arg(0, seccomp.AllBits, unix.AF_UNIX), seccomp.Arg(1, kind, stream))
		f.When(allow, unix.SYS_SOCKETPAIR, seccomp.Arg(0, seccomp.AllBits, unix.AF_UNIX), seccomp.Arg(1, kind, stream))
	}
	f.Always(allow, unix.SYS_BIND, unix.SYS_LISTEN, unix.SYS_ACCEPT, unix.SYS_ACCEPT4, unix.SYS_CONNECT,
		unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_SHUTDOWN, unix.SYS_GETSOCKNAME, unix.SYS_GETPEERNAME)
	f.When(allow, unix.SYS_SENDTO, seccomp.Arg(3, unix.MSG_OOB, 0))
	f.When(allow, unix.SYS_SENDMSG, seccomp.Arg(2, unix.MSG_OOB, 0))
	for _, option := range []uint32{unix.SO_TYPE, unix.SO_PROTOCOL, unix.SO_ERROR} {
		f.When(allow, unix.SYS_GETSOCKOPT, seccomp.Arg(1, seccomp.AllBits, unix.SOL_SOCKET), seccomp.Arg(2, seccomp.AllBits, option))
	}
	f.Always(pretend, unix.SYS_SETSOCKOPT) // larger buffers would count towards no limit

	// These calls fail with errors that programs expect and people understand.
	f.Always(seccomp.Fail(unix.ENETDOWN), unix.SYS_SOCKET)
	f.Always(seccomp.Fail(unix.EINVAL), unix.SYS_SPLICE, unix.SYS_TEE) // programs fall back to copying
	f.Always(seccomp.Fail(unix.EPERM), unix.SYS_SETUID, unix.SYS_SETGID, unix.SYS_SETREUID, unix.SYS_SETREGID, unix.SYS_SETGROUPS, unix.SYS_MKNODAT,
		unix.SYS_MOUNT, unix.SYS_CHROOT, unix.SYS_UNSHARE, unix.SYS_SETPRIORITY, unix.SYS_SCHED_SETAFFINITY)
	f.Always(seccomp.Fail(unix.EOPNOTSUPP), unix.SYS_GETXATTR, unix.SYS_LGETXATTR, unix.SYS_FGETXATTR, unix.SYS_LISTXATTR, unix.SYS_LLISTXATTR,
		unix.SYS_FLISTXATTR, unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_FSETXATTR, unix.SYS_REMOVEXATTR, unix.SYS_FREMOVEXATTR)
	return native(f)
}

// These ioctl requests do nothing that fcntl cannot do.
const (
	fionbio  = 0x5421
	fioclex  = 0x5451
	fionclex = 0x5450
)
