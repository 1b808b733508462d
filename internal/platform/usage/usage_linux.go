package usage

import (
	"fmt"
	"os"
	"syscall"
)

// Of reads what a process uses. It fails where the process has ended, and on systems that do not say.
func Of(pid int) (Usage, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return Usage{}, err
	}
	return parseUsage(string(b), os.Getpagesize())
}

// Now reads how this machine has spent its time. It fails on systems that do not say.
func Now() (Machine, error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return Machine{}, fmt.Errorf("%w: %w", errNotThere, err)
	}
	m, err := ParseMachine(string(b))
	own, _ := os.ReadFile("/proc/self/stat") // without it all counts as others'
	m.Own = ParseOwn(string(own))
	return m, err
}

// Descriptors returns how many file descriptors this process has open, and its limit. It fails on systems that do not
// say, and when no descriptor is left to ask with.
func Descriptors() (open int, limit uint64, err error) {
	var rlimit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &rlimit); err != nil {
		return 0, 0, err
	}
	entries, err := os.ReadDir("/proc/self/fd")
	return len(entries), rlimit.Cur, err
}
