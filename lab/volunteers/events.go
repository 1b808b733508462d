package volunteers

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/script"
)

// How often something happens to a machine that nobody wrote into its script, on average.
const (
	crashes   = 20 * day
	cuts      = 30 * day // its network goes
	fullDisks = 120 * day
	newClocks = 120 * day // its clock is set
	pauses    = 60 * day  // by its owner
)

// feelEvery is how often the client looks what else the machine does.
const feelEvery = 500 * time.Millisecond

// happen is what happens now.
func (m *machine) happen() {
	due := func(t time.Time) bool { return !t.IsZero() && !m.now.Before(t) }
	if due(m.changes) {
		m.change()
	}
	if !m.downUntil.IsZero() && due(m.downUntil) {
		m.downUntil = time.Time{}
		m.restart()
	}
	if due(m.crash) {
		m.crash = m.dice.rarely(m.now, crashes)
		if m.awake() {
			m.tally.Crashes++
			m.downUntil = m.now.Add(m.dice.between(time.Second, 10*time.Minute))
		}
	}
	if due(m.cut) {
		m.cutUntil = m.now.Add(m.dice.between(time.Minute, time.Duration(1+m.dice.below(30))*time.Hour))
		m.cut = m.dice.rarely(m.cutUntil, cuts)
	}
	if due(m.full) {
		m.fullUntil = m.now.Add(m.dice.between(time.Hour, 2*day))
		m.full = m.dice.rarely(m.fullUntil, fullDisks)
	}
	if due(m.clock) {
		by := m.dice.between(-3*time.Hour, 3*time.Hour)
		m.set += by
		m.habits.Note(by, false) // where it went forward, the client takes it for sleep
		m.clock = m.dice.rarely(m.now, newClocks)
	}
	if due(m.pause) {
		m.rules.Paused, m.rules.PausedUntil = true, m.now.Add(m.dice.between(time.Hour, day))
		m.pause = m.dice.rarely(m.rules.PausedUntil, pauses)
	}
	if m.awake() {
		m.finish()
	}
	for _, w := range m.held {
		if !w.missed && w.a.Stage < plan.StageFinished && due(w.a.Deadline) {
			m.miss(w)
		}
	}
}

// change is what the script says. The client notices it within half a second.
func (m *machine) change() {
	was := m.is.Power
	m.is, m.changes = m.script.At(m.now), m.script.Next(m.now)
	m.feltAt = m.now.Add(m.dice.between(0, feelEvery))
	if was == script.Off && m.is.Power != script.Off {
		m.restart()
	}
}

// restart is the client's, with what its journal holds.
func (m *machine) restart() {
	m.contact, m.calling, m.silent, m.refusals = plan.Contact{}, 0, time.Time{}, 0
	m.declined, m.troubleUntil, m.troubles = plan.Declined{}, time.Time{}, 0
	sent := false
	for _, w := range m.held {
		switch w.a.Stage {
		case plan.StageAccepted, plan.StageFetching, plan.StageReady, plan.StageRunning, plan.StageHeld:
			w.lose()
			w.a.Stage, w.a.Stopping = plan.StageAccepted, false
		case plan.StageUploading:
			w.a.Stage, w.a.Stopping = plan.StageFinished, false
		case plan.StageSent:
			sent = true
		}
		w.a.RetryAt, w.a.Since = time.Time{}, time.Time{}
	}
	if sent { // the request is repeated
		m.call(m.want)
	}
}

// call sends what can be reported, and asks for further tasks.
func (m *machine) call(want int) {
	if m.calls++; m.calls == mostCalls {
		m.fail("the client sent %d requests within an hour", m.calls)
	}
	m.contact.Busy, m.want, m.calling = true, want, m.dice.between(100*time.Millisecond, 3*time.Second)
	if up, _ := m.reachable(); !up || !m.online() {
		m.silent = m.now
	}
	for _, w := range m.held {
		if w.a.Stage == plan.StageReportable {
			w.a.Stage = plan.StageSent
		}
	}
}

// finish ends what has come to its end.
func (m *machine) finish() {
	for _, w := range slices.Clone(m.held) {
		switch {
		case w.a.Stopping && w.left <= 0:
			m.settle(w)
		case w.a.Stopping:
		case w.a.Stage == plan.StageFetching && w.left <= 0:
			w.a.Stage = plan.StageReady
			if m.dice.below(100) == 0 {
				w.a.Stage, w.a.RetryAt = plan.StageAccepted, m.now.Add(time.Minute)
			}
		case w.a.Stage == plan.StageUploading && w.left <= 0:
			w.a.Stage, w.a.Since = plan.StageReportable, m.now
		case w.a.Stage == plan.StageRunning && w.done >= w.need:
			m.computed(w)
		}
	}
	if up, _ := m.reachable(); m.contact.Busy && m.calling <= 0 && up && m.online() {
		m.answered()
	}
}

// computed is a task that has come to its end. Where the disk is full, its result cannot be kept.
func (m *machine) computed(w *work) {
	if m.now.Before(m.fullUntil) {
		w.a.Stage = plan.StageReady
		w.lose()
		m.troubleUntil = m.now.Add(min(time.Minute<<min(m.troubles, 10), time.Hour))
		m.troubles++
		return
	}
	m.troubles = 0
	m.paces.Note(w.took(m.speed))
	w.a.Stage, w.a.Since = plan.StageReportable, m.now
	if m.dice.chance(30) {
		w.a.Stage = plan.StageFinished // its output is large
	}
}

// answered is a call that has its answer.
func (m *machine) answered() {
	if !m.silent.IsZero() {
		// It was not heard for a while; the client tries again as package remote does.
		pause := min(max(30*time.Second, m.now.Sub(m.silent)/8), 15*time.Minute)
		m.silent, m.calling = time.Time{}, m.dice.between(0, pause)
		return
	}
	m.contact.Busy = false
	if m.dice.below(200) == 0 {
		m.refusals++
		m.contact = plan.AfterRefusal(m.now, m.refusals, 2*time.Second, uint32(m.dice.next()), "The cluster has too much to do.")
		for _, w := range m.held {
			if w.a.Stage == plan.StageSent {
				w.a.Stage = plan.StageReportable
			}
		}
		return
	}
	m.refusals = 0
	for _, w := range slices.Clone(m.held) {
		switch {
		case w.a.Stage == plan.StageSent:
			m.acknowledge(w)
			m.drop(w)
		case w.useless(m.now):
			w.a.Cancelled = true
		}
	}
	r, dealt := m.reply(m.now, m.want)
	m.held = append(m.held, dealt...)
	m.contact = plan.AfterReply(m.now, m.want, r, 0)
}
