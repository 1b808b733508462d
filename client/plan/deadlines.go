package plan

import (
	"math"
	"slices"
	"time"
)

// urgentAt says when a task is urgent: when only so many times the time that it needs is left. On a machine that comes
// and goes, or makes room for its user, every task is: nobody knows how long it will compute.
const urgentAt = 4

const worthIt = time.Minute // by how much the deadline of a task that yields must be later

// foresee estimates when tasks will be done. It gives back what would be late, and finds what is urgent.
func (p *planner) foresee() {
	if p.rules.Cores <= 0 || p.machine.Cores <= 0 {
		return
	}
	cores, largest := min(p.rules.Cores, p.machine.Cores), uint64(0)
	for i := range p.queue.Attempts {
		if a := &p.queue.Attempts[i]; !a.computed() {
			largest = max(largest, a.Memory/uint64(a.width()))
		}
	}
	if p.machine.Memory > 0 && largest > 0 { // as many as have memory for such tasks
		cores = max(min(cores, int(p.machine.Memory/largest)), 1)
	}
	if due := p.machine.Shared.Due; due > 0 { // of these, what this cluster has in the long run
		cores = min(max(due/WholeCore, 1), cores)
	}
	p.loads = make([]time.Duration, cores)
	for i, a := range p.undecided {
		if !a.Stopping && !a.computed() && !a.Deadline.IsZero() {
			p.estimate(i, a)
		}
	}
	if len(p.hurry) > 0 {
		later := func(i int) bool { return !p.first(i) }
		p.order = append(slices.DeleteFunc(slices.Clone(p.order), later), slices.DeleteFunc(p.order, p.first)...)
	}
}

func (p *planner) first(i int) bool { return p.hurry[i] || p.brief[i] }

// allUrgent reports that nobody knows until when the machine computes.
func (p *planner) allUrgent() bool {
	return p.queue.Habits.comesAndGoes() || p.rules.When.HeedUser
}

func (p *planner) estimate(i int, a *Attempt) {
	habits, pace := &p.queue.Habits, p.queue.Paces.Of(a.Program)
	left, known := pace.Left(&a.Progress, a.Saved)
	took, _ := p.queue.Paces.expect(a)
	loads, width := p.loads, a.width()
	if a.Lanes > 0 {
		loads, width = p.lanes[:], a.Lanes
		p.hurry[i] = true
	}
	switch {
	case !known && !a.begun():
		least := habits.Lasts(a.guess())
		if p.inTime(i, a.Deadline.Add(-least), least) {
			p.press(i, a.Deadline.Add(-urgentAt*least))
		}
		return
	case !known: // it takes longer than others, or nobody has looked how far it is: a bit more, then
		left = max(took, a.guess()) / 4
	case left < longestShare && !a.begun() && a.Deadline.Sub(p.now) > time.Minute:
		// There is time for many of these. They interrupt nobody, but keep their place where all others are urgent.
		if p.allUrgent() {
			p.brief[i] = true
		}
		return
	}
	slices.Sort(loads)
	lanes := loads[:min(width, len(loads))]
	load := slices.Max(lanes) + p.machine.Shared.lasts(left, a.width())
	lasts, latest, alone := habits.atWorst(load), a.Deadline, habits.atWorst(p.machine.Shared.lasts(left, a.width()))
	switch {
	case !a.begun() && pace.Anew && !habits.fits(left) && habits.Free < habits.Watched:
		latest, alone = time.Time{}, math.MaxInt64 // it would start over after each break, and there are some
	case a.begun():
		// Its result may still count then. But another machine starts at the deadline, and may be done first.
		lasts, latest = habits.Lasts(load), latest.Add(took)
	}
	if known && !p.inTime(i, latest.Add(-lasts), alone) {
		return // where it is not known, a coordinator says when the task is not needed
	}
	for lane := range lanes {
		lanes[lane] = load
	}
	if until := a.Deadline.Sub(p.now); p.tight.load == 0 || until-lasts < p.tight.spare {
		p.tight = tight{load, until, until - lasts}
	}
	if a.Stage != StageRunning {
		p.press(i, a.Deadline.Add(-urgentAt*lasts))
	}
}

// inTime gives a task back that should have gone on at latest to be done in time. alone is how long the task takes
// where nothing else waits.
func (p *planner) inTime(i int, latest time.Time, alone time.Duration) bool {
	if !p.now.After(latest) {
		if p.queue.Attempts[i].Stage != StageRunning {
			p.wake(latest.Add(time.Millisecond))
		}
		return true
	}
	why, h := because(CodeTooLong, "The task would not be done by its deadline."), &p.queue.Habits
	if a := part(24*time.Hour, h.Free, h.Watched); alone < p.queue.Attempts[i].Term {
		why = because(CodeTooLate, "The task has waited here too long to be done by its deadline.")
	} else if h.Watched >= 24*time.Hour && a < 20*time.Hour {
		why = because(CodeTooLong, "The task would not be done by its deadline: this machine computes for %s a day.", span(a))
	}
	p.act(GiveBack, i, why)
	return false
}

func (p *planner) press(i int, at time.Time) {
	if at.After(p.now) && !p.allUrgent() {
		p.wake(at)
		return
	}
	p.hurry[i] = true
}

// leastLoaded returns the index of the core that has the least to do.
func leastLoaded(loads []time.Duration) int { return slices.Index(loads, slices.Min(loads)) }

// begun reports whether work would be lost if another machine had to compute it.
func (a *Attempt) begun() bool { return a.started() || a.Saved }

// guess is how long a task of a new program takes, at least: a quarter of its limit, at a nanosecond an instruction.
func (a *Attempt) guess() time.Duration {
	least := a.Progress.Limit
	if a.Lanes > 0 {
		least /= cardGain
	}
	return time.Duration(min(least, uint64(a.Progress.Wall))) / 4
}

// awaitsCore reports whether an attempt could start or resume if it had a core.
func (p *planner) awaitsCore(a *Attempt) bool {
	return (a.Stage == StageReady || a.Stage == StageHeld) && !a.Stopping && !p.cutOff(a) && p.idle.Code == ""
}

// yield finds the running tasks that make room for urgent ones: those with the latest deadlines. free cores are idle.
func (p *planner) yield(going []int, free int) map[int]bool {
	if free < 0 || len(p.hurry) == 0 || p.packed {
		return nil
	}
	yields, taken := map[int]bool{}, p.taken
	defer func() { p.taken = taken }()
	for i, a := range p.undecided {
		if !p.hurry[i] || !p.awaitsCore(a) || !p.fits(i) {
			continue
		}
		if a.Stage == StageReady {
			p.taken += a.footprint()
		}
		if free > 0 {
			free--
			continue
		}
		last := len(going) - 1
		if last < 0 || p.queue.Attempts[going[last]].rank().Sub(a.rank()) < worthIt {
			break
		}
		yields[going[last]], going = true, going[:last]
	}
	return yields
}

// rush starts or resumes urgent tasks before all others. A held one goes first, unless another is due much sooner.
func (p *planner) rush() {
	var urgent []int
	for i, a := range p.undecided {
		if p.first(i) && p.awaitsCore(a) {
			urgent = append(urgent, i)
		}
	}
	slices.SortStableFunc(urgent, func(i, k int) int { return p.due(i).Compare(p.due(k)) })
	for free := p.vacant(); len(urgent) > 0 && free > 0; urgent = urgent[1:] {
		switch i := urgent[0]; {
		case !p.fits(i):
			continue
		case p.queue.Attempts[i].Stage == StageReady:
			p.begin(i, because(CodeComputing, "Running first, because it has the earliest deadline."))
		default:
			p.act(Resume, i, because(CodeComputing, "Resuming where it was paused."))
		}
		free--
	}
}

func (p *planner) due(i int) time.Time {
	a := &p.queue.Attempts[i]
	if a.Stage == StageHeld {
		return a.rank().Add(-worthIt)
	}
	return a.rank()
}

type tight struct {
	load  time.Duration // computing until it is done
	until time.Duration // its deadline
	spare time.Duration
}

// room is how many of n further tasks would be done in time without making others late. An idle core can take one.
func (p *planner) room(n int) int {
	took, term := p.buffer.mean, p.buffer.term
	if took <= p.buffer.share || term <= 0 || len(p.loads) == 0 {
		return n
	}
	took = p.machine.Shared.lasts(took, 1)
	loads := slices.Clone(p.loads)
	for i := range n {
		before := took * time.Duration(1+i/len(p.loads))
		if i >= p.cores-p.buffer.tasks && p.tight.load > 0 && p.queue.Habits.atWorst(p.tight.load+before) > p.tight.until {
			return i
		}
		lane := leastLoaded(loads)
		loads[lane] += took
		if p.queue.Habits.atWorst(loads[lane]+took/4) > term { // some take longer than others
			return i
		}
	}
	return n
}

// Declined is how long a machine asks for no tasks, because those on offer take too long for it.
type Declined struct {
	Times int
	Until time.Time
	Due   int // Shared.Due when a task was last declined
}

// declines reports whether to ask for no tasks. What took too long on part of a core may fit now that more is due.
func (p *planner) declines() bool {
	d := &p.queue.Declined
	grown := d.Due > 0 && d.Due < WholeCore && (p.machine.Shared.Due == 0 || p.machine.Shared.Due > d.Due)
	return p.now.Before(d.Until) && !grown
}

// How long to ask for none, the first time and at most.
const (
	firstDeclined   = time.Minute
	longestDeclined = 4 * time.Hour
)

// Note says that a task was given back because it takes too long.
func (d *Declined) Note(now time.Time) {
	d.Due = 0
	if !now.Before(d.Until) { // otherwise it came with the one before
		d.Until = now.Add(min(firstDeclined<<min(d.Times, 10), longestDeclined))
		d.Times++
	}
}

// Began says that a task started, so that some are right for this machine.
func (d *Declined) Began() { d.Times = 0 }

// Held tasks keep their memory. Together, tasks get no more than there is, whatever the owner lets a single one use.

func (a *Attempt) footprint() uint64 { return a.Memory + a.Overhead }

func (p *planner) fits(i int) bool {
	if p.queue.Attempts[i].Stage == StageHeld {
		return true
	}
	if p.rules.Lent {
		return p.partnerFits(p.taken, &p.queue.Attempts[i])
	}
	most, all := p.machine.Memory, uint64(max(min(p.rules.Cores, p.machine.Cores), 1))
	if s := p.machine.Shared; s.Due > 0 && !s.AllMemory && !p.machine.Divided {
		most = most / all * uint64(max(p.cores, 1))
	}
	return most == 0 || p.taken == 0 || p.taken+p.queue.Attempts[i].footprint() <= most
}

func (p *planner) begin(i int, why Reason) {
	p.act(Start, i, why)
	p.starting[i] = true
	p.taken += p.queue.Attempts[i].footprint()
}
