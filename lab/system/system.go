// Package system is for benches and tests: what they need to know of the machine that they run
// on, and to ask of it. Where a system does not say, it knows nothing.
package system

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

// StealPercent is the part of the processors' time that the machine's own host
// gave to others between two readings, in percent.
func StealPercent(from, to usage.Machine) float64 {
	return part(to.Stolen, from.Stolen, from, to)
}

// BusyPercent is the part of the processors' time that programs had between two
// readings, in percent.
func BusyPercent(from, to usage.Machine) float64 {
	return part(to.Total-to.Idle-to.Stolen, from.Total-from.Idle-from.Stolen, from, to)
}

// PercentOf is a process's time as a part of all processors' time between two
// readings, in percent.
func PercentOf(d time.Duration, from, to usage.Machine) float64 {
	return part(uint64(d/usage.ClockTick), 0, from, to)
}

func part(after, before uint64, from, to usage.Machine) float64 {
	if to.Total <= from.Total || after < before {
		return 0
	}
	return 100 * float64(after-before) / float64(to.Total-from.Total)
}

// Stops is for how long processors stood still for a program that wanted them.
type Stops struct {
	Percent float64       // of the time of all processors
	Longest time.Duration // of one processor
}

// shortStop is what a processor may be away for unnoticed: interrupts are shorter.
const shortStop = time.Millisecond

// StopsWithin keeps every processor busy for d with nothing but reading the clock, and notes
// when one stood still. A guest whose host takes processors away without saying so, threads of
// the kernel, and other programs all show here, and in each latency that is measured after it.
func StopsWithin(d time.Duration) (all Stops) {
	each := make([]Stops, runtime.GOMAXPROCS(0))
	began := time.Now()
	var wg sync.WaitGroup
	for i := range each {
		wg.Go(func() { each[i] = stopsWithin(d, func() time.Duration { return time.Since(began) }) })
	}
	wg.Wait()
	for _, s := range each {
		all.Percent += s.Percent / float64(len(each))
		all.Longest = max(all.Longest, s.Longest)
	}
	return all
}

// stopsWithin reads a clock until d has passed.
func stopsWithin(d time.Duration, clock func() time.Duration) (s Stops) {
	var stopped time.Duration
	first := clock()
	last := first
	for last-first < d {
		now := clock()
		if gap := now - last; gap > shortStop {
			stopped += gap
			s.Longest = max(s.Longest, gap)
		}
		last = now
	}
	s.Percent = 100 * float64(stopped) / float64(last-first)
	return s
}

// Children are the processes that a process has started, and theirs.
func Children(pid int) (all []int, err error) {
	files, err := filepath.Glob("/proc/[0-9]*/stat") // the pattern is well formed
	parents := map[int]int{}
	for _, f := range files {
		b, _ := os.ReadFile(f)                                                          // it may have ended
		_, rest, _ := strings.Cut(string(b[max(0, bytes.LastIndexByte(b, ')')):]), ")") // behind the program's name
		if fields := strings.Fields(rest); len(fields) > 1 {
			child, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
			parents[child], _ = strconv.Atoi(fields[1])
		}
	}
	for child, parent := range parents {
		for parent != 0 && parent != pid {
			parent = parents[parent]
		}
		if parent == pid {
			all = append(all, child)
		}
	}
	return all, err
}

// Ran is how long some processes have run on a processor, all together, as the scheduler
// counts it: to the nanosecond, but for what runs at this moment.
func Ran(pids []int) (all time.Duration) {
	for _, pid := range pids {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is well formed
		for _, f := range threads {
			b, _ := os.ReadFile(f) // it may have ended
			first, _, _ := strings.Cut(string(b), " ")
			n, _ := strconv.ParseInt(first, 10, 64)
			all += time.Duration(n)
		}
	}
	return all
}

// ChildrenRan is how long the children of a process have run that it has waited for, to a usage.ClockTick.
func ChildrenRan(pid int) (all time.Duration) {
	const user, kernel = 13, 14                            // among the fields behind the program's name
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // it may have ended
	if fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:])); len(fields) > kernel {
		for _, field := range fields[user : kernel+1] {
			ticks, _ := strconv.ParseInt(field, 10, 64)
			all += time.Duration(ticks) * usage.ClockTick
		}
	}
	return all
}

// WriteProgram writes a program that this process can start at once. A child that started while
// the file was being written would hold it open for a moment, and a system refuses to run what
// is open for writing ("text file busy"): so none starts meanwhile.
func WriteProgram(path string, b []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, b, 0o755)
}
