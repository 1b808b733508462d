package seccomp

import (
	"os"

	"golang.org/x/sys/unix"
)

// Compute returns the filter for a process that only computes and uses open pipes. It allows what Go, the C library and
// the engines need for that. None of these calls can open, find or name anything outside the process.
//
// Any other call kills the process, because it is either an attack or a bug worth seeing. With lenient it fails instead:
// the race detector makes such calls, and works without them.
func Compute(lenient bool) Filter {
	f := New()
	f.Always(Allow,
		unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_MADVISE, unix.SYS_CLOCK_GETTIME, // the frequent ones first
		unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL, unix.SYS_SCHED_YIELD,
		unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT, unix.SYS_EVENTFD2, unix.SYS_PPOLL, unix.SYS_CLOSE, unix.SYS_FSTAT,
		unix.SYS_MUNMAP, unix.SYS_MPROTECT, unix.SYS_MREMAP, unix.SYS_MINCORE, unix.SYS_BRK, unix.SYS_MEMBARRIER,
		unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_SIGALTSTACK,
		unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_GETCPU, unix.SYS_GETRUSAGE, unix.SYS_GETRANDOM, unix.SYS_SCHED_GETAFFINITY,
		unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
	)
	f.SignalSelf(unix.SYS_TGKILL, unix.SYS_KILL)                                 // Go uses signals to preempt goroutines and to crash
	f.When(Allow, unix.SYS_MMAP, Arg(3, unix.MAP_ANONYMOUS, unix.MAP_ANONYMOUS)) // memory, but no files
	f.When(Allow, unix.SYS_CLONE, NewThread())
	f.ManageSelf()
	f.WhenArgIs(Deny, unix.SYS_IOCTL, 1, unix.TCGETS) // Rust asks whether standard error is a terminal
	// Libraries look for files that describe the machine's configuration, and work without them.
	f.Always(Deny, unix.SYS_OPENAT, unix.SYS_READLINKAT)
	if lenient {
		return f.Otherwise(Deny)
	}
	return f.Otherwise(kill)
}

// Namespaces are the flags of clone that create namespaces.
const Namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC |
	unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWTIME

// NewThread matches a clone that starts a thread in the same namespaces, rather than a process.
func NewThread() Condition { return Arg(0, unix.CLONE_THREAD|Namespaces, unix.CLONE_THREAD) }

// ManageSelf lets a process lower its own limits, and name its threads and mappings. It also hides clone3, whose flags
// a filter cannot read because they are behind a pointer; the C library then falls back to clone.
func (f *Filter) ManageSelf() {
	f.Always(Missing, unix.SYS_CLONE3)
	f.WhenArgIs(Allow, unix.SYS_PRLIMIT64, 0, 0)
	f.WhenArgIs(Allow, unix.SYS_PRCTL, 0, unix.PR_SET_VMA, unix.PR_SET_NAME)
}

// SignalSelf lets this process use calls to send itself any signal but SIGCONT.
func (f *Filter) SignalSelf(calls ...uintptr) {
	pid := uint32(os.Getpid())
	for _, call := range calls {
		f.DenySIGCONT(call)
		f.WhenArgIs(Allow, call, 0, pid)
	}
}

// DenySIGCONT keeps a call from sending SIGCONT, with which a paused task could resume itself.
func (f *Filter) DenySIGCONT(call uintptr) {
	signal := uint32(1) // the index of the argument
	if call == unix.SYS_TGKILL {
		signal = 2
	}
	f.WhenArgIs(Deny, call, signal, uint32(unix.SIGCONT))
}
