package cluster

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// obstaclePatience is the time between checks. Most waits that need no action end sooner.
const obstaclePatience = 30 * time.Second

// Obstacles finds out why a job is not advancing, for a user who sees only its results.
type Obstacles struct {
	client    *Client
	checked   time.Time
	progress  protocol.Progress // at that time
	reason    string            // the last one reported
	disagreed bool

	askedOverruns time.Time
	overruns      map[string]bool // the advice that was given
}

// Obstacles starts to look for the obstacles of one job.
func (c *Client) Obstacles() *Obstacles {
	return &Obstacles{client: c, checked: time.Now(), askedOverruns: time.Now(), overruns: map[string]bool{}}
}

// Check takes the job's latest view, and describes the obstacles that it has not reported yet.
func (o *Obstacles) Check(ctx context.Context, j protocol.JobView) (notes []string) {
	if !publisher.Running.Is(j.State) || time.Since(o.checked) < obstaclePatience {
		return nil
	}
	o.checked = time.Now()
	if j.Chain != nil {
		j = o.client.CurrentJob(ctx, j)
	}
	if j.Progress == nil { // only the publisher sees it
		return nil
	}
	stalled := j.Progress.Attempts == 0 || *j.Progress == o.progress
	o.progress = *j.Progress
	if !o.disagreed {
		found, _ := o.client.Disagreements(ctx, j) // the next check tries again
		for _, d := range found {
			if d.Failed > 0 || stalled && d.Undecided > 0 {
				notes, o.disagreed = append(notes, "Volunteers' results differ: "+d.Where+". "+d.Advice), true
			}
		}
	}
	for _, e := range o.NewOverruns(ctx, j) {
		notes = append(notes, "Volunteers report that attempts are ending without a result; sheaf job show has the unchecked log. "+e.Advice)
	}
	idle := j.Progress.Attempts == j.Progress.Returned
	if stalled && (idle || j.Helps != "") && j.WaitsFor != o.reason {
		o.reason = j.WaitsFor
		notes = append(notes, terminal.Printable(j.WaitsFor))
		if j.Helps != "" {
			notes = append(notes, "What would help: "+terminal.Printable(j.Helps))
		}
	}
	return notes
}
