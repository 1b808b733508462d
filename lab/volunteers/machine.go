package volunteers

import (
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/script"
	"github.com/sheafgrid/sheaf/task"
)

// machine is one volunteer's machine, with what its client holds and knows.
type machine struct {
	life    *life
	dice    dice
	script  *script.Script
	cluster cluster
	speed   int // of its processors, in percent of ordinary ones
	rules   plan.Rules
	tally   *Tally

	now      time.Time
	is       script.State
	changes  time.Time     // when the script says something else
	feltAt   time.Time     // when the client notices what changed
	set      time.Duration // that its clock was set by
	held     []*work
	last     task.AttemptID
	contact  plan.Contact
	want     int
	calling  time.Duration // that is left of a call
	silent   time.Time     // since when a call has got no answer; zero: it is not
	refusals int
	paces    plan.Paces
	habits   plan.Habits
	declined plan.Declined
	free     bool      // tasks might run, as the plan said last
	wake     time.Time // when the plan wants to be asked again

	downUntil    time.Time // it crashed, and is not back yet
	troubleUntil time.Time
	troubles     int

	crash, cut, full, clock, pause time.Time // when the next of these happens
	cutUntil, fullUntil            time.Time

	shownTo []plan.Attempt // of the queue that the plan saw last, to be used again

	hour      int // since it began, of the counts below
	decisions int
	calls     int
}

// step lets time pass until something happens, and has the client react.
func (m *machine) step(end time.Time) {
	next := m.next(end)
	m.pass(next.Sub(m.now))
	m.now = next
	m.happen()
	if m.awake() && !m.now.Before(m.feltAt) {
		m.think()
	}
}

// awake reports whether the machine, and the client on it, are there.
func (m *machine) awake() bool { return m.is.Power == script.On && !m.now.Before(m.downUntil) }

func (m *machine) online() bool {
	return m.awake() && m.is.Network != script.Offline && !m.now.Before(m.cutUntil)
}

// reachable reports whether a coordinator would answer, and when that changes.
func (m *machine) reachable() (ok bool, until time.Time) {
	for _, s := range m.cluster.down {
		if m.now.Before(s.from) {
			return true, s.from
		}
		if m.now.Before(s.to) {
			return false, s.to
		}
	}
	return true, time.Time{}
}

// next is when something happens.
func (m *machine) next(end time.Time) time.Time {
	next := end
	at := func(t time.Time) {
		if t.After(m.now) && t.Before(next) {
			next = t
		}
	}
	for _, t := range []time.Time{m.changes, m.feltAt, m.downUntil, m.crash, m.cut, m.cutUntil, m.full, m.fullUntil, m.clock, m.pause} {
		at(t)
	}
	if !m.awake() {
		return next
	}
	at(m.wake)
	up, until := m.reachable()
	at(until)
	if m.contact.Busy && m.online() && up {
		at(m.now.Add(m.calling))
	}
	for _, w := range m.held {
		switch {
		case w.a.Stopping, w.transfers() && m.online():
			at(m.now.Add(w.left))
		case w.a.Stage == plan.StageRunning:
			at(m.now.Add(w.need - w.done))
		}
		if !w.missed && w.a.Stage < plan.StageFinished {
			at(w.a.Deadline)
		}
	}
	return next
}

// pass lets everything go on for a while in which nothing happens.
func (m *machine) pass(d time.Duration) {
	m.account(d)
	m.habits.Note(d, m.free && m.awake())
	if !m.awake() {
		return
	}
	if up, _ := m.reachable(); m.contact.Busy && m.online() && up {
		m.calling -= d
	}
	for _, w := range m.held {
		switch {
		case w.a.Stopping:
			w.left -= d
		case w.a.Stage == plan.StageRunning:
			w.done += d
			w.spent += d
			m.tally.Computed += spanOf(d)
			m.tally.Carbon += int64(d/time.Second) * int64(m.is.Grams)
		case w.transfers() && m.online():
			w.left -= d
		}
	}
}

// think asks the plan, and does what it says.
func (m *machine) think() {
	for round := 0; ; round++ {
		d := m.decide()
		m.free, m.wake = d.Free, m.real(d.Wake)
		m.checkReasons(&d)
		if len(d.Actions) == 0 {
			if !d.Wake.IsZero() && !m.wake.After(m.now) {
				m.fail("the client scheduled its next wake-up for %s, which is not in the future", m.wake)
			}
			break
		}
		if round == 3 {
			m.fail("the client is stuck in a loop: %s %d, because %s", d.Actions[0].Kind, d.Actions[0].Attempt, d.Actions[0].Reason.Text)
			break
		}
		for _, a := range d.Actions {
			m.do(a)
		}
	}
	m.checkRules(m.now)
}

func (m *machine) decide() plan.Decision {
	if hour := int(m.now.Sub(m.script.Began) / time.Hour); hour != m.hour {
		m.hour, m.decisions, m.calls = hour, 0, 0
	}
	if m.decisions++; m.decisions == mostDecisions {
		m.fail("the client made %d decisions within an hour", m.decisions)
	}
	now := m.shown(m.now)
	q := plan.Queue{Contact: m.contact, Paces: m.paces, Habits: m.habits, Declined: m.declined, Attempts: m.shownTo[:0]}
	q.Contact.NotBefore, q.Contact.NotAfter, q.Declined.Until = m.shown(m.contact.NotBefore), m.shown(m.contact.NotAfter), m.shown(m.declined.Until)
	for _, w := range m.held {
		w.progress(m.speed)
		a := w.a
		a.Deadline, a.Since, a.RetryAt = m.shown(a.Deadline), m.shown(a.Since), m.shown(a.RetryAt)
		q.Attempts = append(q.Attempts, a)
	}
	m.shownTo = q.Attempts
	here := plan.Machine{Cores: m.life.cores, Senses: m.script.Feel(m.now, &m.rules.When)}
	here.Senses.UsedAt, here.Senses.Grid.Next = m.shown(here.Senses.UsedAt), m.shown(here.Senses.Grid.Next)
	if m.now.Before(m.troubleUntil) {
		here.Trouble, here.TroubleUntil = "The disk is full.", m.shown(m.troubleUntil)
	}
	rules := m.rules
	rules.PausedUntil = m.shown(rules.PausedUntil)
	return plan.Decide(now, rules, here, q)
}

// shown is a time as the machine's clock shows it, real what it really is.
func (m *machine) shown(t time.Time) time.Time { return moved(t, m.set) }
func (m *machine) real(t time.Time) time.Time  { return moved(t, -m.set) }

func moved(t time.Time, by time.Duration) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(by)
}

// do does what the plan says.
func (m *machine) do(action plan.Action) {
	if action.Kind == plan.Exchange {
		m.call(action.Want)
		return
	}
	w := m.find(action.Attempt)
	switch action.Kind {
	case plan.Fetch:
		w.a.Stage, w.left = plan.StageFetching, m.dice.between(time.Second, time.Minute)
	case plan.Start:
		m.declined.Began()
		w.a.Stage, w.from = plan.StageRunning, w.done
	case plan.Hold:
		w.a.Stage, w.a.Since = plan.StageHeld, m.now
	case plan.Resume:
		w.a.Stage = plan.StageRunning
	case plan.Upload:
		w.a.Stage, w.left = plan.StageUploading, m.dice.between(time.Second, time.Minute)
	case plan.Stop, plan.Forget, plan.GiveBack:
		if action.Reason.Code == plan.CodeTooLong {
			m.declined.Note(m.now)
			m.tally.TooLong++
		}
		w.then = action.Kind
		if w.transfers() || w.a.Stage == plan.StageRunning || w.a.Stage == plan.StageHeld {
			w.a.Stopping, w.left = true, m.dice.between(time.Millisecond, time.Second/2)
			return
		}
		m.settle(w)
	}
}

func (m *machine) find(id task.AttemptID) *work {
	for _, w := range m.held {
		if w.a.ID == id {
			return w
		}
	}
	panic(fmt.Sprintf("the plan refers to attempt %d, which the client does not hold", id))
}

// settle does with a task what was decided, now that it has stopped.
func (m *machine) settle(w *work) {
	w.a.Stopping = false
	if w.done > w.from && w.a.Stage < plan.StageFinished {
		m.paces.GaveUp(w.took(m.speed))
	}
	switch {
	case w.then == plan.Forget:
		m.tally.Wasted += spanOf(w.spent)
		m.drop(w)
	case w.then == plan.GiveBack:
		w.failed = true
		w.a.Stage, w.a.Since = plan.StageReportable, m.now
	case w.a.Stage == plan.StageUploading:
		w.a.Stage = plan.StageFinished
	case w.a.Stage == plan.StageFetching:
		w.a.Stage = plan.StageAccepted
	default:
		w.a.Stage = plan.StageReady
		w.lose()
	}
}

// checkpoint is how often a running task is saved.
const checkpoint = time.Minute

// lose takes a task back to what was saved of it.
func (w *work) lose() {
	if !w.job.saves {
		w.done = 0
	} else {
		w.done -= (w.done - w.from) % checkpoint
	}
	w.from, w.a.Saved = w.done, w.done > 0
}

func (m *machine) drop(w *work) {
	m.held = slices.DeleteFunc(m.held, func(held *work) bool { return held == w })
}
