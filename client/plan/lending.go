package plan

import (
	"slices"
	"time"
)

// displaced reports whether this is a partner that must not take tasks, because other clusters need all the cores or all
// the memory.
func (p *planner) displaced() bool {
	m := p.machine
	if !p.rules.Lent || p.idle.Code != "" {
		return false
	}
	usual := min(m.Offers(p.rules), m.Memory/uint64(max(m.Cores, 1)))
	return m.Shared.Displaced || p.taken == 0 && !p.partnerFits(0, &Attempt{Memory: usual})
}

// partnerFits reports whether a partner whose tasks have taken some memory may start another. It gets what other clusters
// leave. An agreed share includes one task beyond that, unless memory is already overcommitted, or is budgeted exactly
// as on a batch host.
func (p *planner) partnerFits(taken uint64, a *Attempt) bool {
	most, s := p.machine.Memory, &p.machine.Shared
	if most == 0 || s.Reserved+taken == 0 || s.Reserved+taken+a.footprint() <= most {
		return true
	}
	return taken == 0 && s.Agreed && s.Reserved <= most && a.Overhead == 0
}

// A partner's surplus task waits as long as it has run, within these limits, before it is returned.
const (
	leastPatience = 15 * time.Second
	mostPatience  = time.Hour
)

// returnSurplus gives back the tasks for which a partner has lost its cores, so that they do not hold up their job. It
// keeps more than want asks for, so a task is never fetched only to be returned. The tasks are dropped rather than
// reported as abandoned, which would use up their attempts and keep them from coming back here.
func (p *planner) returnSurplus() {
	if !p.rules.Lent || p.idle.Code != "" {
		return
	}
	cores, reserve := p.soon-p.count(StageRunning), time.Duration(3*p.soon)*longestShare
	if cores < 0 {
		p.wake(p.now.Add(leastPatience)) // it is losing the cores only now
		return
	}
	var lost time.Time // when it last lost a core
	p.each(StageHeld, func(_ int, a *Attempt) { lost = latest(lost, a.Since) })
	for i, a := range p.undecided {
		if a.Stopping || a.computed() || a.Stage == StageRunning {
			continue
		}
		end := latest(lost, a.Since).Add(leastPatience)
		if a.started() {
			end = a.Since.Add(min(max(a.Progress.Ran, leastPatience), mostPatience))
		} else if a.Saved {
			end = a.Since.Add(mostPatience) // how long it has run is not known
		}
		switch {
		case a.begun() && cores > 0:
			cores--
		case !a.begun() && reserve > 0:
			took, known := p.queue.Paces.expect(a)
			if !known || took > longestShare {
				took = longestShare
			}
			reserve -= took
		case p.now.Before(end):
			p.wake(end)
		default:
			p.act(Forget, i, because(CodeElsewhere, "It went back to the partner, because other clusters need this machine."))
		}
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// freeMemory ends the processes of a partner's tasks while other clusters need their memory. Paused tasks go first.
func (p *planner) freeMemory() {
	m := p.machine
	if !p.rules.Lent || m.Memory == 0 || m.Shared.Reserved == 0 {
		return
	}
	kept := uint64(0)
	for _, stage := range []Stage{StageRunning, StageHeld} {
		p.each(stage, func(i int, a *Attempt) {
			switch {
			case a.Stopping:
			case p.partnerFits(kept, a):
				kept += a.footprint()
			default:
				p.act(Stop, i, because(CodeMemory, "Stopped, because another cluster needs the memory."))
			}
		})
	}
}
