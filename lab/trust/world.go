package trust

import (
	"context"
	"fmt"

	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/task"
)

// moment is a time since the beginning, in milliseconds.
type moment = task.Millis

const (
	// meanResult is how long a result takes a host of mean speed. It is the unit of
	// all that is counted in results per host.
	meanResult moment = 100_000

	// leadEvery is how often the leader looks at the state: a real one does after
	// every entry, and has many in this time.
	leadEvery = meanResult / 100

	// enrolling is how long it takes on average until a new identity asks for work: two
	// requests, in the time of which others come first. So a host with many names is not
	// always the one that is sent what it has just returned.
	enrolling = meanResult / 100

	// A host that got nothing asks again after some time, and later each time.
	firstPause, longestPause = meanResult / 10, 5 * meanResult

	// patience is how long nobody may have anything to do before the harness gives the
	// job up, beyond the deadline of an attempt.
	patience = 50 * meanResult

	// A job that takes more than this does not end: executions and contacts for each
	// task, and contacts beside for each host.
	maxExecutions, maxContacts, maxIdle = 50, 500, 5000
)

// World is a scenario at work.
type World struct {
	scenario *Scenario
	random   random
	now      moment
	queue    virtual.Queue
	machines []machine
	groups   []group
	people   []identity // by task.HostID
	server   coordinator
	tally    tally
	last     moment // when a machine last had something to do
}

// coordinator is who hands out tasks and judges results: the real parts of ours
// (cluster), or a model of somebody else's.
type coordinator interface {
	// enrol makes the machine known under a new name and sets its host.
	enrol(m *machine) error
	// exchange is one contact: back is what the machine returns, or nil, and
	// wants says whether it takes another task. One that it is given goes to m.given.
	exchange(m *machine, back *answer, wants bool) (given bool, err error)
	// lead does what is to be done beside contacts.
	lead(ctx context.Context) error
	// done reports whether the job has ended.
	done() bool
	// barred reports whether a host is given nothing any more.
	barred(host task.HostID) bool
	// careless reports whether the results of a host are checked as rarely as
	// those of any.
	careless(host task.HostID) bool
	// aimedAt reports whether a group with an aim lies about a task.
	aimedAt(aim Aim, i uint64) bool
	// judge fills in what only the coordinator knows.
	judge(r *Result)
}

// assignment is a task that a machine works on.
type assignment struct {
	id     task.AttemptID
	task   uint64
	checks bool // somebody else's result is there already
}

// answer is what a machine returns.
type answer struct {
	assignment
	value  uint64 // 0: the right one
	gaveUp bool   // it brings no result
}

// New makes a world; nothing happens yet.
func New(s *Scenario) (*World, error) {
	w := &World{scenario: s, random: random{virtual.Mix(s.Seed) ^ 0x5eed}, tally: newTally(s.Tasks)}
	var err error
	if s.Check.Kind == Boinc {
		w.server = newBoinc(w)
	} else if w.server, err = newCluster(w); err != nil {
		return nil, err
	}
	w.settle()
	return w, nil
}

// Run lets the world go until the job is done, or will never be. progress is told
// how many tasks are released.
func (w *World) Run(ctx context.Context, progress func(done, all uint64)) (*Result, error) {
	next := moment(0)
	contacts := maxContacts*w.scenario.Tasks + maxIdle*w.scenario.Hosts
	for ; !w.server.done() && w.now-w.last < patience+w.deadline() && w.tally.executions < maxExecutions*uint64(w.scenario.Tasks); contacts-- {
		if len(w.queue) == 0 || contacts == 0 {
			break
		}
		at, k := w.queue.Pop()
		w.now = at
		if err := w.contact(k); err != nil {
			return nil, err
		}
		if at < next {
			continue
		}
		next = at + leadEvery
		if err := w.server.lead(ctx); err != nil {
			return nil, err
		}
		w.arrive()
		progress(w.tally.released+w.tally.failed, uint64(w.scenario.Tasks))
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return w.result(), nil
}

// deadline is that of every attempt: far above what the slowest host takes.
func (w *World) deadline() moment {
	return 20*meanResult + 2*moment(w.scenario.AuditDelay*float64(meanResult))
}

// contact has a machine finish what it does, and begin something else.
func (w *World) contact(k int) error {
	m := &w.machines[k]
	back := w.finish(m)
	if w.leaves(m) {
		if back != nil {
			if _, err := w.server.exchange(m, back, false); err != nil {
				return err
			}
		}
		if m.restless && m.host != 0 && w.scenario.Honest.ForGood {
			return nil
		}
		w.renew(m)
		if err := w.server.enrol(m); err != nil {
			return fmt.Errorf("machine %d: %w", k, err)
		}
		w.queue.Push(w.now+1+moment(w.random.below(uint64(2*enrolling))), k)
		return nil
	}
	if m.takeHeld(w.now) {
		if back != nil {
			if _, err := w.server.exchange(m, back, false); err != nil {
				return err
			}
		}
		w.begin(k, m)
		return nil
	}
	given, err := w.server.exchange(m, back, true)
	for given && err == nil && w.holds(m) {
		given, err = w.server.exchange(m, nil, true)
	}
	if err != nil {
		return err
	}
	if given {
		w.begin(k, m)
		return nil
	}
	w.idle(k, m)
	return nil
}

// begin has a machine work on what it was given.
func (w *World) begin(k int, m *machine) {
	m.busy, m.pause, w.last = true, 0, w.now
	takes := moment(float64(m.takes) * (0.75 + w.random.unit()/2))
	m.value = w.compute(m)
	if w.givesUp(m) {
		takes = firstPause
	} else if m.value != 0 && w.groups[m.group].Instant {
		takes = enrolling
	}
	w.queue.Push(w.now+max(1, takes), k)
}

// idle has a machine that was given nothing ask again later.
func (w *World) idle(k int, m *machine) {
	m.pause = min(max(firstPause, 2*m.pause), longestPause)
	at := w.now + m.pause/2 + moment(w.random.below(uint64(m.pause)))
	if len(m.held) > 0 {
		at = min(at, max(w.now+1, m.held[0].due))
	}
	w.queue.Push(at, k)
}
