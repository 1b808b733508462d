package tables

import (
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// sweep is a job together with the jobs that extend or retry it.
type sweep struct {
	cluster.JobTable
	first protocol.JobView
}

// readSweep reads the sweep that a job belongs to. It fails unless the session's account may continue that sweep.
func readSweep(ctx context.Context, s *cli.Session, id task.JobID) (*sweep, error) {
	if j, err := s.KeptJob(ctx, id); err != nil {
		return nil, err
	} else if j.Chain != nil || j.PartOf != nil {
		return nil, fmt.Errorf("job %s is a chain or part of one; edit its job files and submit them again (finished, unchanged steps are not recomputed)", id)
	}
	read, err := s.ReadExits(ctx, id)
	if err != nil {
		return nil, err
	}
	first := read.Jobs[0].View
	if !s.Owns(first) {
		return nil, publisher.CodeNotAllowed.Errorf("job %s belongs to another account, and only its publisher can continue it; give the publisher's key with --account", id)
	}
	if !first.Continues.IsZero() {
		return nil, publisher.CodeForgotten.Errorf("the first job of this sweep, %s, has been forgotten (deleted); submit a new job", first.Continues)
	}
	return &sweep{read, first}, nil
}

// unsolved returns the latest tasks of the wanted points, by job, if they have failed or a cancellation has left them
// without a result. wanted gets the row that the table shows.
func (sw *sweep) unsolved(wanted func(*table.Row) bool) map[task.JobID][]table.Row {
	rows, seen := map[task.JobID][]table.Row{}, make([]bool, len(sw.Table.Rows))
	for _, j := range slices.Backward(sw.Jobs) {
		resumable := publisher.Cancelled.Is(j.View.State) && !j.View.Refuted()
		for _, r := range j.Rows {
			shown := &sw.Table.Rows[r.Index]
			open := r.State == table.Failed || resumable && (shown.State == table.Waiting || shown.State == table.Failed)
			if open && !seen[r.Index] && wanted(shown) {
				rows[r.Job] = append(rows[r.Job], r)
			}
			seen[r.Index] = true
		}
	}
	return rows
}

func isWaiting(r table.Row) bool { return r.State == table.Waiting }

// warnings say whether the sweep lacks deleted results, what continuing cannot make up for in its cancelled jobs, and
// whether the plans would mix results that were computed differently.
func (sw *sweep) warnings(plans ...*publisher.Plan) (warnings []string) {
	warnings = table.Table{Forgotten: sw.Table.Forgotten}.Warnings()
	for _, j := range sw.Jobs {
		switch v := j.View; {
		case !publisher.Cancelled.Is(v.State):
		case v.Refuted():
			warnings = append(warnings, fmt.Sprintf("Job %s has wrong results, so its unfinished tasks are not continued. Submit the whole sweep again.", v.Job))
		case v.Reason != "":
			warnings = append(warnings, fmt.Sprintf("An operator cancelled job %s, and may cancel its continuation too. Reason: %q", v.Job, v.Reason))
		}
	}
	results := sw.Table
	if !publisher.Running.Is(sw.Job.State) { // waiting rows will never have a result to mix with
		results.Rows = slices.DeleteFunc(slices.Clone(results.Rows), isWaiting)
	}
	for _, p := range plans {
		if changed := results.Changes(&p.Spec); changed != "" {
			return append(warnings, fmt.Sprintf("This job differs from the sweep's earlier jobs in %s, and their results are not recomputed. "+
				"For uniform results, submit the whole sweep again with sheaf job submit.", changed))
		}
	}
	return warnings
}

// WarnOfPartialSource warns if a chain reads one job of a larger sweep. It is only a remark, so errors are ignored.
func WarnOfPartialSource(a *app, s *cli.Session, j protocol.JobView) {
	if j.Calls > 0 && !a.JSON { // the Python package reads packed results itself
		a.Warn("after: job %s is packed, so each result holds several calls. With partial, a failed call takes the others in its task with it.", j.Job)
	}
	others, _ := s.OtherJobs(a.Context, j)
	if len(others) > 0 {
		a.Warn("after: job %s is only a part of its sweep. The chain reads %s only if listed there too.", j.Job, table.JobsText(others))
	}
}
