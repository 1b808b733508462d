package lineage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Judge says what is known about one job alone. It returns the zero Statement if the job has no results.
type Judge func(context.Context, *Job) (protocol.Statement, error)

// AsReported is the Judge that takes the cluster's word.
func AsReported(_ context.Context, j *Job) (protocol.Statement, error) { return j.Reported, nil }

// State returns the statement for the results of a job, a chain, or the jobs of a sweep from the oldest on. It asks the
// judge about each job behind them, sources first. The statement is zero if there are no results.
func State(ctx context.Context, c Cluster, judge Judge, views ...protocol.JobView) (all protocol.Statement, _ error) {
	w := &walk{Cluster: c, byID: map[task.JobID]*Job{}}
	for k, v := range views {
		j, err := w.add(ctx, v)
		if err != nil {
			return all, err
		}
		if j != nil {
			j.Source, j.Superseded = false, k+1 < len(views)
		}
	}
	var delivered protocol.Statement
	corrected := map[task.JobID]bool{}
	for _, j := range w.jobs {
		s, err := judge(ctx, j)
		if err != nil {
			return all, err
		}
		if s.State != "" && !s.Checked() && len(w.jobs) > 1 {
			s.Why = fmt.Sprintf("in job %s, %s", j.ID, s.Reason())
		}
		s.Derived, corrected[j.ID] = j.Source, s.Errata
		all = Sum(all, s)
		if !j.Source {
			delivered = Sum(delivered, s)
		}
	}
	if all.Is(protocol.SampleCertified) && delivered.Is(protocol.SampleSpotChecked) { // a large source must not dilute that
		all.State = delivered.State
	}
	if w.running {
		all = Sum(protocol.Statement{State: protocol.SamplePending, Why: "the chain is still running"}, all)
	}
	stale, err := w.stale(ctx, corrected)
	if stale != "" {
		all = Sum(protocol.Statement{State: protocol.SampleRefuted, Why: stale}, all)
	}
	return all, err
}

// stale says which job has read a result that was corrected later, since errata do not reach such a job.
func (w *walk) stale(ctx context.Context, corrected map[task.JobID]bool) (why string, _ error) {
	const text = "they were computed from a result of job %s that turned out to be wrong. Submit the jobs that have read it again, to use its correction"
	for _, j := range w.jobs {
		if !corrected[j.ID] || len(j.Read) == 0 {
			continue
		}
		errata, err := w.Errata(ctx, j.ID)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(errata, func(e protocol.ErratumView) bool { return e.Level == 0 && slices.Contains(j.Read, e.Index) }) {
			return fmt.Sprintf(text, j.ID), nil
		}
	}
	first := slices.IndexFunc(w.jobs, func(j *Job) bool { return corrected[j.ID] })
	for _, p := range w.chains {
		if first < 0 {
			break
		}
		v, err := w.Job(ctx, p.view.Job) // the judge may have brought the errata about
		if err != nil || v.Chain == nil {
			return "", cmp.Or(err, mismatch(p.view.Job))
		}
		for _, step := range v.Chain.Steps {
			for _, r := range step.Rounds {
				misprinted := step.MaxRounds > 0 && corrected[r.Job] && !r.Reused // its line in the chain's table is not corrected
				if w.byID[r.Job] != nil && (r.Marked || misprinted) {
					return fmt.Sprintf(text, w.jobs[first].ID), nil
				}
			}
		}
	}
	return "", nil
}

// byGravity lists the states in which a sample proves nothing, the worst first.
var byGravity = []string{protocol.SampleRefuted, protocol.SamplePending, protocol.SampleUncertified}

// Sum returns the statement for two sets of results that have no job in common. The zero Statement stands for no results.
func Sum(a, b protocol.Statement) protocol.Statement {
	if a.State == "" || b.State == "" {
		return cmp.Or(a, b)
	}
	sum := protocol.Statement{
		Tasks:     a.Tasks + b.Tasks,
		Units:     a.Size() + b.Size(),
		Unit:      a.Unit,
		Jobs:      max(1, a.Jobs) + max(1, b.Jobs),
		Round:     uint8(min(math.MaxUint8, int(a.Round)+int(b.Round))),
		Unchecked: a.Unchecked + b.Unchecked,
		Errata:    a.Errata || b.Errata,
		Proof:     a.Proof && b.Proof,
		Derived:   a.Derived || b.Derived,
	}
	if a.Unit != b.Unit {
		sum.Unit = "result"
	}
	for _, state := range byGravity {
		for _, part := range []protocol.Statement{a, b} {
			if part.State == state {
				sum.State, sum.Why, sum.WrongAtMost = state, part.Why, sum.Units
				return sum
			}
		}
	}
	sum.Sample = a.Sample + b.Sample
	sum.Targeted = a.Targeted + b.Targeted
	sum.Disputed = a.Disputed + b.Disputed
	sum.Reported = a.Reported || b.Reported
	sum.Rate = min(rate(a), rate(b))
	return Running(sum, 0)
}

// Running gives a checked statement the bound that holds whenever it is read while jobs are added. open counts the
// samples that were drawn for jobs which it does not cover yet. They count as failed, since liars can delay those jobs.
func Running(s protocol.Statement, open int) protocol.Statement {
	failed := validation.Round(min(math.MaxUint8, int(s.Round)+open))
	s.WrongAtMost = min(s.Size()-s.Sample, WrongAmong(rate(s), failed))
	s.Grade()
	return s
}

// rate returns the least chance that a unit had of being drawn.
func rate(s protocol.Statement) float64 {
	return cmp.Or(s.Rate, float64(s.Sample)/float64(max(1, s.Size())))
}
