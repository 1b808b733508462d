package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

// newReferee returns the referee of the account's jobs, or nil if the user has turned the sample off.
func (c *Client) newReferee() *referee.Referee {
	size := c.account.Config.Sample
	if size < 0 {
		return nil
	}
	return referee.New(c.account, referee.Config{Sample: uint64(size), Say: c.logf, Progress: func(done, all uint64) {
		if c.SampleProgress != nil {
			c.SampleProgress(done, all)
		}
	}})
}

// WillWait says that the caller is going to wait for the jobs that it submits, so that even the quickest job is sampled
// before its results become final.
func (c *Client) WillWait() { c.account.Attends = c.referee() != nil && c.referee().Ready() }

func (c *Client) submitted(id task.JobID, spec []byte, strict bool, blobs []publisher.Blob) {
	if r := c.referee(); r != nil {
		r.Submitted(id, spec, strict)
		r.Offer(blobs)
	}
}

// attendance makes the client the referee of the running jobs that it waits for.
type attendance struct {
	client *Client
	stops  map[task.JobID]func()
}

func (c *Client) attendance() *attendance { return &attendance{c, map[task.JobID]func(){}} }

// see attends a job if it is the account's own, and neither it nor its chain is attended yet.
func (a *attendance) see(ctx context.Context, j protocol.JobView) {
	r := a.client.referee()
	attended := a.stops[j.Job] != nil || j.PartOf != nil && a.stops[j.PartOf.Chain] != nil
	if !attended && r != nil && r.Ready() && a.client.Owns(j) && publisher.Running.Is(j.State) {
		a.stops[j.Job] = r.Follow(ctx, j)
	}
}

func (a *attendance) end() {
	for _, stop := range a.stops {
		stop()
	}
	clear(a.stops)
}

// certify samples those of the jobs that are the account's own, and logs what that shows. It returns an error with
// publisher.CodeCheckFailed if wrong results remain.
func (c *Client) certify(ctx context.Context, jobs ...protocol.JobView) (referee.Report, error) {
	jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return !c.Owns(j) || j.Forgotten() })
	if c.referee() == nil || len(jobs) == 0 {
		return nil, nil
	}
	last := c.checked.Load()
	if last == nil || last.what != outcomes(jobs) { // a command may ask several times
		report, err := c.referee().Check(ctx, jobs...)
		if err != nil {
			return nil, err
		}
		last = &checked{outcomes(jobs), report}
		c.checked.Store(last)
		if len(report) > 0 && report.Err() == nil {
			c.logf("%s", report)
		}
		return report, report.Err()
	}
	return last.report, last.report.Err()
}

// checked is the latest report, and the outcomes that it is about.
type checked struct {
	what   string
	report referee.Report
}

func outcomes(jobs []protocol.JobView) (text string) {
	for _, j := range jobs {
		text += fmt.Sprintln(j.Job, j.State, j.ResultRoot, j.Errata)
	}
	return text
}

// certifySweep is certify for all jobs that a table shows. It reports whether that has brought new errata.
func (c *Client) certifySweep(ctx context.Context, id task.JobID) (corrected bool, err error) {
	if c.referee() == nil {
		return false, nil
	}
	jobs, err := c.jobsOfSweep(ctx, id)
	if err != nil {
		return false, err
	}
	report, err := c.certify(ctx, jobs...)
	return slices.ContainsFunc(report, func(f referee.Finding) bool { return f.NewErrata }), err
}

// certifyFetched compares fetched results with their sample. Errata do not change the fetched files, so wrong
// final results are an error even if they have been corrected.
func certifyFetched(report referee.Report, f *publisher.FetchedChain) error {
	for _, found := range report {
		m := f.Manifest
		switch {
		case found.Errata:
			return fmt.Errorf("the fetched files of job %s are %w: a sample found wrong results, which were already final. "+
				"The corrections are in the errata directory, and sheaf job table applies them", found.Job, publisher.ErrWrongResults)
		case m != nil && m.Job == found.Job && m.Errata == nil && !found.Root.IsZero() && m.ResultRoot != found.Root:
			return fmt.Errorf("%w: the fetched results are not those that were sampled", publisher.ErrAnswer)
		}
	}
	return nil
}
