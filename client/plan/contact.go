package plan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// contact calls a coordinator when there is something to say, or when one asked for it. What can wait travels together.
func (p *planner) contact() {
	c := &p.queue.Contact
	if c.Busy || p.nothingLeft() {
		return
	}
	if p.barred.Code != "" {
		p.urgent()
		return
	}
	p.weigh()
	reports, by := p.reports()
	want, widest, low := p.want(), p.widest(), p.low()
	if gap := p.mayHold(p.gap()); gap > 0 && want <= gap && p.takesWork() {
		want, widest, low = gap, min(gap, widest), true
	}
	at := p.nextRoutineCall(want)
	switch {
	case c.NotAfter.IsZero(), low && reports > 0, low && want > 0 && !c.Unmet:
		at = p.now
	case reports > 0 && by.Before(at):
		at = by
	}
	p.callAt(at, Action{Want: want, Widest: widest, Rest: p.rest(want)})
}

// callAt makes an exchange if its time has come and the coordinators allow it. Otherwise it waits for that.
func (p *planner) callAt(at time.Time, call Action) {
	at = latest(at, p.queue.Contact.NotBefore)
	if at.After(p.now) {
		p.wake(at)
		return
	}
	call.Kind = Exchange
	call.Reason = because(CodeDue, "A check-in with a coordinator is due.")
	p.out.Actions = append(p.out.Actions, call)
}

// reports is how many reports a call could carry, and when the first of them must be on its way.
func (p *planner) reports() (n int, by time.Time) {
	for i, kind := range p.gone {
		if kind == GiveBack && !p.queue.Attempts[i].busy() { // what takes a moment to stop is reported later
			n, by = n+1, p.now // others can compute it
		}
	}
	p.each(StageReportable, func(_ int, a *Attempt) {
		patience := p.buffer.share / 2
		t := a.Since.Add(patience)
		if last := a.Deadline.Add(-patience); !a.Deadline.IsZero() && t.After(last) {
			t = last
		}
		if n == 0 || t.Before(by) {
			by = t
		}
		n++
	})
	return n, by
}

func (p *planner) nothingLeft() bool { return p.rules.Finishing && len(p.queue.Attempts) == 0 }

func (p *planner) overall() Reason {
	running, cores := 0, 0
	for i, r := range p.why {
		if r.Code == CodeComputing {
			running, cores = running+1, cores+p.queue.Attempts[i].width()
		}
	}
	c := &p.queue.Contact
	switch {
	case running > 0 && p.idle.Code == CodeTrouble:
		return p.idle
	case running > 0:
		text := fmt.Sprintf("Computing %d task", running)
		if running > 1 {
			text += "s"
		}
		if cores > running {
			text += fmt.Sprintf(" on %d cores", cores)
		}
		if cores >= p.cores {
			text += ", the most allowed right now"
		}
		if c.Trouble != "" {
			return Reason{CodeComputing, text + ". Results are kept until a coordinator accepts them. " + c.Trouble}
		}
		return Reason{CodeComputing, text + "."}
	case p.idle.Code != "":
		return p.idle
	case p.barred.Code != "":
		return p.barred
	case c.Trouble != "":
		return Reason{CodeNoContact, c.Trouble}
	case p.out.Displaced:
		return because(CodeElsewhere, "Waiting for idle time; other clusters need the machine.")
	case p.cores == 0 && p.count(StageReady, StageHeld) > 0:
		return p.whyIdle()
	case p.count(StageAccepted, StageFetching, StageReady) > 0:
		return because(CodePreparing, "Preparing the next task.")
	case len(p.parked) > 0:
		return p.why[slices.Min(slices.Collect(maps.Keys(p.parked)))]
	case p.rules.Finishing:
		return because(CodeFinishing, "Finishing: delivering results and accepting no new tasks.")
	case c.Busy || c.NotAfter.IsZero():
		return because(CodeCalling, "Asking a coordinator for work.")
	case p.declines():
		return because(CodeTooLong, "The available tasks would take too long on this machine. Asking again in %s.", span(p.queue.Declined.Until.Sub(p.now)))
	case c.Reason != "":
		return because(CodeNoWork, "%s", c.Reason.Sentence())
	case c.Unmet:
		return because(CodeNoWork, "The coordinator sent no work and gave no reason.")
	}
	return because(CodeWanted, "About to ask for work.")
}

// No call follows at once after one that brought nothing, and a coordinator that says "in a year" is not believed.
const (
	minPause  = 50 * time.Millisecond // after a call that brought something
	minIdle   = time.Second           // after one that brought nothing
	maxAbsent = time.Hour
)

// A machine without work asks less and less often: an idle client should cost nothing that anybody notices.
const (
	idlePart    = 6 // of the time without work that it waits
	longestIdle = 10 * time.Second
	soonPart    = 10 // the same while the next job of a chain may come at any moment
)

// AfterReply is the contact after an exchange that asked for want attempts. idle is how long none has carried anything.
func AfterReply(now time.Time, want int, r *protocol.ExchangeReply, idle time.Duration) Contact {
	after := time.Duration(r.AfterMillis) * time.Millisecond
	next := time.Duration(r.NextMillis) * time.Millisecond
	least := minPause
	if len(r.Attempts) == 0 && len(r.Acks) == 0 && !r.Soon {
		least = minIdle
	}
	after = min(max(after, least), maxAbsent)
	next = min(max(next, after, minIdle, min(idle/idlePart, longestIdle)), maxAbsent)
	if r.Soon {
		next = min(next, max(after, idle/soonPart))
	}
	for i := range r.Attempts {
		want -= r.Attempts[i].Task.Setup.Cores()
	}
	c := Contact{NotBefore: now.Add(after), NotAfter: now.Add(next), Unmet: want > 0, Reason: r.Reason}
	if r.RestMillis > 0 {
		c.RestUntil = now.Add(min(time.Duration(r.RestMillis)*time.Millisecond, longestRest))
	}
	return c
}

// AfterRefusal is the contact after a request was refused for the times'th time in a row (from 1). advised is the pause
// that the refusal asked for, trouble what it said. chance is any number: it spreads calls over once to twice the
// pause.
func AfterRefusal(now time.Time, times int, advised time.Duration, chance uint32, trouble string) Contact {
	pause := minIdle << min(max(times-1, 0), 9) // up to 512 s
	pause = min(max(pause, advised), maxAbsent)
	pause += pause / 1000 * time.Duration(chance%1000)
	return Contact{NotBefore: now.Add(pause), NotAfter: now.Add(pause), Trouble: trouble}
}

// How much work is held. Each core has two shares: one to work on, and one in reserve while calls take their time. A
// task fills a share as far as its expected time goes; a long or unmeasured one fills it.
const (
	longestShare = 2 * time.Second
	deadlinePart = 8 // a share is at most this part of the time that a task has, so that none is late for having waited
)

const maxUnsent = 8 // how many results beyond two a core may wait for their upload: a slow line must not fill the disk

// buffer is the work that is held once a decision is carried out.
type buffer struct {
	share    time.Duration
	typical  time.Duration // expected time of such a task, at most a share
	held     time.Duration // of what is not computed, no task counting for more than a share
	reserve  time.Duration // of what has not started
	tasks    int           // not computed; here and above, a task counts once for each of its cores
	measured int           // of programs that were measured, computed ones included
	unsent   int           // computed, with outputs to be uploaded
	open     int           // still held once all reports are sent
	mean     time.Duration // expected time of such a task, as far as it is known
	term     time.Duration // in which such a task must be done, at least
}

func (p *planner) weigh() {
	b := &p.buffer
	b.share = longestShare
	for i := range p.queue.Attempts {
		if term := p.queue.Attempts[i].Term; term > 0 && !p.leaves(i) {
			b.share = min(b.share, term/deadlinePart)
		}
	}
	b.share = max(b.share, time.Millisecond)
	b.typical = b.share
	total, n := time.Duration(0), time.Duration(0)
	for i := range p.queue.Attempts {
		if p.parked[i] {
			b.open++
		}
		if p.leaves(i) || p.parked[i] {
			continue
		}
		a := &p.queue.Attempts[i]
		took, known := p.queue.Paces.expect(a)
		if known {
			b.measured++
			b.mean += took
			if b.term == 0 || a.Term > 0 && a.Term < b.term {
				b.term = a.Term
			}
		}
		if !known || took > b.share {
			took = b.share
		}
		total += took
		n++
		b.add(a, took, p.starting[i])
	}
	b.mean /= time.Duration(max(b.measured, 1))
	if n > 0 {
		b.typical = max(total/n, time.Microsecond)
	}
}

func (p *planner) leaves(i int) bool {
	return p.gone[i] == Forget || p.gone[i] == GiveBack
}

func (b *buffer) add(a *Attempt, took time.Duration, starting bool) {
	if a.Stage != StageReportable {
		b.open++
	}
	switch {
	case a.Stage == StageFinished, a.Stage == StageUploading:
		b.unsent++
	case a.computed():
	default:
		took *= time.Duration(a.width())
		b.tasks += a.width()
		b.held += took
		if a.Stage < StageRunning && !starting {
			b.reserve += took
		}
	}
}

// takesWork reports whether the machine may ask for tasks at all.
func (p *planner) takesWork() bool {
	if p.declines() {
		p.wake(p.queue.Declined.Until)
		return false
	}
	return !p.paused() && !p.rules.Finishing && p.buffer.unsent < 2*p.soon+maxUnsent
}

// want is how many more attempts to ask for: two a core at first, then at most as many as are held of known programs.
func (p *planner) want() int {
	b := &p.buffer
	if !p.takesWork() {
		return 0
	}
	room := time.Duration(2*p.soon)*b.share - b.held
	if room <= 0 {
		return 0
	}
	n := int((room + b.typical - 1) / b.typical)
	n = min(n, max(2*p.soon-b.tasks, 2*b.measured))
	return p.mayHold(p.room(n))
}

// mayHold returns how many of n further attempts the protocol allows.
func (p *planner) mayHold(n int) int {
	return max(min(n, protocol.MayHold(p.soon)-p.buffer.open, protocol.MaxWanted, protocol.MaxHeld-len(p.queue.Attempts)), 0)
}

// low reports that cores may soon be idle, so that a call must not wait: too little is in reserve.
func (p *planner) low() bool {
	if p.paused() {
		return true
	}
	b := &p.buffer
	return b.reserve < min(time.Duration(p.soon)*b.share, time.Duration(protocol.MayHold(p.soon))*b.typical)/2
}

// Transfers may have to wait, for another network or for tomorrow. What is here is computed all the same.

// barred says why no transfer may begin, or nothing. cut is true where running ones must end, too.
func (c *Conditions) barred(m *Machine) (why Reason, cut bool) {
	s := &m.Senses
	switch {
	case c.Unmetered && s.Known&SenseNetwork == 0:
		return because(CodeUnknown, "Transfers are paused, because the client cannot tell whether this network is metered."), true
	case c.Unmetered && s.Metered:
		return because(CodeMetered, "This network is metered. Transfers resume on an unmetered network."), true
	case c.Volume > 0 && m.Moved >= uint64(c.Volume)<<20:
		return because(CodeVolume, "%s transferred today, and the limit is %s. Transfers resume tomorrow.",
			quantity.BytesText(m.Moved), quantity.BytesText(uint64(c.Volume)<<20)), false
	}
	return Reason{}, false
}

// cutOff reports that an attempt reads from the network while it runs, and must not now.
func (p *planner) cutOff(a *Attempt) bool { return a.Streams && p.cut }

const urgentBefore = time.Minute // how long before its deadline a report is sent over any network: a call may fail once or twice

// urgent calls a coordinator for reports whose deadline would pass otherwise, and asks for nothing.
func (p *planner) urgent() {
	var at time.Time
	for i := range p.queue.Attempts {
		a := &p.queue.Attempts[i]
		if a.Stage == StageReportable || p.gone[i] == GiveBack && !a.busy() {
			at = sooner(at, a.Deadline.Add(-urgentBefore))
		}
	}
	if !at.IsZero() {
		p.callAt(at, Action{})
	}
}
