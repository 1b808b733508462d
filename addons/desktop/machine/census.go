package machine

import (
	"errors"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

// process is an entry in the process list of Windows or macOS.
type process struct {
	id, parent int
	name       string
	low        bool    // it has a low priority, so it yields to other programs
	cpus       float64 // how many CPUs it has used recently
}

// census measures the load of other programs from the process list. Unlike Linux, Windows and macOS keep no separate
// total for low priorities. Adding up the other processes, instead of subtracting tasks from the machine's total, means
// that a task can never be mistaken for another program. The price is that very short-lived programs go unnoticed.
//
// A census is safe for concurrent use.
type census struct {
	list  func() []process // returns nil on failure
	every time.Duration    // how long a list is reused, because getting one takes milliseconds
	self  int              // the client's process ID
	cpus  int

	mu          sync.Mutex
	listed      []process
	listedAt    time.Time
	total, idle time.Duration // CPU time, added up until countedAt
	countedAt   time.Time
}

// processes returns a recent process list, which the caller must not modify.
func (c *census) processes(now time.Time) []process {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.listedAt).Abs() >= c.every {
		c.listed, c.listedAt = c.list(), now
	}
	return c.listed
}

// competes reports whether tasks should yield to a process. A task has the normal priority while it starts.
func (c *census) competes(p process) bool { return !p.low && p.id != c.self && p.parent != c.self }

// load returns the fraction of all CPUs that other programs use.
func (c *census) load(now time.Time) (fraction float64, known bool) {
	all, used := c.processes(now), 0.0
	for _, p := range all {
		if c.competes(p) {
			used += p.cpus
		}
	}
	return min(used/float64(c.cpus), 1), len(all) > 0
}

func (c *census) percent(now time.Time) (percent int, known bool) {
	load, known := c.load(now)
	return int(100 * load), known
}

// times returns counters like those of Linux, in which all time that other programs did not use is idle.
func (c *census) times(now time.Time) (usage.Machine, error) {
	load, known := c.load(now)
	if !known {
		return usage.Machine{}, errors.New("cannot list the processes")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.countedAt.IsZero() {
		passed := max(now.Sub(c.countedAt), 0) * time.Duration(c.cpus)
		c.total += passed
		c.idle += time.Duration(float64(passed) * (1 - load))
	}
	c.countedAt = now
	return usage.Machine{Total: uint64(c.total / usage.ClockTick), Idle: uint64(c.idle / usage.ClockTick)}, nil
}

// busiest returns the names of the other programs that use the most CPU time.
func (c *census) busiest(now time.Time) []string {
	percent := map[string]int{}
	for _, p := range c.processes(now) {
		if c.competes(p) {
			percent[p.name] += int(100 * p.cpus)
		}
	}
	return topThree(percent)
}
