package locks

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
)

// Server answers a task's calls of flock, and of fcntl with F_GETLK, F_SETLK or F_SETLKW.
type Server struct {
	// Strict is set for version 4, which never pretends to grant a lock. Other gets the listener's other calls.
	Strict bool
	Other  func(*filters.Call) error

	listener  filters.Listener
	processes *os.Root
	private   []uint64

	ranges  table
	waiting []*request // at most one for each thread, oldest first
}

// NewServer takes the task's /proc, and the device numbers of the file systems that only this task can reach.
func NewServer(listener filters.Listener, processes *os.Root, private []uint64) *Server {
	return &Server{listener: listener, processes: processes, private: private, ranges: table{isOpen: isOpen}}
}

// CheckSystem returns an error if a Server could not borrow descriptors here. fd is any descriptor of this process.
func CheckSystem(fd int) error {
	borrowed, _, err := borrow(os.Getpid(), fd)
	if err != nil {
		return cannotInspect(err)
	}
	return unix.Close(borrowed)
}

func cannotInspect(cause error) error {
	return fmt.Errorf("the sandbox cannot inspect a task's processes, which it must do to provide file locks (%w); allow pidfd_getfd "+
		"in the systemd unit (sheaf client install writes a new one), and keep kernel.yama.ptrace_scope below 3", cause)
}

// errShared refuses a lock that others outside the task could see.
const errShared filters.Refusal = "flock cannot take an exclusive lock on a device, a large input or a file of the image; " +
	"lock a file in /tmp or in the working directory instead"

// retryInterval is how long it can take to notice that a lock was released by closing its file.
const retryInterval = 10 * time.Millisecond

// Step waits for a request, and answers all requests that need not wait any longer. It returns io.EOF once the task has
// no processes left, and a filters.Refusal if the task must end.
func (s *Server) Step() error {
	timeout := time.Minute
	if len(s.waiting) > 0 {
		timeout = retryInterval
	}
	call, err := s.listener.Receive(timeout)
	if err == nil && call != nil {
		err = s.accept(call)
	}
	s.waiting = slices.DeleteFunc(s.waiting, s.settle)
	return err
}

func (s *Server) accept(call *filters.Call) error {
	if !call.IsLock() {
		return s.Other(call)
	}
	r, err := newRequest(call, s.processes)
	switch {
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES), errors.Is(err, unix.ENOSYS):
		if s.listener.IsPending(call) { // otherwise the caller may just have been killed
			return cannotInspect(err)
		}
	case err != nil:
		s.listener.Return(call, 0, err)
	case s.Strict && call.Number == unix.SYS_FLOCK && call.Args[1]&unix.LOCK_EX != 0 && !s.isPrivate(r):
		return errShared
	case !s.settle(r):
		s.waiting = append(s.waiting, r)
	}
	return nil
}

// settle answers a request, or returns false if it has to wait.
func (s *Server) settle(r *request) bool {
	var err error
	if s.listener.IsPending(r.call) { // a signal may have interrupted the call
		err = s.try(r)
	}
	if errors.Is(err, unix.EAGAIN) && r.blocks() {
		return false
	}
	_ = unix.Close(r.borrowed) // before the answer, or it could keep a lock alive after the program has closed the file
	s.listener.Return(r.call, 0, err)
	return true
}

// isPrivate reports whether only the task can see a real lock on the request's file.
func (s *Server) isPrivate(r *request) bool {
	return slices.Contains(s.private, r.file.device) || s.Strict && r.isStream
}

func (s *Server) try(r *request) error {
	if r.call.Number == unix.SYS_FLOCK {
		if !s.isPrivate(r) {
			return nil // in version 4 the lock is shared, and nobody can hold an exclusive one
		}
		// The lock belongs to the open file, which the program shares. An open file has at most one, which bounds them.
		return unix.Flock(r.borrowed, int(r.call.Args[1])&(unix.LOCK_SH|unix.LOCK_EX|unix.LOCK_UN)|unix.LOCK_NB)
	}
	if !isMarked(r.borrowed) {
		s.ranges.releaseClosed() // if a file was closed and opened again, the mark would revive its old locks
		if err := mark(r.borrowed); err != nil {
			return err
		}
	}
	holder, taken := s.ranges.conflict(r.lock)
	switch {
	case uint32(r.call.Args[1]) == unix.F_GETLK:
		return r.report(holder)
	case taken:
		return unix.EAGAIN
	case !s.ranges.set(r.lock):
		return unix.ENOLCK
	}
	return nil
}
