package seccomp

import (
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Action is what the kernel does with a system call.
type Action uint32

// The actions.
const (
	Allow   Action = unix.SECCOMP_RET_ALLOW
	kill    Action = unix.SECCOMP_RET_KILL_PROCESS
	Notify  Action = unix.SECCOMP_RET_USER_NOTIF
	Pretend Action = unix.SECCOMP_RET_ERRNO // with errno 0: the call does nothing and reports success
	Deny           = Pretend | Action(unix.EACCES)
	Missing        = Pretend | Action(unix.ENOSYS)
)

// Fail returns the action that makes a call fail with the given error.
func Fail(e unix.Errno) Action { return Pretend | Action(e) }

// Condition is a test of one argument of a system call.
type Condition struct{ index, mask, want uint32 }

// Arg matches if the argument at index, masked, equals want. The kernel reads all the arguments tested here as 32 bits.
func Arg(index, mask, want uint32) Condition { return Condition{index, mask, want} }

// AllBits is the mask that compares a whole argument.
const AllBits = ^uint32(0)

// Filter is a BPF program that the kernel runs for each system call.
type Filter []unix.SockFilter

// The BPF instructions that filters use.
const (
	opLoad   = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	opAnd    = unix.BPF_ALU | unix.BPF_AND | unix.BPF_K
	opEqual  = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K // skips Jt instructions if equal, and Jf otherwise
	opReturn = unix.BPF_RET | unix.BPF_K
)

// Offsets in struct seccomp_data.
const (
	dataCall = 0
	dataArch = 4
	dataArgs = 16 // the lower half of the first argument, on little-endian machines
)

// New returns the start of every filter: it kills a process that uses another architecture's system calls, and
// loads the call's number for the first rule.
func New() Filter {
	return Filter{{Code: opLoad, K: dataArch}, {Code: opEqual, K: arch, Jt: 1}, {Code: opReturn, K: uint32(kill)}, {Code: opLoad, K: dataCall}}
}

// emit appends an instruction. A comparison that fails skips the given number of instructions.
func (f *Filter) emit(op uint16, operand uint32, skip int) {
	*f = append(*f, unix.SockFilter{Code: op, K: operand, Jf: uint8(skip)})
}

// When adds a rule that applies to a call if all of args match.
func (f *Filter) When(then Action, call uintptr, args ...Condition) {
	var body Filter
	for i, a := range args {
		body.emit(opLoad, dataArgs+8*a.index, 0)
		body.emit(opAnd, a.mask, 0)
		body.emit(opEqual, a.want, 3*(len(args)-i-1)+1) // past the remaining arguments and the action
	}
	body.emit(opReturn, uint32(then), 0)
	if len(args) > 0 {
		body.emit(opLoad, dataCall, 0) // for the next rule
	}
	f.emit(opEqual, uint32(call), len(body))
	*f = append(*f, body...)
}

// Always adds rules that apply to calls whatever their arguments are.
func (f *Filter) Always(then Action, calls ...uintptr) {
	for _, call := range calls {
		f.When(then, call)
	}
}

// WhenArgIs adds rules that apply to a call if its argument at index has one of the values.
func (f *Filter) WhenArgIs(then Action, call uintptr, index uint32, values ...uint32) {
	for _, value := range values {
		f.When(then, call, Arg(index, AllBits, value))
	}
}

// Otherwise completes the filter with the action for calls that match no rule.
func (f Filter) Otherwise(then Action) Filter {
	f.emit(opReturn, uint32(then), 0)
	return f
}

// Install permanently applies the filter to all current and future threads of this process.
func (f Filter) Install() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("setting no_new_privs: %w", err)
	}
	filter := unix.SockFprog{Len: uint16(len(f)), Filter: &f[0]}
	thread, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		return fmt.Errorf("seccomp filter: %w", errno)
	}
	if thread != 0 {
		return fmt.Errorf("seccomp filter: cannot apply it to thread %d", thread)
	}
	return nil
}
