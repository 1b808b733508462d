package volunteers

import (
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// job is what the coordinator hands out tasks of.
type job struct {
	name  string
	share int           // of the tasks, in percent
	need  time.Duration // of computing, on an ordinary processor, ±half
	term  time.Duration // until the deadline
	saves bool          // its tasks can be saved, and go on from there
	tells bool          // they say how much is done
}

var jobs = []job{
	{name: "short", share: 30, need: 20 * time.Minute, term: 6 * time.Hour, saves: true},
	{name: "usual", share: 35, need: 2 * time.Hour, term: 2 * day, saves: true, tells: true},
	{name: "long", share: 15, need: 10 * time.Hour, term: 7 * day, saves: true},
	{name: "very long", share: 5, need: 24 * time.Hour, term: 14 * day, saves: true, tells: true},
	{name: "due tomorrow", share: 5, need: 20 * time.Hour, term: 30 * time.Hour, saves: true},
	{name: "cannot be saved", share: 10, need: 90 * time.Minute, term: 3 * day},
}

// perSecond is the counted work that an ordinary processor does in a second.
const perSecond = 1_000_000_000

// work is a task that a machine holds, as it really is.
type work struct {
	a    plan.Attempt
	job  *job
	need time.Duration // of computing on this machine
	done time.Duration
	from time.Duration // where it began, or went on, when it last ran

	then     plan.Kind     // what becomes of it when it has stopped
	left     time.Duration // of a transfer, or of stopping
	cancelAt time.Time     // nobody waits for it from then on; zero: somebody does
	failed   bool          // it brought no result

	spent   time.Duration // that it was computed for, what was lost included
	could   time.Duration // that it could have been, before its deadline
	mishaps time.Duration // for which something happened to the machine that nobody could foresee
	missed  bool
}

// deal is a task that the coordinator hands out at now.
func (m *machine) deal(now time.Time) *work {
	n, i := m.dice.below(100), 0
	for ; n >= jobs[i].share; i++ {
		n -= jobs[i].share
	}
	j := &jobs[i]
	need := m.dice.about(j.need)
	m.last++
	w := &work{job: j, need: need * 100 / time.Duration(m.speed), a: plan.Attempt{
		ID: m.last, Project: "p", Program: task.Digest{byte(i + 1)}, Memory: 1 << 20, Deadline: now.Add(j.term), Term: j.term,
		Progress: plan.Progress{Limit: uint64(3*j.need/time.Second) * perSecond, Wall: min(6*j.need, j.term)},
	}}
	if m.dice.chance(2) {
		w.cancelAt = now.Add(m.dice.between(0, j.term))
	}
	return w
}

// transfers reports whether a download or an upload goes on.
func (w *work) transfers() bool {
	return w.a.Stage == plan.StageFetching || w.a.Stage == plan.StageUploading
}

// useless is when nobody waits for a result any more: the task was cancelled, or another machine
// that began at the deadline has computed it.
func (w *work) useless(now time.Time) bool {
	return !w.cancelAt.IsZero() && !now.Before(w.cancelAt) || now.After(w.a.Deadline.Add(w.job.need+w.job.need/2))
}

// progress is what the client knows of how far it is.
func (w *work) progress(speed int) {
	mark := func(d time.Duration) plan.Mark {
		k := plan.Mark{Work: uint64(d/time.Second) * uint64(speed) * (perSecond / 100)}
		if w.job.tells {
			k.Done = uint32(d / time.Millisecond * 1_000_000 / (w.need / time.Millisecond))
		}
		return k
	}
	p := &w.a.Progress
	p.Mark, p.From, p.Ran = mark(w.done), mark(w.from), 0
	if w.a.Stage == plan.StageRunning || w.a.Stage == plan.StageHeld {
		p.Ran = w.done - w.from
	}
}

// took is what it has taken until now, for the client to learn from.
func (w *work) took(speed int) plan.Pace {
	w.progress(speed)
	p := &w.a.Progress
	return plan.Pace{Program: w.a.Program, Took: p.Took(), Work: p.Work, Limit: p.Limit, Anew: !w.job.saves && w.done-w.from > 5*time.Minute}
}

// cluster is when the coordinators are down: the same times for all machines.
type cluster struct {
	down []span
}

type span struct{ from, to time.Time }

func newCluster(seed uint64, began time.Time, days int) cluster {
	d, c := dice(seed), cluster{}
	for at := d.rarely(began, 20*day); at.Before(began.Add(time.Duration(days) * day)); at = d.rarely(at, 20*day) {
		end := at.Add(d.between(0, time.Duration([]int{10, 60, 1000}[d.below(3)])*time.Minute))
		c.down = append(c.down, span{at, end})
		at = end
	}
	return c
}

// reply is an answer to a call for so many attempts, in a fleet of a million machines.
func (m *machine) reply(now time.Time, want int) (*protocol.ExchangeReply, []*work) {
	r := &protocol.ExchangeReply{AfterMillis: 100, NextMillis: uint32(500_000 + m.dice.below(500_000))}
	var dealt []*work
	if m.dice.chance(5) {
		r.Reason = task.ReasonNoJobs
		return r, nil
	}
	for range want {
		w := m.deal(now)
		dealt = append(dealt, w)
		r.Attempts = append(r.Attempts, protocol.Attempt{ID: w.a.ID})
	}
	return r, dealt
}
