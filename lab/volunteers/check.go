package volunteers

import (
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/script"
)

// How often a machine may think, and call a coordinator, in an hour. Each task is good for a few
// of both.
const (
	mostDecisions = 1000
	mostCalls     = 100
)

// maxViolations is how many are told of one machine.
const maxViolations = 3

// fail notes that something is not as it must be.
func (m *machine) fail(format string, args ...any) {
	m.tally.Violated++
	if len(m.tally.Violations) < maxViolations {
		m.tally.Violations = append(m.tally.Violations, fmt.Sprintf("%s, %s: ", m.life.name, m.now.Format("2 January 15:04:05"))+fmt.Sprintf(format, args...))
	}
}

// allowed is how many tasks the owner's rules let run at a time, found in another way than the
// plan finds it.
func (m *machine) allowed(t time.Time) int {
	is, c := m.script.At(t), &m.rules.When
	switch {
	case is.Power != script.On,
		m.rules.Paused && t.Before(m.rules.PausedUntil),
		is.Battery && is.Charge < c.Battery,
		c.Load > 0 && is.Load > c.Load,
		c.Heat > 0 && is.Heat >= c.Heat,
		slices.ContainsFunc(is.Programs, func(runs string) bool { return slices.Contains(c.Programs, runs) }),
		!m.clean(t):
		return 0
	}
	most := min(m.rules.Cores, m.life.cores)
	if used := m.script.UsedAt(t); c.HeedUser && !used.IsZero() && t.Sub(used) < c.Grace {
		most = min(most, c.CoresInUse)
	}
	return most
}

// checkRules is V2: after the client has thought, nothing runs that must not.
func (m *machine) checkRules(t time.Time) {
	running, allowed := 0, m.allowed(t)
	for _, w := range m.held {
		switch {
		case w.a.Stopping:
		case w.a.Stage == plan.StageRunning:
			running++
		case w.transfers() && m.barred():
			m.fail("V2: a transfer continues on a metered network")
		}
	}
	if running > allowed {
		m.fail("V2: %d tasks are running, but the limit is %d", running, allowed)
	}
}

// barred reports whether the owner wants nothing to be transferred now.
func (m *machine) barred() bool { return m.rules.When.Unmetered && m.is.Network == script.Metered }

// checkReasons wants one for the machine and for each task.
func (m *machine) checkReasons(d *plan.Decision) {
	if d.Reason.Code == "" || d.Reason.Text == "" {
		m.fail("the client gives no reason for its current state")
	}
	for i, r := range d.Attempts {
		if r.Code == "" || r.Text == "" {
			m.fail("the client gives no reason why task %d is %s", m.held[i].a.ID, m.held[i].a.Stage)
		}
	}
}

// account adds up for how long each task could have been computed, if those with earlier deadlines,
// or about the same, had gone first and no other.
func (m *machine) account(d time.Duration) {
	mishap := m.now.Before(m.downUntil) || m.now.Before(m.fullUntil) || m.now.Before(m.cutUntil) || m.rules.Paused && m.now.Before(m.rules.PausedUntil)
	if mishap {
		for _, w := range m.held {
			w.mishaps += d
		}
	}
	allowed := m.allowed(m.now)
	m.tally.Free += spanOf(d) * Span(allowed)
	if allowed == 0 || !m.awake() || m.now.Before(m.troubleUntil) || m.now.Before(m.fullUntil) {
		return
	}
	for _, w := range m.held {
		if w.a.Stage >= plan.StageFinished || w.missed || w.a.Stage <= plan.StageFetching && (!m.online() || m.barred()) {
			continue
		}
		before := 0
		for _, o := range m.held {
			if o.a.Stage == plan.StageRunning && o != w && !o.a.Deadline.After(w.a.Deadline.Add(time.Minute)) {
				before++
			}
		}
		if before < allowed {
			w.could += d
		}
	}
}

// miss is a task whose deadline passes.
func (m *machine) miss(w *work) {
	w.missed = true
	if w.then == plan.GiveBack && w.a.Stopping {
		return
	}
	m.tally.Missed++
	if lost := w.spent - w.done; w.mishaps < w.job.term/10 && w.could > w.need+w.need/20+lost+10*time.Minute {
		m.tally.Avoidable++
		m.fail("a task of the job %q missed its deadline: it needed %s, and %s was available", w.job.name, w.need.Round(time.Minute), w.could.Round(time.Minute))
	}
}
