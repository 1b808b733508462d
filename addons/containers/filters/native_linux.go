package filters

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/seccomp"
)

// Short names keep the rules readable.
const (
	allow   = seccomp.Allow
	deny    = seccomp.Deny
	missing = seccomp.Missing
	pretend = seccomp.Pretend
)

// Executable returns the filter for a process that is about to execute a native program. It allows execve only with
// the given pointer. The program can at most execute itself again, because no other file is executable.
func Executable(path *byte) seccomp.Filter {
	f := seccomp.New()
	f.WhenArgIs(allow, unix.SYS_EXECVE, 0, uint32(uintptr(unsafe.Pointer(path))))
	return native(f)
}

// Supervisor returns the filter for the process that watches the program with the given PID, and for an image, its
// descendants too. The supervisor has capabilities in the program's namespaces, and no longer needs them.
func Supervisor(program int, image, servesLocks bool) seccomp.Filter {
	f := seccomp.New()
	if servesLocks { // these calls can name only processes in the namespace
		f.Always(allow, unix.SYS_PIDFD_OPEN, unix.SYS_PIDFD_GETFD, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV, unix.SYS_FLOCK, unix.SYS_KILL)
		f.WhenArgIs(allow, unix.SYS_PRLIMIT64, 1, unix.RLIMIT_LOCKS) // see package groups
		f.WhenArgIs(allow, unix.SYS_IOCTL, 1, unix.SECCOMP_IOCTL_NOTIF_RECV, unix.SECCOMP_IOCTL_NOTIF_SEND, unix.SECCOMP_IOCTL_NOTIF_ID_VALID)
		f.When(allow, unix.SYS_FCNTL, seccomp.Arg(1, seccomp.AllBits, unix.F_SETSIG), seccomp.Arg(2, seccomp.AllBits, uint32(unix.SIGIO)))
	}
	if image {
		f.WhenArgIs(allow, unix.SYS_KILL, 0, seccomp.AllBits) // -1: all other processes in the namespace
		f.Always(allow, unix.SYS_SCHED_SETAFFINITY, unix.SYS_KCMP)
	}
	f.Always(allow, unix.SYS_WAITID, unix.SYS_WAIT4, unix.SYS_PIDFD_SEND_SIGNAL) // it has pidfds only for the task's processes
	f.WhenArgIs(allow, unix.SYS_KILL, 0, uint32(program))
	return native(f)
}

// stackBits are set in the lower half of every address in a program's stack.
const stackBits = 0xf8000000

// native completes a filter with the calls to compute, use the files in the program's root, and start threads. Calls that
// C libraries can do without are denied, and all others appear not to exist.
//
// sched_getaffinity is left out on purpose: programs would start a thread for each CPU, and add numbers in a different
// order on each machine. Without it, the C libraries and Go assume one or two CPUs. timer_create is left out because,
// unlike setitimer, it can send SIGCONT to a paused program.
func native(f seccomp.Filter) seccomp.Filter {
	f.Always(allow,
		// The most frequent calls come first.
		unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_CLOCK_GETTIME, unix.SYS_LSEEK, unix.SYS_PREAD64, unix.SYS_PWRITE64,
		unix.SYS_READV, unix.SYS_WRITEV, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_OPENAT, unix.SYS_CLOSE, unix.SYS_FSTAT,
		unix.SYS_MUNMAP, unix.SYS_MPROTECT, unix.SYS_MADVISE, unix.SYS_BRK, unix.SYS_MINCORE, unix.SYS_MSYNC,
		// Files.
		unix.SYS_STATX, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2, unix.SYS_READLINKAT, unix.SYS_GETDENTS64, unix.SYS_GETCWD,
		unix.SYS_CHDIR, unix.SYS_FCHDIR, unix.SYS_MKDIRAT, unix.SYS_UNLINKAT, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2,
		unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_FADVISE64, unix.SYS_FCHMOD, unix.SYS_FCHMODAT, unix.SYS_UTIMENSAT,
		unix.SYS_UMASK, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FSTATFS, unix.SYS_STATFS, unix.SYS_DUP, unix.SYS_DUP3,
		unix.SYS_PIPE2, unix.SYS_PPOLL, unix.SYS_PSELECT6, unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT,
		unix.SYS_EVENTFD2, unix.SYS_CLOSE_RANGE, unix.SYS_SENDFILE, unix.SYS_COPY_FILE_RANGE,
		// Time.
		unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL, unix.SYS_GETTIMEOFDAY, unix.SYS_CLOCK_GETRES,
		unix.SYS_TIMES, unix.SYS_SETITIMER, unix.SYS_GETITIMER,
		// The process itself.
		unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_RT_SIGPENDING, unix.SYS_RT_SIGSUSPEND,
		unix.SYS_RT_SIGTIMEDWAIT, unix.SYS_SIGALTSTACK, unix.SYS_SCHED_YIELD, unix.SYS_SET_ROBUST_LIST, unix.SYS_SET_TID_ADDRESS,
		unix.SYS_RSEQ, unix.SYS_MEMBARRIER, unix.SYS_GETRANDOM, unix.SYS_UNAME, unix.SYS_SYSINFO, unix.SYS_GETRUSAGE, unix.SYS_GETCPU,
		unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_GETPPID, unix.SYS_GETPGID, unix.SYS_GETSID, unix.SYS_GETUID, unix.SYS_GETEUID,
		unix.SYS_GETGID, unix.SYS_GETEGID, unix.SYS_GETRESUID, unix.SYS_GETRESGID, unix.SYS_GETGROUPS,
		unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
	)
	f.Always(allow, legacyCalls...)
	f.SignalSelf(unix.SYS_TGKILL, unix.SYS_TKILL, unix.SYS_KILL)

	// Private memory and files can be mapped. Shared anonymous memory, and memory that grows like a stack, would not count
	// towards the limit. Huge pages were reserved by the machine's owner for something else.
	f.When(allow, unix.SYS_MMAP, seccomp.Arg(3, unix.MAP_TYPE|unix.MAP_GROWSDOWN|unix.MAP_HUGETLB, unix.MAP_PRIVATE))
	f.When(allow, unix.SYS_MMAP, seccomp.Arg(3, unix.MAP_TYPE|unix.MAP_ANONYMOUS, unix.MAP_SHARED))
	// A stack that was moved would keep growing like one. It lies within 128 MiB of the end of the address space, where
	// mmap places nothing by itself. A move to a fixed address could take neighbouring mappings along. C libraries copy
	// the memory if mremap fails.
	f.When(deny, unix.SYS_MREMAP, seccomp.Arg(0, stackBits, stackBits))
	f.When(allow, unix.SYS_MREMAP, seccomp.Arg(3, unix.MREMAP_FIXED|unix.MREMAP_DONTUNMAP, 0))
	f.Always(deny, unix.SYS_MREMAP)

	f.When(allow, unix.SYS_CLONE, seccomp.NewThread())
	f.Always(deny, unix.SYS_CLONE)
	f.ManageSelf()
	f.WhenArgIs(allow, unix.SYS_PRCTL, 0, unix.PR_GET_NAME)
	f.Always(deny, unix.SYS_IOCTL, unix.SYS_EXECVE) // there is no terminal, and no other program

	f.WhenArgIs(deny, unix.SYS_FCNTL, 1, unix.F_SETOWN, unix.F_SETOWN_EX, unix.F_SETSIG, unix.F_NOTIFY)
	// The kernel's memory for locks counts towards no limit.
	f.WhenArgIs(pretend, unix.SYS_FCNTL, 1, unix.F_SETLK, unix.F_SETLKW, unix.F_OFD_SETLK, unix.F_OFD_SETLKW)
	// A lease on a file of the image, or on an input that stays on the disk, would block other tasks and the host.
	f.WhenArgIs(deny, unix.SYS_FCNTL, 1, unix.F_SETLEASE, setDelegation)
	// /dev/null is the host's, so a lock on it would affect the whole machine.
	f.Always(pretend, unix.SYS_FLOCK)
	f.WhenArgIs(deny, unix.SYS_FCNTL, 1, unix.F_SETPIPE_SZ) // pipe buffers count towards no limit either
	f.Always(allow, unix.SYS_FCNTL)
	return f.Otherwise(missing)
}
