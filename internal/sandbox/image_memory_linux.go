package sandbox

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sys/unix"
)

// maxSockets bounds the kernel's memory for them, which is nobody's: each may hold 200 KiB.
const maxSockets = 256

// exactEvery is in how many looks the memory that processes share is worked out once: that takes 10 ms for each GiB.
const exactEvery = 2

// excess is an error when the processes together have too much of something.
func (f *family) excess(members []member, memory uint64) error {
	threads, held := 0, f.scratch()
	for _, m := range members {
		threads += m.threads
		held += f.amounts(m, "status", "RssAnon:", "VmSwap:", "VmPTE:")
	}
	var sockets int
	_, _ = fmt.Fscanf(bufio.NewReader(io.NewSectionReader(f.root.sockets, 0, 64)), "sockets: used %d", &sockets)
	switch f.looks++; {
	case threads > maxThreads:
		return fmt.Errorf("%w: %d processes and threads, allowed are %d; start fewer", ErrOutgrown, threads, maxThreads)
	case sockets > maxSockets:
		return fmt.Errorf("%w: %d sockets, allowed are %d", ErrOutgrown, sockets, maxSockets)
	case held > memory+stackLimit && f.looks%exactEvery != 0:
		return nil
	case held > memory+stackLimit:
		held = f.exactly(members)
	}
	if f.seen = max(f.seen, held); held > memory+stackLimit {
		return fmt.Errorf("%w: %d MiB of memory for its processes and the files in /tmp, allowed are %d; raise limits.memory", ErrOutgrown, held>>20, memory>>20)
	}
	return nil
}

// exactly is the memory of all, where what a process shares with its parent counts once.
func (f *family) exactly(members []member) uint64 {
	const sameMemory = 1 // KCMP_VM
	held := f.scratch()
	for _, m := range members {
		if differs, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(m.pid), uintptr(m.parent), sameMemory, 0, 0, 0); errno == 0 && differs == 0 && m.state != 'Z' {
			continue // after vfork
		}
		share := f.amounts(m, "smaps_rollup", "Pss_Anon:", "SwapPss:")
		if share == 0 { // it may not be looked into
			share = f.amounts(m, "status", "RssAnon:", "VmSwap:")
		}
		held += share + f.amounts(m, "status", "VmPTE:")
	}
	return held
}

// scratch is the memory that /tmp takes, in bytes.
func (f *family) scratch() uint64 {
	const perFile = 1 << 10
	var s unix.Statfs_t
	if unix.Fstatfs(int(f.root.scratch.Fd()), &s) != nil {
		return 0
	}
	return (s.Blocks-s.Bfree)*uint64(s.Bsize) + (s.Files-s.Ffree)*perFile
}

// amounts adds up some lines of one of a process's files, in bytes.
func (f *family) amounts(m member, file string, names ...string) (sum uint64) {
	thread := m.pid
	if m.state == 'Z' { // its first thread has ended, and says nothing of the others' memory
		for _, thread = range f.numbers(fmt.Sprint(m.pid, "/task")) {
			if thread != m.pid {
				break
			}
		}
	}
	text, _ := f.root.processes.ReadFile(fmt.Sprintf("%d/task/%d/%s", m.pid, thread, file))
	for _, name := range names {
		_, rest, _ := strings.Cut(string(text), "\n"+name)
		var kibibytes uint64
		_, _ = fmt.Sscan(rest, &kibibytes)
		sum += kibibytes << 10
	}
	return sum
}
