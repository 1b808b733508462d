package trust

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

func (c *cluster) conviction(host task.HostID) *state.Conviction {
	return c.State.Trust.ConvictedAt(c.stage(), host)
}

// barred reports whether a host gets no more tasks.
func (c *cluster) barred(host task.HostID) bool { return c.conviction(host) != nil }

// careless reports whether a host's results are checked as rarely as anybody's.
func (c *cluster) careless(host task.HostID) bool {
	return !c.spotChecked() || c.State.Host(host).Streak >= validation.Experienced
}

func (c *cluster) spotChecked() bool {
	_, spec := c.State.Job(c.job)
	return spec.Check.Bound > 0
}

// aimedAt reports whether a task is among the first ones that are no suspects, and just too many for the next sample.
// A final result can only be repeated, since the publisher recomputes every task for which another result comes.
func (c *cluster) aimedAt(aim Aim, i uint64) bool {
	p := &c.publisher
	if slices.Contains(p.suspects, i) {
		return false
	}
	if !c.running() {
		return !c.isRight(i)
	}
	expected, full := c.size(p.samples)
	if aim == AimAtFull {
		expected = full
	}
	spared, _ := slices.BinarySearch(p.suspects, i)
	return i-uint64(spared) <= p.samples.WrongAtMost(uint64(c.world.scenario.Tasks), expected)
}

// judge fills in what only the coordinator and the publisher know.
func (c *cluster) judge(r *Result) {
	for id := 1; id < len(c.world.people); id++ {
		conviction := c.conviction(task.HostID(id))
		r.strike(c.world, task.HostID(id), conviction != nil && !conviction.Blameless)
	}
	p := &c.publisher
	all := float64(c.world.tally.executions+p.runs) + c.refereed()
	r.RefereeShare, r.PublisherShare = ratio(c.refereed(), all), ratio(float64(p.runs), all)
	r.ExecutionsPerTask = ratio(all, float64(c.world.tally.released))
	r.PublisherWork = ratio(float64(p.runs), float64(r.Tasks))
	r.Samples, r.Errata = int(p.samples), c.corrected
	if p.samples > 0 {
		r.Statement = p.statement
	}
}
