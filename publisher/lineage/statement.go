package lineage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Judge says what is known about one job alone. It returns the zero Statement if the job has no results.
type Judge func(context.Context, *Job) (protocol.Statement, error)

// AsReported is the Judge that takes the cluster's word.
func AsReported(_ context.Context, j *Job) (protocol.Statement, error) { return j.Reported, nil }

// State returns the statement for the results of a job, a chain, or the jobs of a sweep from the oldest on. It asks the
// judge about each job behind them, sources first. The statement is zero if there are no results.
func State(ctx context.Context, c Cluster, judge Judge, views ...protocol.JobView) (none protocol.Statement, _ error) {
	w := &walk{Cluster: c, byID: map[task.JobID]*Job{}, chains: map[task.JobID]*chain{}}
	for k, v := range views {
		j, err := w.add(ctx, v)
		if err != nil {
			return none, err
		}
		if j != nil {
			j.Source, j.Superseded = false, k+1 < len(views)
		}
	}
	var total Total
	if w.running {
		total.Add(protocol.Statement{State: protocol.SamplePending, Why: "the chain is still running"})
	}
	corrected := map[task.JobID]bool{}
	for _, j := range w.jobs {
		s, err := judge(ctx, j)
		if err != nil {
			return none, err
		}
		if s.State != "" && !s.Checked() && len(w.jobs) > 1 {
			s.Why = fmt.Sprintf("in job %s, %s", j.ID, s.Reason())
		}
		s.Derived, corrected[j.ID] = j.Source, s.Errata
		total.Add(s)
	}
	stale, err := w.stale(ctx, corrected)
	if stale != "" {
		total.Add(protocol.Statement{State: protocol.SampleRefuted, Why: stale})
	}
	return total.Statement(), err
}

// stale says which job has read a result that was corrected later, since errata do not reach such a job.
func (w *walk) stale(ctx context.Context, corrected map[task.JobID]bool) (why string, _ error) {
	const text = "they were computed from a result of job %s that turned out to be wrong. %s"
	for _, j := range w.jobs {
		if !corrected[j.ID] || len(j.Read) == 0 {
			continue
		}
		errata, err := w.Errata(ctx, j.ID)
		if err != nil {
			return "", err
		}
		read := slices.Sorted(slices.Values(j.Read))
		if slices.ContainsFunc(errata, func(e protocol.ErratumView) bool {
			_, found := slices.BinarySearch(read, e.Index)
			return found && e.Level == 0
		}) {
			return fmt.Sprintf(text, j.ID, "Fetch that job, and name its corrected files in the input column"), nil
		}
	}
	first := slices.IndexFunc(w.jobs, func(j *Job) bool { return corrected[j.ID] })
	for id := range w.chains {
		if first < 0 {
			break
		}
		v, err := w.Job(ctx, id) // the judge may have brought the errata about
		if err != nil || v.Chain == nil {
			return "", cmp.Or(err, mismatch(id))
		}
		for _, step := range v.Chain.Steps {
			for _, r := range step.Rounds {
				misprinted := step.MaxRounds > 0 && corrected[r.Job] && !r.Reused // its line in the chain's table is not corrected
				if w.byID[r.Job] != nil && (r.Marked || misprinted) {
					return fmt.Sprintf(text, w.jobs[first].ID, "Submit the chain again"), nil
				}
			}
		}
	}
	return "", nil
}
