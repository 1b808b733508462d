package cluster

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func (c *Client) newReferee() *referee.Referee {
	size := c.account.Config.Sample
	return referee.New(c.account, referee.Config{Off: size < 0, Sample: uint64(max(0, size)), Say: c.logf, FindCard: true})
}

// WillWait says that the caller is going to wait for the jobs that it submits, so that even the quickest job is sampled
// before its results become final.
func (c *Client) WillWait() { c.account.Attends = c.referee().Ready() }

// ForecastSample logs how long the sample of a model's job will take. The plan may be nil.
func (c *Client) ForecastSample(ctx context.Context, plan *publisher.Plan) {
	c.referee().Forecast(ctx, plan)
}

// WillStream is WillWait for a caller that submits many small jobs, which all read the shared blobs. They get one sample
// and one statement, which is kept in dir. The caller must close the stream.
func (c *Client) WillStream(ctx context.Context, dir string, shared []publisher.Blob) (*referee.Stream, error) {
	c.WillWait()
	c.referee().Offer(shared)
	return c.referee().OpenStream(ctx, dir)
}

func (c *Client) submitted(id task.JobID, spec []byte, strict bool, blobs []publisher.Blob) {
	c.referee().Submitted(id, spec, strict, blobs)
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
	if !attended && r.Ready() && a.client.Owns(j) && publisher.Running.Is(j.State) {
		a.stops[j.Job] = r.Follow(ctx, j)
	}
}

func (a *attendance) end() {
	for _, stop := range a.stops {
		stop()
	}
	clear(a.stops)
}

// Check returns what is known about the results of a job, a chain, or the jobs of a sweep; see referee.Referee.Check. It
// logs that, unless the report's error says it.
func (c *Client) Check(ctx context.Context, reader table.Reader, jobs ...protocol.JobView) (referee.Report, error) {
	if n := c.account.Config.Sample; n > 0 && !slices.ContainsFunc(jobs, c.Owns) {
		c.logf("No sample is drawn, because job %s belongs to another account. To check its fetched results, run: sheaf verify DIR --sample %d", jobs[0].Job, n)
	}
	report, err := c.referee().Check(ctx, reader, jobs...)
	if err == nil && report.State != "" && report.Err() == nil && c.referee().Stream == nil {
		c.logf("%s", report)
	}
	return report, err
}

// Statement is like Check, but recomputes and logs nothing.
func (c *Client) Statement(ctx context.Context, j protocol.JobView) (protocol.Statement, error) {
	report, err := c.referee().Recall(ctx, j)
	return report.Statement, err
}

// CheckSweep is Check for all jobs that a job's table shows.
func (c *Client) CheckSweep(ctx context.Context, id task.JobID, reader table.Reader) (referee.Report, error) {
	jobs, err := c.jobsOfSweep(ctx, id)
	if err != nil {
		return referee.Report{}, err
	}
	return c.Check(ctx, reader, slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return j.Forgotten() })...)
}

// confirm checks that the table shows the results that were sampled, and no others.
func (t JobTable) confirm(report referee.Report) (err error) {
	for _, j := range t.Jobs {
		var tree task.Tree
		for i, r := range j.held {
			if r.Outcome != (protocol.Outcome{}) {
				tree.Add(task.Leaf(uint64(i), r.Exit, r.Output))
			}
		}
		err = cmp.Or(err, report.Confirm(j.View.Job, func(f referee.Finding) bool {
			return tree.Root() == f.Roots[0] && reflect.DeepEqual(j.Spec, f.Spec)
		}))
	}
	return err
}
