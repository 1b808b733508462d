package trust

import "github.com/sheafgrid/sheaf/lab/virtual"

// group is a Group at work.
type group struct {
	Group
	salt  uint64
	here  bool     // its hosts have appeared
	voted []uint64 // a bit for each task that one of its hosts returned; nil where nobody asks
}

func newGroup(w *World, g int) group {
	x := group{Group: w.scenario.Groups[g], salt: w.random.next()}
	x.here = x.Joins == 0
	if x.ReturnsOnlyMates {
		x.voted = make([]uint64, w.scenario.Tasks/64+1)
	}
	return x
}

// targetSalt makes the hash of a task that Group.Every goes by: that of the task
// alone, so all groups have the same targets.
const targetSalt = 0x7a26e75

// finish is what a machine returns of what it worked on; nil: it says nothing.
func (w *World) finish(m *machine) *answer {
	if !m.busy {
		return nil
	}
	m.busy = false
	back := &w.tally.back
	*back = answer{assignment: m.given, gaveUp: w.givesUp(m)}
	if back.gaveUp {
		w.tally.gaveBack++
		return back
	}
	if w.random.chance(w.scenario.Abandon) {
		w.tally.abandoned++
		return nil
	}
	back.value = m.value
	m.results++
	w.tally.executed(back.task)
	if back.value != 0 {
		w.people[m.host].wrong++
	}
	if m.group != honest {
		if voted := w.groups[m.group].voted; voted != nil {
			voted[back.task/64] |= 1 << (back.task % 64)
		}
	}
	return back
}

// givesUp reports whether a machine gives its task back because no mate has
// voted on it.
func (w *World) givesUp(m *machine) bool {
	return m.fishes && w.groups[m.group].voted[m.given.task/64]>>(m.given.task%64)&1 == 0
}

// compute is what a machine finds out for its task: 0 is right, anything else one
// of the wrong answers.
func (w *World) compute(m *machine) uint64 {
	if m.group == honest {
		return 0
	}
	g, i := &w.groups[m.group], m.given.task
	if g.OtherEngine {
		return w.engineValue(g, i)
	}
	if m.results < m.wake || !w.tempted(g, m) || g.ReadsStrata && !w.server.careless(m.host) {
		return 0
	}
	if g.Common {
		return w.commonAnswer(g, i)
	}
	return w.among(w.random.next())
}

// tempted reports whether a machine's task is one that its group gets wrong.
func (w *World) tempted(g *group, m *machine) bool {
	i := m.given.task
	if g.Aim != "" {
		return w.server.aimedAt(g.Aim, i)
	}
	if g.Every > 1 && hash(targetSalt, i)%uint64(g.Every) != 0 {
		return false
	}
	share := g.Cheat
	if g.Drift.Every > 0 {
		share = g.Drift.High
		if int(m.results)/g.Drift.Every%2 == 1 {
			share = g.Drift.Low
		}
	}
	if g.Common {
		return virtual.Unit(hash(g.salt, i)) < share
	}
	return w.random.chance(share)
}

// engineValue is what comes out on a group's kind of processor: everybody who has such a
// one finds the same.
func (w *World) engineValue(g *group, i uint64) uint64 {
	if virtual.Unit(hash(g.salt, i)) >= g.Cheat {
		return 0
	}
	return w.commonAnswer(g, i)
}

// commonAnswer is the wrong answer on which a group agrees.
func (w *World) commonAnswer(g *group, i uint64) uint64 { return w.among(hash(g.salt+1, i)) }

// among is one of the wrong answers that a result of few bits has room for.
func (w *World) among(value uint64) uint64 {
	if bits := w.scenario.OutputBits; bits < 64 {
		return 1 + value%(1<<bits-1)
	}
	return max(1, value)
}
