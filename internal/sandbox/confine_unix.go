//go:build unix

package sandbox

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// haltGroup stops a child that was not waited for, and all that it started, or lets them go on.
func haltGroup(p *os.Process, stop bool) error {
	if stop {
		return unix.Kill(-p.Pid, unix.SIGSTOP)
	}
	return unix.Kill(-p.Pid, unix.SIGCONT)
}

// limitResources lowers this process's limits to what a sandbox needs.
func limitResources() error {
	return setLimits(
		limit{unix.RLIMIT_CORE, 0},    // a core file would be the program's memory, on the volunteer's disk
		limit{unix.RLIMIT_FSIZE, 0},   // not one byte to any file
		limit{unix.RLIMIT_NOFILE, 16}, // its pipes, and what the Go runtime polls with
	)
}

type limit struct {
	what  int
	value uint64
}

func setLimits(limits ...limit) error {
	for _, l := range limits {
		if err := unix.Setrlimit(l.what, &unix.Rlimit{Cur: l.value, Max: l.value}); err != nil {
			return fmt.Errorf("resource limit %d: %w", l.what, err)
		}
	}
	return nil
}

// dropFiles closes inherited files but the pipes. Go closes its own when another program begins, but not those that its
// parent's parents left open.
func dropFiles() error {
	entries, err := os.ReadDir(ownFiles)
	if err != nil {
		return fmt.Errorf("open files: %w", err)
	}
	for _, e := range entries {
		fd, err := strconv.Atoi(e.Name())
		if err != nil || fd < 3 {
			continue
		}
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err != nil || flags&unix.FD_CLOEXEC != 0 { // gone already, as that of the folder itself, or its own
			continue
		}
		if err := unix.Close(fd); err != nil {
			return fmt.Errorf("closing file %d: %w", fd, err)
		}
	}
	return nil
}

// cpuTime is the processor time that this process has taken.
func cpuTime() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// reserve returns n zeros, whose pages come as they are touched. They are not on Go's heap: a GiB there costs 300 pages
// of bookkeeping and a collection before the program begins.
func reserve(n uint64) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	return unix.Mmap(-1, 0, int(n), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
}

// resident is the most memory that a child held, in bytes; on Linux that of its parent at the start, if larger.
func resident(s *os.ProcessState) uint64 {
	usage, ok := s.SysUsage().(*syscall.Rusage)
	if !ok {
		return 0
	}
	if runtime.GOOS == "darwin" || runtime.GOOS == "ios" {
		return uint64(usage.Maxrss)
	}
	return uint64(usage.Maxrss) << 10
}
