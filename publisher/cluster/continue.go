package cluster

import (
	"context"
	"fmt"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Sweep is what a publisher needs in order to add tasks to a job or to run failed tasks again, with
// publisher.Plan.Extend and publisher.Plan.Retry.
type Sweep struct {
	First  protocol.JobView
	Specs  []*task.JobSpec // of the sweep's jobs, oldest first
	Rows   []table.Row     // without the tasks' outputs
	Failed [][]table.Row   // for each job, the failed rows that are not being computed again

	Forgotten []task.JobID // the jobs whose results were deleted, and are missing from Rows
}

// Sweep reads the sweep that a job belongs to. It fails unless the client's account may continue that sweep.
func (c *Client) Sweep(ctx context.Context, id task.JobID) (*Sweep, error) {
	if j, err := c.KeptJob(ctx, id); err != nil {
		return nil, err
	} else if j.Chain != nil || j.PartOf != nil {
		return nil, fmt.Errorf("job %s is a chain or part of one; edit its job files and submit them again (finished, unchanged steps are not recomputed)", id)
	}
	sw := &sweep{client: c, named: id, exitsOnly: true}
	if err := sw.update(ctx); err != nil {
		return nil, err
	}
	s := &Sweep{First: sw.jobs[0].view, Rows: sw.Table().Rows, Forgotten: sw.forgotten}
	if !c.Owns(s.First) {
		return nil, publisher.CodeNotAllowed.Errorf("job %s belongs to another account, and only its publisher can continue it; give the publisher's key with --account", id)
	}
	if !s.First.Continues.IsZero() {
		return nil, publisher.CodeForgotten.Errorf("the first job of this sweep, %s, has been forgotten (deleted); submit a new job", s.First.Continues)
	}
	failed := sw.failed()
	for _, j := range sw.jobs {
		s.Specs, s.Failed = append(s.Specs, j.spec), append(s.Failed, failed[j.view.Job])
	}
	return s, nil
}

// failed returns the failed rows that are not being computed again, by job.
func (sw *sweep) failed() map[task.JobID][]table.Row {
	rows := sw.Table().Rows
	for _, j := range sw.jobs {
		for _, r := range j.rows {
			if r.State == table.Waiting && publisher.Running.Is(j.view.State) {
				rows[r.Index] = r
			}
		}
	}
	failed := map[task.JobID][]table.Row{}
	for _, r := range rows {
		if r.State == table.Failed {
			failed[r.Job] = append(failed[r.Job], r)
		}
	}
	return failed
}

// Warnings say whether the sweep lacks deleted results, and whether continuing it with the plans would mix results
// that were computed differently.
func (s *Sweep) Warnings(plans ...*publisher.Plan) (warnings []string) {
	warnings = table.Table{Forgotten: s.Forgotten}.Warnings()
	for _, p := range plans {
		if changed := (table.Table{Rows: s.Rows}).Changes(&p.Spec); changed != "" {
			return append(warnings, fmt.Sprintf("This job differs from the sweep's earlier jobs in %s, and their results are not recomputed. "+
				"For uniform results, submit the whole sweep again with sheaf job submit.", changed))
		}
	}
	return warnings
}

// Continue submits a plan as the next job of a sweep. The job inherits the sweep's project and retention period. say
// receives remarks about slow uploads.
func (c *Client) Continue(ctx context.Context, s *Sweep, plan *publisher.Plan, say func(format string, args ...any)) (task.JobID, error) {
	plan.Project = s.First.Project
	if r := s.First.Retention; plan.Keep == 0 && r != nil && r.Cause == protocol.ForgetKeep {
		plan.Keep = RetentionPeriod(s.First)
	}
	return c.account.Submit(ctx, plan, 0, say)
}
