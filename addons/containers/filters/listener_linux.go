package filters

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/seccomp"
)

// Listener is the file descriptor on which a supervisor receives the calls that a filter has diverted.
type Listener int

// Call is a diverted system call, whose thread is waiting for the answer. It has the layout of struct seccomp_notif.
type Call struct {
	id     uint64
	Thread uint32
	_      uint32
	Number int32
	_      uint32
	_      uint64
	Args   [6]uint64
}

// Refusal is the reason why a call cannot behave as it does on Linux. It ends the task, and is part of the result.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// IsLock reports whether the call concerns a file lock, rather than a process group.
func (c *Call) IsLock() bool { return c.Number == unix.SYS_FLOCK || c.Number == unix.SYS_FCNTL }

// Status returns a field of the calling thread's status file in processes, or "" if the thread is hidden or gone.
func (c *Call) Status(processes *os.Root, field string) string {
	status, _ := processes.ReadFile(fmt.Sprint(c.Thread, "/status"))
	_, rest, _ := strings.Cut(string(status), "\n"+field+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// Process returns the ID of the calling process, or failing that, of the thread.
func (c *Call) Process(processes *os.Root) int {
	pid, _ := strconv.Atoi(c.Status(processes, "Tgid"))
	return cmp.Or(pid, int(c.Thread))
}

// Divert sends the requests of this thread and its descendants for file locks to a new listener, and if groups is set,
// also their calls that concern process groups. It fails with EBUSY if the process already has a listener, as it does
// under some container managers.
func Divert(groups bool) (Listener, error) {
	f := seccomp.New()
	fileLocks(&f, seccomp.Notify)
	if groups {
		const negative = 1 << 31
		f.Always(seccomp.Notify, unix.SYS_SETSID, unix.SYS_SETPGID, unix.SYS_GETSID, unix.SYS_GETPGID)
		f.Always(seccomp.Notify, legacyGroupCalls...)
		for _, call := range []uintptr{unix.SYS_KILL, unix.SYS_WAIT4} {
			f.WhenArgIs(allow, call, 0, seccomp.AllBits) // -1 is all processes, and not a group
			f.WhenArgIs(seccomp.Notify, call, 0, 0)
			f.When(seccomp.Notify, call, seccomp.Arg(0, negative, negative))
		}
		f.WhenArgIs(seccomp.Notify, unix.SYS_WAITID, 0, unix.P_PGID)
	}
	f = f.Otherwise(allow)
	filter := unix.SockFprog{Len: uint16(len(f)), Filter: &f[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		return 0, errno
	}
	return Listener(fd), nil
}

func fileLocks(f *seccomp.Filter, then seccomp.Action) {
	f.Always(then, unix.SYS_FLOCK)
	f.WhenArgIs(then, unix.SYS_FCNTL, 1, unix.F_GETLK, unix.F_SETLK, unix.F_SETLKW)
}

// Receive returns the next call, or nil if there is none yet. It returns io.EOF once no process uses the filter.
func (l Listener) Receive(timeout time.Duration) (*Call, error) {
	events := []unix.PollFd{{Fd: int32(l), Events: unix.POLLIN}}
	_, err := unix.Poll(events, int(timeout.Milliseconds()))
	var call *Call
	switch {
	case events[0].Revents&unix.POLLIN != 0:
		call = &Call{}
		err = l.control(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(call))
	case events[0].Revents&unix.POLLHUP != 0:
		err = io.EOF
	}
	if errors.Is(err, unix.EINTR) || errors.Is(err, unix.ENOENT) { // a signal interrupted this thread, or the caller
		return nil, nil
	}
	return call, err
}

// IsPending reports whether a call is still waiting for its answer.
func (l Listener) IsPending(c *Call) bool {
	return !errors.Is(l.control(unix.SECCOMP_IOCTL_NOTIF_ID_VALID, unsafe.Pointer(&c.id)), unix.ENOENT)
}

// response has the layout of struct seccomp_notif_resp.
type response struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// Return ends a call with a value, or with an error, which must be a unix.Errno. It reports whether the call was still pending.
func (l Listener) Return(c *Call, value int, err error) bool {
	errno, _ := errors.AsType[unix.Errno](err)
	r := response{id: c.id, value: int64(value), errno: -int32(errno)}
	return l.control(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)) == nil
}

// Resume lets the kernel execute a call. That call must be safe whatever its arguments are.
func (l Listener) Resume(c *Call) {
	r := response{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	_ = l.control(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)) // a signal may have interrupted it
}

func (l Listener) control(request uintptr, argument unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l), request, uintptr(argument))
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}
