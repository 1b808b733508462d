package plan

import (
	"slices"
	"time"
)

// The clusters that the owner joined, called homes, lend part of the machine to their partners. Cores are handed out in
// four steps, and no cluster gets more than it can use:
//
//  1. Homes get their parts by weight. A home without work still has a part if a partner can use a share of it.
//  2. Each partner takes its agreed percentage of its homes' parts.
//  3. Whatever a home cannot use goes to the other homes.
//  4. The rest is idle time, which the partners share equally.

// Loan is a partner's agreed share of a home's part of the machine.
type Loan struct {
	Home    int // index of the home's claim
	Percent int // at least 1
}

// allotment is the outcome of the four steps, in millionths of a core.
type allotment struct {
	due  []int
	idle bool // there is idle time, so no home lacks a core
	lent bool // some partner has work
}

func allot(cores int, claims []Claim) allotment {
	n := len(claims)
	space := make([]int, 5*n)
	wants, limits, weights, parts, due := space[:n], space[n:2*n], space[2*n:3*n], space[3*n:4*n], space[4*n:]
	for i, c := range claims {
		wants[i] = c.wants() * core
		if !c.Partner {
			weights[i], limits[i] = c.Weight, max(limits[i], wants[i])
		} else if c.Wants > 0 {
			for _, l := range c.Loans {
				limits[l.Home] = cores * core
			}
		}
	}
	pour(cores*core, weights, limits, parts)
	copy(due, parts)
	for i, c := range claims {
		for _, l := range c.Loans {
			lent := min(parts[l.Home]/100*l.Percent, wants[i]-due[i], due[l.Home])
			due[i] += lent
			due[l.Home] -= lent
		}
	}
	left := cores * core
	for i := range due {
		due[i] = min(due[i], wants[i])
		left -= due[i]
	}
	left = pour(left, weights, wants, due)
	for i, c := range claims {
		if c.Partner {
			weights[i] = 1
		}
	}
	pour(left, weights, wants, due)
	return allotment{due, left > 0, borrowing(claims)}
}

// pour adds amount to levels in proportion to weights, without exceeding limits. It returns what did not fit.
func pour(amount int, weights, limits, levels []int) int {
	for amount > 0 {
		total, shared := 0, amount
		for i, w := range weights {
			if levels[i] < limits[i] {
				total += w
			}
		}
		if total == 0 {
			return amount
		}
		for i, w := range weights {
			if room := limits[i] - levels[i]; room > 0 && shared*w >= room*total {
				levels[i] += room
				amount -= room
			}
		}
		if amount < shared {
			continue // the others can have more
		}
		for i, w := range weights {
			if levels[i] < limits[i] {
				levels[i] += shared * w / total
			}
		}
		break
	}
	return 0
}

// lentTurn replaces aTurn while partners compete with homes, so that a home is never kept waiting for long.
const lentTurn = 5 * time.Minute

// returnsAfter is how long a home must have been without work for its next task to start ahead of any partner's turn.
// Shorter gaps occur between the tasks of one job.
const returnsAfter = 3 * time.Second

func (c *Claim) returns() bool { return !c.Partner && c.wants() > 0 && c.Workless >= returnsAfter }

// borrowing reports whether any partner has work.
func borrowing(claims []Claim) bool {
	return slices.ContainsFunc(claims, func(c Claim) bool { return c.Partner && c.Wants+c.Runs > 0 })
}

// ShareOf returns how claim i shares the machine while it may run that many tasks. The owner's rules allow most tasks
// now, and full tasks at best.
func ShareOf(claims []Claim, i, may, most, full int) Shared {
	own, homes, memory := claims[i], 0, uint64(0)
	for k, c := range claims {
		if !c.Partner {
			homes++
		}
		if k != i {
			memory += c.Memory
		}
	}
	if full <= 0 || !own.Partner && homes == 1 && !borrowing(claims) {
		return Shared{}
	}
	if own.Partner && most > 0 {
		full = most // a partner must not wait for cores that the owner is using
	}
	claims = slices.Clone(claims)
	claims[i].Wants = full // if it had work for all
	due := Due(full, claims)[i]
	s := Shared{Others: most - may, Due: max(due, 1), AllMemory: homes == 1}
	if own.Partner {
		s.Reserved, s.Agreed, s.Displaced = memory, len(own.Loans) > 0, due == 0
	}
	if s.Displaced {
		s.Due = core // deadlines are judged by the speed at which its tasks would resume
	}
	return s
}

// HasIdleTime reports whether partners without a share can get any cores.
func HasIdleTime(cores int, claims []Claim) bool { return allot(cores, claims).idle }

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
