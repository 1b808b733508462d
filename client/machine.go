package client

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// clocks notices sleep and changes of the wall clock, which the monotonic clock does not show on most systems.
type clocks struct {
	wall   time.Time     // without a monotonic reading
	steady time.Duration // by the clock that deadlines go by
	slept  time.Duration
}

const tolerance = 10 * time.Second // by how much clocks may differ: less is no sleep, and nobody has set the clock

// look says how long the machine slept, and by how much its clock was set. Small differences add up.
func (c *clocks) look(wall time.Time, steady, slept time.Duration) (nap, set time.Duration) {
	if !c.wall.IsZero() {
		nap = slept - c.slept
		set = wall.Sub(c.wall) - (steady - c.steady) - nap
		if nap < tolerance && set.Abs() < tolerance {
			return 0, 0
		}
	}
	*c = clocks{wall, steady, slept}
	return max(nap, 0), set
}

func (r *run) checkClocks(now time.Time) error {
	nap, set := r.clocks.look(now.Round(0), now.Sub(r.began), r.cfg.Slept())
	if nap == 0 && set == 0 {
		return nil
	}
	r.cfg.Logger.Debug("clocks", "slept", nap, "set", set)
	redated := map[task.AttemptID]time.Time{}
	for _, h := range r.queue {
		left := h.deadline.Sub(now) - nap
		if h.restored {
			left -= set // it is known by the wall clock alone
		}
		h.deadline = now.Add(left)
		if !h.restored {
			redated[h.attempt.ID] = h.deadline
		}
	}
	if nap > 0 {
		r.remote.Woke()
		for _, t := range []*time.Time{&r.contact.NotBefore, &r.contact.NotAfter, &r.contact.RestUntil} {
			if !t.IsZero() {
				*t = now.Add(t.Sub(now) - nap)
			}
		}
	}
	if set.Abs() < tolerance {
		return nil
	}
	return r.journal.Redate(redated)
}

// sleeping is from the announcement that the machine goes to sleep until it wakes.
type sleeping struct {
	since time.Time
	done  chan struct{} // closed when every task is paused; nil: they are
}

const longestSleep = time.Minute // when an announcement of sleep is void: the machine stayed awake, and nobody said so

// Sleep pauses every task, because the machine is about to sleep. It returns when they are, or when ctx ends.
func (a *Agent) Sleep(ctx context.Context) {
	done := make(chan struct{})
	a.setSleeping(sleeping{time.Now(), done})
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Wake says that the machine woke up.
func (a *Agent) Wake() {
	a.remote.Woke() // checkClocks sees no sleep on Windows, whose monotonic clock keeps running
	a.setSleeping(sleeping{})
}

func (a *Agent) setSleeping(d sleeping) {
	a.mu.Lock()
	a.sleeping = d
	a.mu.Unlock()
	a.nudge()
}

func (a *Agent) asleep(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.sleeping.since.IsZero() && now.Sub(a.sleeping.since) < longestSleep
}

func (a *Agent) allPaused() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sleeping.done != nil {
		close(a.sleeping.done)
		a.sleeping.done = nil
	}
}

// learned is how much of the time this machine may compute, and how long tasks take. It survives restarts.
type learned struct {
	habits   plan.Habits
	paces    plan.Paces
	declined plan.Declined
	shares   plan.Shares

	at   time.Time // of the latest note, by the wall clock: it goes on while the machine sleeps
	free bool      // tasks might run since then
	kept time.Time // when it was last put into the journal
}

const (
	learnEvery = 5 * time.Minute  // a note; after twice as long without one the machine was asleep, or off
	keepEvery  = 15 * time.Minute // into the journal
)

func (l *learned) restore(k journal.Learned, shares []plan.Share) {
	l.shares = plan.RestoreShares(shares)
	l.habits, l.paces = k.Habits, plan.Restore(k.Paces)
	if k.At > 0 {
		l.at = time.UnixMilli(int64(k.At)) // it has not run since
	}
}

func (l *learned) note(now time.Time, free bool) {
	now = now.Round(0)
	span := now.Sub(l.at)
	if free == l.free && span >= 0 && span < time.Minute {
		return
	}
	l.until(now)
	l.free = free
}

func (l *learned) until(now time.Time) {
	span := now.Sub(l.at)
	if !l.at.IsZero() {
		l.habits.Note(span, l.free && span <= 2*learnEvery)
	}
	l.at = now
}

const surelySaved = 5 * time.Minute // after how long a running task has been saved, if it can be

// pace is what a task took until it ended after so much work, if it is known how far it was when it went on.
func (h *held) pace(p plan.Progress, work uint64, saved bool) (took plan.Pace, known bool) {
	t := &h.attempt.Task
	p.Work = work
	return plan.Pace{
		Program: h.paceKey(), Job: t.Job, Took: p.Took(), Work: work, Limit: t.Limits.Work, Anew: !saved && p.Ran > surelySaved,
	}, p.Ran > 0
}

func (r *run) learn(now time.Time, free bool) {
	l := &r.learned
	l.note(now, free)
	if l.kept.IsZero() {
		l.kept = now // it was read a moment ago
	}
	if now.Sub(l.kept) >= keepEvery {
		r.keepLearned()
	}
}

func (r *run) keepLearned() {
	l := &r.learned
	l.kept = time.Now()
	l.until(l.kept.Round(0))
	err := r.journal.SetLearned(journal.Learned{At: task.Millis(l.at.UnixMilli()), Habits: l.habits, Paces: l.paces.All()}, l.shares.All())
	if err != nil {
		r.cfg.Logger.Warn("cannot save this machine's statistics", "error", err)
	}
}

type traffic struct {
	journal.Traffic
	seen     uint64 // of what went over it in this run
	recorded journal.Traffic
}

func (t *traffic) note(now time.Time, moved uint64) {
	if day := now.Format(time.DateOnly); day != t.Day {
		t.Traffic = journal.Traffic{Day: day}
	}
	t.Bytes += moved - t.seen
	t.seen = moved
}

const unrecorded = 1 << 20 // how many bytes a program that is killed may forget

func (t *traffic) due() bool {
	return t.Day != t.recorded.Day && t.Bytes > 0 || t.Day == t.recorded.Day && t.Bytes-t.recorded.Bytes >= unrecorded
}

// moved is how many bytes went over the network today. They are recorded where the rules depend on it.
func (r *run) moved(now time.Time, limited bool) (uint64, error) {
	t := &r.traffic
	t.note(now, r.remote.Moved())
	if !limited || !t.due() {
		return t.Bytes, nil
	}
	t.recorded = t.Traffic
	return t.Bytes, r.journal.SetTraffic(t.Traffic)
}

// trouble is what makes tasks fail on this machine. It then pauses for a while, longer each time.
type trouble struct {
	failures int // tasks in a row that brought no result
	refused  int // results in a row that were refused
	times    int // in trouble, in a row
	text     string
	until    time.Time
}

// How many failures in a row are no accident, and how long to pause.
const (
	tooMany      = 4
	firstPause   = time.Minute
	longestPause = time.Hour
)

func (t *trouble) failed() bool     { t.failures++; return t.failures >= tooMany }
func (t *trouble) wasRefused() bool { t.refused++; return t.refused >= tooMany }

// computed ends a row of failures. accepted ends one of refusals, and the trouble.
func (t *trouble) computed() { t.failures = 0 }
func (t *trouble) accepted() { t.refused, t.times = 0, 0 }

func (r *run) inTrouble(err error) {
	if r.cfg.Batch != nil && fsutil.IsNoSpace(err) {
		r.batch.diskFull = err
		return
	}
	t := &r.trouble
	now := time.Now()
	if now.Before(t.until) {
		return // another part of the same
	}
	pause := min(firstPause<<min(t.times, 10), longestPause)
	pause += time.Duration(r.cfg.Random.Int64N(int64(pause / 2))) // the same may have happened to many machines
	t.until = now.Add(pause)
	t.times++
	t.failures, t.refused = 0, 0
	t.text = capital(err.Error()) + "."
	r.tell(EventTrouble, nil, t.text)
}

func (r *run) machine(now time.Time, rules *plan.Rules) plan.Machine {
	m := r.cfg.Sense()
	m.Asleep = m.Asleep || r.asleep(now)
	m.Senses = r.cfg.Feel(now, &rules.When)
	if r.trouble.until.After(now) {
		m.Trouble, m.TroubleUntil = r.trouble.text, r.trouble.until
	}
	return m
}

func capital(s string) string {
	if s != "" && s[0] >= 'a' && s[0] <= 'z' {
		return string(s[0]-'a'+'A') + s[1:]
	}
	return s
}
