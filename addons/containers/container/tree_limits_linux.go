package container

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// maxSockets bounds the kernel's memory for sockets, which counts towards no other limit. Each socket can hold 200 KiB.
const maxSockets = 256

// maxProcesses bounds the kernel's memory for open files and mappings, which threads share but processes do not. It
// allows 64 workers that each run a command. Each further core adds room for another.
const maxProcesses = 150

// exactEvery is the number of polls per call of exactMemory, which takes 10 ms for each GiB.
const exactEvery = 2

// checkLimits returns an error if the processes together have too many threads or sockets, or too much memory.
func (t *tree) checkLimits(members []member) error {
	memory, mostThreads, mostProcesses := t.Limits.Memory, child.ThreadLimit(t.Meter, t.cores()), maxProcesses+2*(t.cores()-1)
	threads, held := 0, t.scratchMemory()
	for _, m := range members {
		threads += m.Threads
		held += t.amounts(m, "status", "RssAnon:", "VmSwap:", "VmPTE:")
	}
	var sockets int
	_, _ = fmt.Fscanf(bufio.NewReader(io.NewSectionReader(t.sockets, 0, 64)), "sockets: used %d", &sockets)
	t.polls++
	switch {
	case threads > mostThreads:
		return fmt.Errorf("%w: the task had %d processes and threads, but the limit is %d; start fewer", child.ErrOutgrown, threads, mostThreads)
	case len(members) > mostProcesses:
		return fmt.Errorf("%w: the task had %d processes, but the limit is %d; start fewer, since they share the task's cores anyway", child.ErrOutgrown, len(members), mostProcesses)
	case sockets > maxSockets:
		return fmt.Errorf("%w: the task had %d sockets, but the limit is %d", child.ErrOutgrown, sockets, maxSockets)
	case held > memory+stackLimit && t.polls%exactEvery != 0:
		return nil
	case held > memory+stackLimit:
		held = t.exactMemory(members)
	}
	t.seen = max(t.seen, held)
	if held > memory+stackLimit {
		return fmt.Errorf("%w: the task used %d MiB of memory for its processes and the files in /tmp, but the limit is %d MiB; raise limits.memory", child.ErrOutgrown, held>>20, memory>>20)
	}
	return nil
}

// exactMemory returns the memory of all processes, counting shared pages only once.
func (t *tree) exactMemory(members []member) uint64 {
	const sameMemory = 1 // KCMP_VM
	held := t.scratchMemory()
	for _, m := range members {
		if differs, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(m.pid), uintptr(m.Parent), sameMemory, 0, 0, 0); errno == 0 && differs == 0 && m.State != 'Z' {
			continue // after vfork
		}
		share := t.amounts(m, "smaps_rollup", "Pss_Anon:", "SwapPss:")
		if share == 0 { // the process cannot be inspected
			share = t.amounts(m, "status", "RssAnon:", "VmSwap:")
		}
		held += share + t.amounts(m, "status", "VmPTE:")
	}
	return held
}

// scratchMemory returns the memory that /tmp uses, in bytes.
func (t *tree) scratchMemory() uint64 {
	const perFile = 1 << 10
	var s unix.Statfs_t
	if unix.Fstatfs(int(t.scratch.Fd()), &s) != nil {
		return 0
	}
	return (s.Blocks-s.Bfree)*uint64(s.Bsize) + (s.Files-s.Ffree)*perFile
}

// amounts returns the sum of the named lines in one of a process's /proc files, in bytes.
func (t *tree) amounts(m member, file string, names ...string) (sum uint64) {
	thread := m.pid
	if m.State == 'Z' { // the main thread has exited, and no longer reports the process's memory
		for _, thread = range t.pids(fmt.Sprint(m.pid, "/task")) {
			if thread != m.pid {
				break
			}
		}
	}
	text, _ := t.processes.ReadFile(fmt.Sprintf("%d/task/%d/%s", m.pid, thread, file))
	for _, name := range names {
		_, rest, _ := strings.Cut(string(text), "\n"+name)
		var kibibytes uint64
		_, _ = fmt.Sscan(rest, &kibibytes)
		sum += kibibytes << 10
	}
	return sum
}
