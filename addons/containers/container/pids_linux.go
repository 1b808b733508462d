package container

import (
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"strconv"
	"sync"
)

// programPID returns the PID of the program, which must be the same on every host because some programs seed random
// numbers with it. In version 2 of images it depends on the task, so that these numbers differ between tasks.
func (c *Container) programPID() int {
	const lowest, choices = 1000, 20_000 // well below 32,768, the lowest pid_max in common use
	if c.image.IsVersion2() {
		return lowest + int(crc32.ChecksumIEEE(fmt.Append(nil, c.Seed, c.Args, c.Env))%choices)
	}
	return lowest
}

// choosePID gives a PID to the next process in this namespace. Some container runtimes forbid that, and the process
// then gets a lower PID.
func choosePID(pid int) {
	if f, err := os.OpenFile("/proc/sys/kernel/ns_last_pid", os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString(strconv.Itoa(pid - 1))
		_ = f.Close()
	}
}

// The threads of the supervisor and the launcher take their IDs from the same sequence as the program's children. To
// give those children repeatable PIDs, both start all their threads in advance.
const (
	supervisorThreads = 16 // more than it has goroutines that can be in a system call
	launcherThreads   = 6
	launcherPIDs      = 50 // skipped after the program's PID, since the number of threads varies
)

// reserveThreads leaves the Go runtime with n idle threads, which it uses before it starts any more.
func reserveThreads(n int) {
	runtime.GOMAXPROCS(1)
	var locked, done sync.WaitGroup
	locked.Add(n)
	for range n {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	done.Wait()
}
