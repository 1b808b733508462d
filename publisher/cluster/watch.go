package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// pollEvery is how often a running job is polled.
const pollEvery = 500 * time.Millisecond

// Watch waits until a job has ended, and checks its results; see publisher.Backend.
func (c *Client) Watch(ctx context.Context, id task.JobID, progress func(publisher.Status)) (status publisher.Status, err error) {
	defer markInterrupted(ctx, &err)
	status, err = c.Await(ctx, id, progress)
	if err != nil {
		return status, err
	}
	var report referee.Report
	if status.State == publisher.Cancelled { // its results are checked if somebody reads them
		report.Statement, err = c.Statement(ctx, status.View)
	} else {
		report, err = c.checkUpTo(ctx, status.View)
	}
	if err != nil {
		return status, err
	}
	status.Statement = report.Statement
	if j, err := c.Job(ctx, id); err == nil { // the sample may have certified, corrected or refuted the job
		status.View = j
	}
	if err := report.Err(); err != nil {
		return status, err
	}
	return status, c.Outcome(ctx, status.View)
}

// checkUpTo checks a job together with the earlier jobs of its sweep that have ended.
func (c *Client) checkUpTo(ctx context.Context, j protocol.JobView) (referee.Report, error) {
	var earlier []protocol.JobView
	if !j.Continues.IsZero() {
		all, err := c.jobsOfSweep(ctx, j.Job)
		if err != nil {
			return referee.Report{}, err
		}
		earlier = slices.DeleteFunc(all, func(v protocol.JobView) bool {
			return v.Job == j.Job || v.Submitted > j.Submitted || v.Forgotten() || publisher.Running.Is(v.State)
		})
	}
	return c.Check(ctx, table.Reader{}, append(earlier, j)...)
}

// Await is the job's referee until it has ended. Unlike Watch, it says nothing about the results.
func (c *Client) Await(ctx context.Context, id task.JobID, progress func(publisher.Status)) (status publisher.Status, err error) {
	attendance := c.attendance()
	defer attendance.end()
	c.account.Watched.Add(1)
	defer c.account.Watched.Add(-1)
	err = c.poll(ctx, id, func() (bool, error) {
		j, err := c.Job(ctx, id)
		if err != nil {
			return false, err
		}
		attendance.see(ctx, j)
		status = publisher.StatusOf(j)
		if progress != nil {
			progress(status)
		}
		return status.State == publisher.Running, nil
	})
	return status, err
}

// poll calls check at once, and then every pollEvery or less often, for as long as check asks for more.
func (c *Client) poll(ctx context.Context, id task.JobID, check func() (more bool, err error)) error {
	pause := c.account.Pacer(ctx, id, pollEvery)
	for {
		more, err := check()
		if err != nil || !more {
			return err
		}
		if !pause() {
			return ctx.Err()
		}
	}
}

// Outcome returns nil if a job that has ended was successful. For a chain, it also checks the final steps' tasks.
func (c *Client) Outcome(ctx context.Context, j protocol.JobView) error {
	err := publisher.StatusOf(j).Err()
	if publisher.CodeOf(err) == publisher.CodeTasksFailed && c.failuresCorrected(ctx, j) {
		err = nil
	}
	if publisher.CodeOf(err) == publisher.CodeTasksFailed {
		return fmt.Errorf("%w; see them with: sheaf job show %s --server %s", err, j.Job, c.account.Servers())
	}
	if err == nil {
		err = c.FailedRequests(ctx, j)
	}
	if err != nil || j.Chain == nil {
		return err
	}
	chain, err := c.chain(ctx, j.Job)
	if err != nil {
		return err
	}
	final := publisher.FinalSteps(chain)
	for _, step := range j.Chain.Steps {
		if step.MaxRounds == 0 && len(step.Rounds) == 1 && slices.Contains(final, step.Name) {
			job, err := c.Job(ctx, step.Rounds[0].Job)
			if err == nil {
				job.Chain = nil // chains do not nest, whatever the coordinator says
				err = c.Outcome(ctx, job)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", step.Name, err)
			}
		}
	}
	return nil
}

// FailedRequests applies publisher.FailedRequests to a job that is done, or to the latest job of each step of a chain.
func (c *Client) FailedRequests(ctx context.Context, j protocol.JobView) error {
	if !publisher.Done.Is(j.State) || j.Forgotten() || j.Withheld() {
		return nil
	}
	if j.Chain == nil {
		return c.failedRequests(ctx, j.Job)
	}
	for _, step := range j.Chain.Steps {
		if n := len(step.Rounds); n > 0 {
			if err := c.failedRequests(ctx, step.Rounds[n-1].Job); err != nil {
				return fmt.Errorf("%s: %w", step.Name, err)
			}
		}
	}
	return nil
}

func (c *Client) failedRequests(ctx context.Context, id task.JobID) error {
	spec, err := c.Spec(ctx, id)
	if err != nil || !table.AnswersRequests(spec) {
		return err
	}
	t, err := c.readSweep(ctx, id, TableOptions{})
	return cmp.Or(err, publisher.FailedRequests(t.Table))
}

// failuresCorrected reports whether errata have made up for all of a job's failed tasks, which its view still counts.
func (c *Client) failuresCorrected(ctx context.Context, j protocol.JobView) bool {
	var failed uint64
	for _, l := range j.Levels {
		failed += l.Errors + l.Failed
	}
	if j.Errata < failed {
		return false
	}
	errata, _ := c.account.Errata(ctx, j.Job) // without them, the failures stand
	for _, e := range errata {
		if e.Now.Exit != 0 {
			return false
		}
		if e.Was.Exit != 0 {
			failed--
		}
	}
	return failed == 0
}

// CurrentJob returns a running job of a chain. If there is none, or it cannot be read, it returns the chain itself.
func (c *Client) CurrentJob(ctx context.Context, chain protocol.JobView) protocol.JobView {
	for _, s := range chain.Chain.Steps {
		if n := len(s.Rounds); n > 0 && publisher.Running.Is(s.Rounds[n-1].State) {
			if j, err := c.Job(ctx, s.Rounds[n-1].Job); err == nil {
				return j
			}
			break
		}
	}
	return chain
}

// How long AwaitReuse waits after the latest reused job, and in total.
const (
	reuseQuiet    = 300 * time.Millisecond
	reusePatience = 5 * time.Second
)

// AwaitReuse waits briefly while a new chain reuses the jobs of earlier chains, and returns its steps. It returns nil
// if the chain cannot be read.
func (c *Client) AwaitReuse(ctx context.Context, id task.JobID) []protocol.StepView {
	began, changed, reused := time.Now(), time.Now(), 0
	for {
		j, err := c.Job(ctx, id)
		if err != nil || j.Chain == nil {
			return nil
		}
		if j.Chain.Reused > reused {
			changed, reused = time.Now(), j.Chain.Reused
		}
		if !publisher.Running.Is(j.State) || time.Since(changed) >= reuseQuiet || time.Since(began) >= reusePatience {
			return j.Chain.Steps
		}
		time.Sleep(reuseQuiet / 6)
	}
}

// YieldsToOthers reports whether a guest's job has to wait because other classes of projects have work. It reports
// false if that cannot be found out.
func (c *Client) YieldsToOthers(ctx context.Context, j protocol.JobView) bool {
	var shares protocol.SharesView
	if j.Class == charter.Guest && c.account.Remote.GetJSON(ctx, protocol.PathShares, &shares, nil) == nil {
		for _, class := range shares.Classes {
			if class.Class != charter.Guest && class.Waiting > 0 {
				return true
			}
		}
	}
	return false
}
