package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// overrunsEvery is how often a watched job is checked for overruns.
const overrunsEvery = 5 * time.Second

// Overruns describes the undecided tasks of a running job or chain whose attempts a limit has stopped, by the unchecked
// word of their hosts. Once the job lacks machines, it also describes attempts that failed for other reasons. It counts only recent ones, and returns nothing unless the client's account is the publisher.
func (c *Client) Overruns(ctx context.Context, j protocol.JobView) (kinds []Failure, err error) {
	if j.Chain != nil {
		j = c.CurrentJob(ctx, j)
	}
	if !c.Owns(j) || !publisher.Running.Is(j.State) || j.Progress == nil || j.Progress.Attempts == j.Progress.Returned {
		return nil, nil
	}
	level := j.Progress.Level
	stopped, err := account.Get[[]protocol.ResultView](ctx, c.account, fmt.Sprintf("%s/levels/%d/stopped", protocol.JobPath(j.Job), level))
	if err != nil || len(stopped) == 0 {
		return nil, err
	}
	spec, err := c.Spec(ctx, j.Job)
	if err != nil {
		return nil, err
	}
	for _, r := range stopped {
		kinds = c.addError(ctx, j, level, r, kinds)
	}
	c.addAgain(ctx, j.Job, kinds)
	for i, e := range kinds {
		limit := overrun.Find(spec.LimitsOf(level), spec.MeterOf(level), e.Exit, e.message())
		switch {
		case limit.Advice(level > 0) == "" && j.Blocked == "no-machines":
			kinds[i].Advice = "No volunteer who could try these tasks again is online. If the log shows a fault in the program, cancel the job, and submit a corrected one."
		case limit.Setting == "":
			kinds[i].Advice = limit.Advice(level > 0)
		case level > 0 || j.PartOf != nil: // job retry does not apply
			kinds[i].Advice = limit.Advice(level > 0) + " Then cancel the job and submit it again."
		default:
			kinds[i].Advice = fmt.Sprintf("A task is limited to %s (limits.%s). To raise that and keep the finished tasks, run: sheaf job cancel %s --server %s; then: sheaf job retry %[3]s --server %[4]s --%[2]s LIMIT",
				limit.Value, limit.Setting, j.Job, c.account.Servers())
		}
	}
	return slices.DeleteFunc(kinds, func(e Failure) bool { return e.Advice == "" }), nil
}

// NewOverruns takes the job's latest view, and returns the Overruns that it has not reported yet.
func (o *Obstacles) NewOverruns(ctx context.Context, j protocol.JobView) (kinds []Failure) {
	if time.Since(o.askedOverruns) < overrunsEvery {
		return nil
	}
	o.askedOverruns = time.Now()
	found, _ := o.client.Overruns(ctx, j) // the next check tries again
	for _, e := range found {
		if !o.overruns[e.Advice] {
			kinds, o.overruns[e.Advice] = append(kinds, e), true
		}
	}
	return kinds
}
