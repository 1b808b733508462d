package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// width returns how many cores an attempt uses.
func (a *Attempt) width() int { return max(a.Cores, 1) }

// turn orders tasks of different widths. It is halfway to the deadline, but at most an hour after the task has arrived, so
// that later tasks with shorter terms cannot keep it waiting for long.
func (a *Attempt) turn() time.Time { return a.Deadline.Add(min(a.Term/2, time.Hour) - a.Term) }

// pack decides which tasks run, if any of them needs several cores. Each task in turn takes its cores if enough are left.
// Later tasks therefore fill the gaps, and are paused when an earlier one can use their cores.
func (p *planner) pack() {
	var candidates []int
	left := p.cores
	for i := range p.queue.Attempts {
		a := &p.queue.Attempts[i]
		if p.parked[i] {
			continue
		}
		_, gone := p.gone[i]
		p.packed = p.packed || a.width() > 1 && !a.computed() && !gone
		switch running := a.Stage == StageRunning; {
		case running && (gone || a.Stopping):
			left -= a.width()
		case !gone && (running && !p.cutOff(a) || p.awaitsCore(a)):
			candidates = append(candidates, i)
		}
	}
	if !p.packed {
		return
	}
	slices.SortFunc(candidates, func(i, k int) int {
		a, b := &p.queue.Attempts[i], &p.queue.Attempts[k]
		return cmp.Or(a.turn().Compare(b.turn()), cmp.Compare(a.ID, b.ID))
	})
	p.take(candidates, left)
}

// take gives some cores to the first attempts that fit.
func (p *planner) take(candidates []int, cores int) {
	first, scarce := len(p.out.Actions), false
	for _, i := range candidates {
		switch a := &p.queue.Attempts[i]; {
		case a.width() > cores && a.Stage == StageRunning:
			p.act(Hold, i, p.whyHeld(a))
			continue
		case a.width() > cores:
			continue
		case a.Stage == StageHeld:
			p.act(Resume, i, because(CodeComputing, "Resuming where it was paused."))
		case a.Stage == StageRunning:
		case scarce || !p.fits(i):
			scarce = true // or smaller tasks would always take the memory first
			p.why[i] = because(CodeWaiting, "Ready; waiting for free memory.")
			continue
		default:
			p.begin(i, because(CodeComputing, "Enough cores are free, and it is this task's turn."))
		}
		cores -= p.queue.Attempts[i].width()
	}
	slices.SortStableFunc(p.out.Actions[first:], func(a, b Action) int { return cmp.Compare(startsOrResumes(a), startsOrResumes(b)) })
}

// startsOrResumes sorts the actions that free cores before those that use them.
func startsOrResumes(a Action) int {
	if a.Kind == Hold {
		return 0
	}
	return 1
}

// vacant returns how many cores the rules for single-core tasks may give away.
func (p *planner) vacant() int {
	if p.packed {
		return 0
	}
	return p.free()
}

// gap returns how many cores are idle because the waiting tasks are all too wide for them.
func (p *planner) gap() int {
	if !p.packed {
		return 0
	}
	gap := p.free()
	for i, a := range p.undecided {
		if a.Stage < StageRunning && !p.starting[i] && a.width() <= gap {
			gap -= a.width()
		}
	}
	return max(gap, 0)
}

// widest returns the most cores that one task can count on. A partner has only its share, but the clusters that the owner
// has joined take turns at the whole machine.
func (p *planner) widest() int {
	s := p.machine.Shared
	if p.rules.Lent && s.Due > 0 {
		return max(s.Due/WholeCore, 1)
	}
	return max(p.cores+s.Others, 1)
}

func coresText(a *Attempt) string {
	if a.width() == 1 {
		return "a free core"
	}
	return fmt.Sprintf("%d free cores", a.width())
}
