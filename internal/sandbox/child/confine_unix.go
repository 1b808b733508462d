//go:build unix

package child

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Pause stops or resumes a child and all its descendants. The child must not have been waited for.
func Pause(p *os.Process, stop bool) error {
	if stop {
		return unix.Kill(-p.Pid, unix.SIGSTOP)
	}
	return unix.Kill(-p.Pid, unix.SIGCONT)
}

// Kill kills a child and all its descendants, if they are still alive. The child must not have been waited for.
func Kill(p *os.Process) {
	_ = p.Kill()
	_ = unix.Kill(-p.Pid, unix.SIGKILL)
}

// limitResources lowers this process's limits to what a sandbox needs.
func limitResources() error {
	return Limits{
		{unix.RLIMIT_CORE, 0},    // a core dump would put the program's memory on the volunteer's disk
		{unix.RLIMIT_FSIZE, 0},   // no file can be written
		{unix.RLIMIT_NOFILE, 16}, // enough for the pipes and the Go runtime's poller
	}.Set()
}

// Limits is a list of resource limits, each a pair of an RLIMIT constant and a value.
type Limits [][2]uint64

// Set applies the limits to this process in order, as both soft and hard limits.
func (limits Limits) Set() error {
	for _, l := range limits {
		resource, value := int(l[0]), l[1]
		if err := unix.Setrlimit(resource, &unix.Rlimit{Cur: value, Max: value}); err != nil {
			return fmt.Errorf("resource limit %d: %w", resource, err)
		}
	}
	return nil
}

// CloseInherited closes all inherited files except the three standard streams. Go closes its own files on exec, but not
// those that the parent itself inherited.
func CloseInherited() error {
	dir, err := os.Open(ownFiles)
	if err != nil {
		return fmt.Errorf("listing open files: %w", err)
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0) // ReadDir would stat the entries, which fails on macOS for Go's own kqueue
	if err != nil {
		return fmt.Errorf("listing open files: %w", err)
	}
	for _, name := range names {
		fd, err := strconv.Atoi(name)
		if err != nil || fd < 3 {
			continue
		}
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err != nil || flags&unix.FD_CLOEXEC != 0 { // already closed, or opened by this process
			continue
		}
		if err := unix.Close(fd); err != nil {
			return fmt.Errorf("closing file %d: %w", fd, err)
		}
	}
	return nil
}

// CPUTime returns the CPU time that this process has used.
func CPUTime() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Reserve returns n zero bytes whose pages are allocated on first use. They are outside Go's heap, where each GiB would
// cost 300 pages of bookkeeping and a garbage collection before the program starts.
func Reserve(n uint64) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	return unix.Mmap(-1, 0, int(n), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
}

// Commit does nothing, because reserved bytes are usable at once.
func Commit([]byte) error { return nil }

// SetUp does nothing, because only Windows needs preparation.
func (Mode) SetUp(string) error { return nil }

// PeakMemory returns the peak resident memory of a child that has exited, in bytes. On Linux this is at least the
// parent's memory when it started the child.
func PeakMemory(s *os.ProcessState) uint64 {
	usage, ok := s.SysUsage().(*syscall.Rusage)
	if !ok {
		return 0
	}
	if runtime.GOOS == "darwin" || runtime.GOOS == "ios" {
		return uint64(usage.Maxrss)
	}
	return uint64(usage.Maxrss) << 10
}
