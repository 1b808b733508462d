package groups

import (
	"cmp"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
)

// Server answers a task's calls of setsid, setpgid, getsid, getpgid and getpgrp, and of kill, wait4 and waitid for a group.
type Server struct {
	Listener  filters.Listener
	Processes *os.Root     // the task's /proc
	List      func() []int // returns the IDs of the processes in it
}

// Serve answers one call, or returns a filters.Refusal.
func (s Server) Serve(call *filters.Call) error {
	caller := call.Process(s.Processes)
	first, second := int(int32(call.Args[0])), int(int32(call.Args[1]))
	switch call.Number {
	case unix.SYS_WAIT4:
		return s.wait(call, caller, -first)
	case unix.SYS_WAITID:
		return s.wait(call, caller, second)
	case unix.SYS_KILL:
		s.kill(call, caller, -first, unix.Signal(second))
	default:
		value, err := answer(call.Number, caller, cmp.Or(first, caller), second)
		s.Listener.Return(call, value, err)
	}
	return nil
}

func answer(number int32, caller, target, group int) (int, error) {
	switch number {
	case unix.SYS_SETSID:
		return caller, newSession(caller)
	case unix.SYS_SETPGID:
		return 0, join(target, cmp.Or(group, target))
	case unix.SYS_GETSID:
		m, err := membershipOf(target)
		return m.session, err
	case unix.SYS_GETPGID:
		m, err := membershipOf(target)
		return m.group, err
	}
	m, err := membershipOf(caller) // getpgrp
	return m.group, err
}

func newSession(pid int) error {
	if m, err := membershipOf(pid); err != nil || m.group == pid {
		return cmp.Or(err, error(unix.EPERM))
	}
	return membership{pid, pid}.assign(pid)
}

func join(pid, group int) error {
	m, err := membershipOf(pid)
	switch {
	case err != nil:
		return err
	case group < 0:
		return unix.EINVAL
	case m.session == pid:
		return unix.EPERM
	}
	return membership{m.session, group}.assign(pid)
}

// kill sends a signal to a group, or to the caller's own if that is 0.
//
// A signal handler would interrupt the call, and so would the SIGCHLD of a member that dies, so the answer comes first.
// But a caller that the signal kills must not get that far.
func (s Server) kill(call *filters.Call, caller, group int, signal unix.Signal) {
	own, _ := membershipOf(caller) // if it is gone, nobody waits for the answer
	members := slices.DeleteFunc(s.List(), func(pid int) bool {
		m, err := membershipOf(pid)
		return err != nil || pid == os.Getpid() || m.group != cmp.Or(group, own.group)
	})
	var err error
	if len(members) == 0 {
		err = unix.ESRCH
	}
	caught, _ := strconv.ParseUint(call.Status(s.Processes, "SigCgt"), 16, 64)
	callerFirst := slices.Contains(members, caller) && caught>>uint(signal-1)&1 == 0
	if callerFirst {
		err = unix.Kill(caller, signal)
		members = slices.DeleteFunc(members, func(pid int) bool { return pid == caller })
	}
	if answered := s.Listener.Return(call, 0, err); !answered && !callerFirst {
		return // the call was interrupted, and may be repeated
	}
	for _, pid := range members {
		_ = unix.Kill(pid, signal) // it may have exited
	}
}

// membership is the session and the group of a process.
type membership struct{ session, group int }

// outer is the session and the group in which a command starts. It has no leader, because a task's PIDs are higher.
const outer = 999

func membershipOf(pid int) (membership, error) {
	var limit unix.Rlimit
	err := unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit)
	m := membership{int(int32(limit.Cur >> 32)), int(int32(limit.Cur))}
	if m.session <= 0 { // the limit has never been assigned
		m = membership{outer, outer}
	}
	return m, err
}

func (m membership) assign(pid int) error {
	limit := unix.Rlimit{Cur: uint64(m.session)<<32 | uint64(m.group), Max: unix.RLIM_INFINITY}
	return unix.Prlimit(pid, unix.RLIMIT_LOCKS, &limit, nil)
}
