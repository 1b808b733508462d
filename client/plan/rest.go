package plan

import (
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

// A machine that could start no further task has no reason to poll. It asks for a rest, and skips its routine calls
// for as long as the reply allows. The rest ends early when the machine has a result or a free core, or is resumed.

const (
	longestRest = time.Duration(protocol.MaxRest) * time.Millisecond
	// restGrowth is how many times its age a task of unknown length is expected to go on.
	restGrowth = 4
)

// paused reports whether no task may run.
func (p *planner) paused() bool { return p.soon == 0 || p.idle.Code != "" }

// occupied reports whether the machine computes, and could not start another task if it had one.
func (p *planner) occupied(want int) bool {
	running := p.cores - p.free()
	return running > 0 && (running >= p.soon || want == 0)
}

// nextRoutineCall returns when to call with nothing to say.
func (p *planner) nextRoutineCall(want int) time.Time {
	c := &p.queue.Contact
	if c.RestUntil.After(c.NotAfter) && (p.paused() || !c.Paused && p.occupied(want)) {
		return c.RestUntil
	}
	return c.NotAfter
}

// rest returns the length of the rest to ask for. It ends with the first running task, so that a coordinator soon misses
// a machine that is switched off in the middle of short tasks.
func (p *planner) rest(want int) time.Duration {
	switch {
	case p.paused():
		return longestRest
	case !p.occupied(want):
		return 0
	}
	rest := longestRest
	for i := range p.queue.Attempts {
		a := &p.queue.Attempts[i]
		kind, changes := p.gone[i]
		if runs := a.Stage == StageRunning && !changes || changes && kind == Resume || p.starting[i]; !runs {
			continue
		}
		left, known := p.queue.Paces.Of(a.Program).Left(&a.Progress, a.Saved)
		if !known {
			left = restGrowth * min(a.Progress.Ran, longestRest)
		}
		rest = min(rest, left)
	}
	return rest
}
