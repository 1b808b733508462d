package sandbox

import (
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// What becomes of a system call.
const (
	callAllowed = unix.SECCOMP_RET_ALLOW
	callRefused = unix.SECCOMP_RET_ERRNO | uint32(unix.EACCES)
	callUnknown = unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)
	callKills   = unix.SECCOMP_RET_KILL_PROCESS
)

// strangeCall is what becomes of an unknown call: the process ends. Nothing here makes one, so it is an attack or an
// error worth seeing. Only the race detector makes some, and goes on without them.
func strangeCall() uint32 {
	if detectorMemory > 0 {
		return callRefused
	}
	return callKills
}

// rule is what becomes of a system call whose arguments are as they must be. Other calls count as unknown.
type rule struct {
	call      uintptr
	then      uint32
	arguments []argument
}

// argument is what some bits of an argument must be. The kernel reads all of these arguments as 32 bits.
type argument struct {
	index      uint32
	bits, want uint32
}

const allBits = ^uint32(0)

// namespaces are the flags of clone by which a thread would leave those of its process.
const namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC |
	unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWTIME

// rules are the system calls that a sandbox's process, given its number, may make: what Go, the C library and the
// engines need to compute and to use open pipes. None opens, finds or names anything outside.
func rules(pid int) []rule {
	var list []rule
	for _, call := range []uintptr{
		unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_MADVISE, unix.SYS_CLOCK_GETTIME, // the frequent ones first
		unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL, unix.SYS_SCHED_YIELD,
		unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT, unix.SYS_EVENTFD2, unix.SYS_PPOLL, unix.SYS_CLOSE, unix.SYS_FSTAT,
		unix.SYS_MUNMAP, unix.SYS_MPROTECT, unix.SYS_MREMAP, unix.SYS_MINCORE, unix.SYS_BRK, unix.SYS_MEMBARRIER,
		unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_SIGALTSTACK,
		unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_GETCPU, unix.SYS_GETRUSAGE, unix.SYS_GETRANDOM, unix.SYS_SCHED_GETAFFINITY,
		unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
	} {
		list = append(list, rule{call: call, then: callAllowed})
	}
	// By signals to itself Go's scheduler works, and a crash ends.
	list = append(list, ownSignals(pid, unix.SYS_TGKILL, unix.SYS_KILL)...)
	return append(list,
		// Memory of its own, not that of files.
		rule{unix.SYS_MMAP, callAllowed, []argument{{3, unix.MAP_ANONYMOUS, unix.MAP_ANONYMOUS}}},
		// Threads, not processes. clone3 hides its flags behind a pointer; where it does not exist, the C library takes
		// clone.
		rule{unix.SYS_CLONE, callAllowed, []argument{{0, unix.CLONE_THREAD | namespaces, unix.CLONE_THREAD}}},
		rule{unix.SYS_CLONE3, callUnknown, nil},
		// Its own limits, which can only be lowered.
		rule{unix.SYS_PRLIMIT64, callAllowed, []argument{{0, allBits, 0}}},
		// Names of threads and of memory.
		rule{unix.SYS_PRCTL, callAllowed, []argument{{0, allBits, unix.PR_SET_VMA}}},
		rule{unix.SYS_PRCTL, callAllowed, []argument{{0, allBits, unix.PR_SET_NAME}}},
		// Rust asks whether standard error is a terminal.
		rule{unix.SYS_IOCTL, callRefused, []argument{{1, allBits, unix.TCGETS}}},
		// Libraries look for files that tell how the machine is set up, and go on without them.
		rule{unix.SYS_OPENAT, callRefused, nil},
		rule{unix.SYS_READLINKAT, callRefused, nil},
	)
}

// ownSignals lets a process signal itself.
func ownSignals(pid int, calls ...uintptr) (list []rule) {
	for _, call := range calls {
		list = append(list, noWaking(call), rule{call, callAllowed, []argument{{0, allBits, uint32(pid)}}})
	}
	return list
}

// noWaking refuses to send SIGCONT: a task would go on while it is held.
func noWaking(call uintptr) rule {
	signal := uint32(1) // the argument that names it
	if call == unix.SYS_TGKILL {
		signal = 2
	}
	return rule{call, callRefused, []argument{{signal, allBits, uint32(unix.SIGCONT)}}}
}

// Offsets of what a filter sees of a call (struct seccomp_data).
const (
	dataCall     = 0
	dataTable    = 4
	dataArgument = 16 // the lower half of the first, on machines that store it first
)

// assemble makes the program by which the kernel judges each call. What none of the rules allows meets otherwise.
func assemble(list []rule, otherwise uint32) []unix.SockFilter {
	end := func(action uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action}
	}
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	// unless skips the next n instructions where what was loaded is not value.
	unless := func(value uint32, n int) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: uint8(n)}
	}
	p := []unix.SockFilter{
		load(dataTable), {Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: callsOf, Jt: 1}, end(callKills), // calls of another table
		load(dataCall),
	}
	for _, r := range list {
		// Each argument is loaded, masked and compared. Then comes the action and, for the next rules, the call's
		// number.
		body := []unix.SockFilter{}
		for i, a := range r.arguments {
			left := 3*(len(r.arguments)-i-1) + 1
			body = append(body, load(dataArgument+8*a.index), unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: a.bits}, unless(a.want, left))
		}
		body = append(body, end(r.then))
		if len(r.arguments) > 0 {
			body = append(body, load(dataCall))
		}
		p = append(append(p, unless(uint32(r.call), len(body))), body...)
	}
	return append(p, end(otherwise))
}

// filterCalls puts all threads of this process, and those to come, under the filter, for good.
func filterCalls(program []unix.SockFilter) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("no new privileges: %w", err)
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	thread, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		return fmt.Errorf("filter of system calls: %w", errno)
	}
	if thread != 0 {
		return fmt.Errorf("filter of system calls: thread %d stays outside", thread)
	}
	return nil
}
