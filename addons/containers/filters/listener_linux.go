package filters

import (
	"errors"
	"io"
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

// DivertLocks sends requests for file locks by this thread and its descendants to a new listener. It fails with EBUSY
// if the process already has a listener, as it does under some container managers.
func DivertLocks() (Listener, error) {
	f := seccomp.New()
	fileLocks(&f, seccomp.Notify)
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

// Answer ends a call, if it is still pending. The result must be nil or a unix.Errno.
func (l Listener) Answer(c *Call, result error) {
	errno, _ := errors.AsType[unix.Errno](result)
	response := struct { // struct seccomp_notif_resp
		id    uint64
		_     int64
		errno int32
		_     uint32
	}{id: c.id, errno: -int32(errno)}
	_ = l.control(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response))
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
