package trust

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

func (c *cluster) conviction(host task.HostID) *state.Conviction {
	return c.State.Trust.ConvictedAt(c.State.CurrentStage(c.job), host)
}

// barred reports whether a host gets no more tasks.
func (c *cluster) barred(host task.HostID) bool { return c.conviction(host) != nil }

// careless reports whether a host's results are checked as rarely as anybody's.
func (c *cluster) careless(host task.HostID) bool {
	return c.world.scenario.Check.Kind != Bound || c.State.Host(host).Streak >= validation.Experienced
}

// judge fills in what only the coordinator and the publisher know.
func (c *cluster) judge(r *Result) {
	for id := 1; id < len(c.world.people); id++ {
		conviction := c.conviction(task.HostID(id))
		r.strike(c.world, task.HostID(id), conviction != nil && !conviction.Blameless)
	}
	p, tasks := &c.publisher, uint64(r.Tasks)
	all := float64(c.world.tally.executions+p.runs) + c.refereed()
	r.EngineFaults = c.faults
	r.RefereeShare, r.PublisherShare = ratio(c.refereed(), all), ratio(float64(p.runs), all)
	r.ExecutionsPerTask = ratio(all, float64(c.world.tally.released))
	r.Samples, r.Sample, r.Certified = int(p.samples), p.certificate.Sample, p.certificate.Sample > 0
	if r.Certified {
		r.BoundMax = ratio(float64(validation.Round(p.certificate.Round).WrongAtMost(tasks, r.Sample)), float64(tasks))
		r.EstimatorBias -= r.AcceptedWrongRate // a sample without mismatches estimates that nothing is wrong
	}
}
