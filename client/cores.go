package client

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// Part is an agent's part of a machine on which other agents work for other clusters.
type Part interface {
	// Ask returns what the agent may use, before each decision. The rules allow most cores on the machine now and full
	// cores at best, and the agent's own tasks are using runs.
	Ask(now time.Time, most, full, runs int) plan.Shared

	// Tell reports the outcome of a decision. The agent starts no task until it asks again.
	Tell(now time.Time, runs int, demand plan.Demand)

	// Changed signals that the agent should ask again.
	Changed() <-chan struct{}

	// Transferred records a day's network traffic for the agent in dir, and returns the total of all agents.
	Transferred(dir, day string, bytes uint64) uint64
}

// runs returns how many cores the running tasks use.
func (r *run) runs() (n int) {
	for _, h := range r.queue {
		if h.stage == plan.StageRunning {
			n += h.cores()
		}
	}
	return n
}

// Room is how many processors other programs leave to tasks. A task that finds none is paused. The lowest priority is
// not enough: kernels first share processors between sessions or services. Agents on one machine share the room.
// The zero value is ready to use.
type Room struct {
	mu    sync.Mutex
	read  func() (usage.Machine, error) // nil: priority has to do
	tasks []occupant                    // that have started, the earliest first: it is the last to make way
	at    time.Time
	last  usage.Machine               // as it was at that time
	fit   int                         // how many processors tasks have found since the reading before
	lacks map[*sandbox.Hold]time.Time // since when there is none for a task
}

type occupant struct {
	*sandbox.Hold
	cores int
}

const roomEvery = 250 * time.Millisecond // how often a running task looks whether there is a processor for it

const crowdedAfter = 3 * time.Second // how long a task must wait for a processor until its owner hears of it

func roomOf(cfg *Config) *Room {
	r := cmp.Or(cfg.Room, &Room{})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read = cfg.Processors
	return r
}

func (r *Room) enter(task *sandbox.Hold, cores int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks = append(r.tasks, occupant{task, cores})
}

func (r *Room) leave(task *sandbox.Hold) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks = slices.DeleteFunc(r.tasks, func(t occupant) bool { return t.Hold == task })
	delete(r.lacks, task)
}

// crowded reports whether a task has stood still for a while because others need all processors.
func (r *Room) crowded(task *sandbox.Hold, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	since, lacks := r.lacks[task]
	return lacks && now.Sub(since) >= crowdedAfter
}

// has reports whether there is a processor for a task. One that does not yield always has one.
func (r *Room) has(task *sandbox.Hold, yields bool, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.read == nil {
		return true
	}
	if task.Paused() || !yields {
		delete(r.lacks, task)
		return true
	}
	if age := now.Sub(r.at); age < 0 || age >= roomEvery*9/10 { // timers are not exact
		r.look(now, age)
	}
	needed := 0
	for _, t := range r.tasks {
		if t.Hold == task {
			needed += t.cores - t.cores/4 // a wide task need not make way for a little background load
			break
		}
		if !t.Paused() {
			needed += t.cores
		}
	}
	if needed <= r.fit {
		delete(r.lacks, task)
		return true
	}
	if _, known := r.lacks[task]; !known {
		if r.lacks == nil {
			r.lacks = map[*sandbox.Hold]time.Time{}
		}
		r.lacks[task] = now
	}
	return false
}

// look measures. A processor counts that other programs left for half of the time.
func (r *Room) look(now time.Time, age time.Duration) {
	next, err := r.read()
	if first := r.at.IsZero(); err != nil || first || age <= 0 {
		r.fit = math.MaxInt // until it is known
	} else {
		left := usage.Left(r.last, next)
		// Short tasks spend most of their time starting and ending, and must not make way for that. But no low priority
		// covers it, so where others are at work it may have been taken from them.
		if usage.Others(r.last, next) < age/2 {
			left += usage.Own(r.last, next)
		}
		r.fit = int((left + age/2) / age)
	}
	r.at, r.last = now, next
}
