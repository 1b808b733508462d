package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
	"github.com/sheafgrid/sheaf/addons/containers/groups"
	"github.com/sheafgrid/sheaf/addons/containers/locks"
)

// listenerSocket is the launcher's descriptor for sending its seccomp listener to the supervisor.
const listenerSocket = 5

// divertLocks makes the supervisor answer the launcher's requests for file locks, and optionally for process groups.
func divertLocks(andGroups bool) error {
	defer unix.Close(listenerSocket)
	if err := locks.CheckSystem(listenerSocket); err != nil {
		return err
	}
	listener, err := filters.Divert(andGroups)
	if errors.Is(err, unix.EBUSY) {
		return errors.New("another program already intercepts Sheaf's system calls; in WSL, set networkingMode=nat in .wslconfig, " +
			"and in a container, turn off system call interception")
	} else if err != nil {
		return err
	}
	defer unix.Close(int(listener)) // a program that had it could approve its own calls
	return unix.Sendmsg(listenerSocket, []byte{0}, unix.UnixRights(int(listener)), nil, 0)
}

// expectListener returns the socket that the launcher needs for divertLocks.
func (c *Container) expectListener() (*os.File, error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	c.fromLauncher = ends[0]
	return os.NewFile(uintptr(ends[1]), "listener"), nil
}

// lockServer returns a server for the listener that the launcher has sent.
func (c *Container) lockServer() (*locks.Server, error) {
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(c.fromLauncher, []byte{0}, control, unix.MSG_DONTWAIT)
	if err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil {
		return nil, err
	}
	if len(messages) == 0 {
		return nil, errors.New("the launcher sent no seccomp listener")
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	var private []uint64
	for _, dir := range []string{"/in", "/out", "/tmp"} {
		var info unix.Stat_t
		if err := unix.Stat(imageRoot+dir, &info); err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		private = append(private, info.Dev)
	}
	listener := filters.Listener(fds[0])
	server := locks.NewServer(listener, c.processes, private)
	server.Strict = c.image.IsStrict()
	server.Other = groups.Server{Listener: listener, Processes: c.processes, List: func() []int { return c.pids(".") }}.Serve
	return server, nil
}

// serveLocks answers requests until the task ends.
//
// It must not be pinned to the task's core. Hundreds of busy threads could starve it there while the Go runtime waits for
// it, which would also delay the checks of the task's limits.
func (t *tree) serveLocks(failed chan<- error) {
	runtime.LockOSThread() // to measure its CPU time
	var budget lockBudget
	var err error
	for began := time.Now(); err == nil; err = t.locks.Step() {
		var own unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &own) // it fails only with wrong arguments
		time.Sleep(budget.delay(time.Since(began), time.Duration(t.sharedWork.Load()), time.Duration(own.Nano())))
	}
	if !errors.Is(err, io.EOF) {
		failed <- unsupported("%w", err)
	}
}

// lockBudget keeps a flood of lock requests from occupying a second core. The server may use the CPU time that the task
// leaves unused, and at least a tenth of a core.
type lockBudget struct{ expired time.Duration }

// delay returns how long the server must rest, given the time since the start and the CPU time used by each side.
func (b *lockBudget) delay(elapsed, task, server time.Duration) time.Duration {
	const maxSaved = 2 * treePollInterval
	unused := elapsed - task/10*9 - server
	b.expired = max(b.expired, unused-maxSaved)
	return max(0, b.expired-unused)
}
