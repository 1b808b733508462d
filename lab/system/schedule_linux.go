package system

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// OnOneCore calls f so that the processes which it starts, and theirs, share one core: always the same. f must start
// them from its own goroutine.
func OnOneCore(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return err
	}
	first := 0
	for !all.IsSet(first) {
		first++
	}
	one.Set(first)
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return err
	}
	defer func() { _ = unix.SchedSetaffinity(0, &all) }() // it had them a moment ago
	return f()
}

// Halt stops processes until resume is called.
func Halt(pids []int) (resume func()) {
	tell := func(s unix.Signal) {
		for _, pid := range pids {
			_ = unix.Kill(pid, s) // it may have ended
		}
	}
	tell(unix.SIGSTOP)
	return func() { tell(unix.SIGCONT) }
}
