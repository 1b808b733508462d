package child

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/seccomp"
)

// ownFiles is the directory that lists the open files of this process.
const ownFiles = "/proc/self/fd"

// Confine permanently isolates this process from the rest of the machine. Each layer of isolation works without the
// others.
func Confine() (w Isolation, err error) {
	for _, step := range []func() error{checkSignals, limitResources, CloseInherited} {
		if err := step(); err != nil {
			return w, err
		}
	}
	Yield()
	if w.space, err = addressSpace(); err != nil {
		return w, err
	}
	if w.Landlock, err = DenyFiles(); err != nil {
		return w, err
	}
	if err := dropUser(); err != nil {
		return w, err
	}
	return w, seccomp.Compute(DetectorMemory > 0).Install()
}

// Yield makes this process the first to be killed when the machine runs out of memory. Unless EagerVariable is set, it
// also gives the process the lowest CPU and disk priority. This is a courtesy, not a security measure.
func Yield() {
	if f, err := os.OpenFile("/proc/self/oom_score_adj", os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString("1000")
		_ = f.Close()
	}
	if os.Getenv(EagerVariable) != "" {
		return
	}
	const wholeGroup, idleDisk = 2, 3 << 13 // of ioprio_set
	_ = unix.Setpriority(unix.PRIO_PGRP, 0, 19)
	yieldToSessions()
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, wholeGroup, 0, idleDisk)
	for range 2 { // threads inherit the policy, so the second pass catches any that started during the first
		threads, _ := os.ReadDir("/proc/self/task")
		for _, t := range threads {
			if thread, err := strconv.Atoi(t.Name()); err == nil {
				_ = unix.SchedSetAttr(thread, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_IDLE}, 0)
			}
		}
	}
}

// autogroupRest is how long the kernel makes unprivileged users, all together, wait between two changes to autogroups.
const autogroupRest = 100 * time.Millisecond

// yieldToSessions lowers the priority of this session. Most desktops divide CPU time between sessions, and process
// priorities apply only within a session.
func yieldToSessions() {
	file, err := unix.Open("/proc/self/autogroup", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return // the kernel has no autogroups
	}
	ask := func() bool {
		_, err := unix.Write(file, []byte("19"))
		return !errors.Is(err, unix.EAGAIN)
	}
	if ask() {
		_ = unix.Close(file)
		return
	}
	go func() { // the file stays usable after Confine
		for !ask() {
			time.Sleep(autogroupRest)
		}
		_ = unix.Close(file)
	}()
}

// DenyFiles uses Landlock to deny this process all files that it has not opened yet, and the network and other processes
// as far as the kernel supports that. It returns the Landlock version, or 0 without Landlock.
func DenyFiles() (version int, err error) {
	if version, err = ll.LandlockGetABIVersion(); err != nil {
		return 0, nil // older than Linux 5.13, or disabled: the seccomp filter is enough
	}
	if err := landlock.V10.BestEffort().Restrict(); err != nil {
		return 0, fmt.Errorf("landlock: %w", err)
	}
	return version, nil
}

// Nobody is the ID of the user and the group that own nothing.
const Nobody = 65534

// dropUser switches from root to Nobody. That fails in some containers, where root has no power over the host anyway.
// Other users keep their ID. In either case, neither other processes nor crash reports can read this process's memory
// afterwards.
func dropUser() error {
	if os.Geteuid() == 0 {
		_ = SetUser(Nobody)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("making the process non-dumpable: %w", err)
	}
	return DieWithParent()
}

// DieWithParent has the kernel kill this process when its parent exits. The request lasts as long as the calling thread.
func DieWithParent() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return fmt.Errorf("setting the parent-death signal: %w", err)
	}
	return nil
}

// SetUser switches this process to the user and group with the given ID, without supplementary groups.
//
// A thread that changes its user loses the parent-death signal, which the main thread got from Prepare. So another
// thread switches first and requests the signal again, and then the rest follow. Otherwise a child that is paused
// halfway would stay forever if its parent were killed.
func SetUser(id int) error {
	if err := syscall.Setgroups([]int{}); err != nil {
		return err
	}
	var failed error
	onLaterThread(func() {
		for _, call := range []uintptr{unix.SYS_SETRESGID, unix.SYS_SETRESUID} {
			if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), uintptr(id)); errno != 0 {
				failed = errno
				return
			}
		}
		failed = DieWithParent()
	})
	if failed != nil {
		return failed
	}
	return errors.Join(syscall.Setresgid(id, id, id), syscall.Setresuid(id, id, id))
}

// onLaterThread calls do on a thread other than the main thread.
func onLaterThread(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Gettid() != os.Getpid() {
		do()
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		onLaterThread(do)
	}()
	<-done
}

// addressSpace returns the size of this process's address space, most of which the Go runtime has only reserved.
func addressSpace() (uint64, error) {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, err
	}
	var pages uint64
	if _, err := fmt.Sscan(string(text), &pages); err != nil {
		return 0, fmt.Errorf("/proc/self/statm: %w", err)
	}
	return pages * uint64(os.Getpagesize()), nil
}

// LimitMemory lets this process's address space grow by n bytes, or up to its existing limit if that is lower.
func (w Isolation) LimitMemory(n uint64) error {
	if w == (Isolation{}) {
		return nil // a test has skipped Confine, so the current size is unknown
	}
	var had unix.Rlimit
	if err := unix.Prlimit(0, unix.RLIMIT_AS, nil, &had); err != nil { // the filter allows prlimit, but not getrlimit
		return err
	}
	n = min(n+w.space, had.Max)
	return unix.Prlimit(0, unix.RLIMIT_AS, &unix.Rlimit{Cur: n, Max: n}, nil)
}

// signalsWanted is more than the number of threads that a child has when it calls Confine.
const signalsWanted = 32

// checkSignals verifies that the kernel would queue a signal for each thread. Go uses signals to apply a change to all
// threads, and spins forever if one is lost. The quota of signals is per user, so other processes may have used it up.
// Each timer counts towards the same quota, which gives a way to test it.
func checkSignals() error {
	const silent = 1 // SIGEV_NONE
	event := struct {
		value          uint64
		signal, notify int32
		_              [48]byte
	}{notify: silent}
	var timers [signalsWanted]int32
	var err error
	n := 0
	for ; n < len(timers); n++ {
		if _, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timers[n]))); errno != 0 {
			if errno == unix.EAGAIN {
				err = errors.New("this user's limit on pending signals has been reached: other processes have too many queued, or the limit is too low (ulimit -i)")
			}
			break // without timers, the quota cannot be tested
		}
	}
	for _, t := range timers[:n] {
		_, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(t), 0, 0)
	}
	return err
}
