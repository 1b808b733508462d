package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// KeptJob is like Job, but fails with publisher.CodeForgotten if the job's results have been deleted.
func (c *Client) KeptJob(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	j, err := c.Job(ctx, id)
	if err == nil && j.Forgotten() {
		err = publisher.CodeForgotten.Errorf("%w", j.CheckKept())
	}
	return j, err
}

// FindForgettable returns the client's job with that ID or name, if its results can be deleted or are already deleted.
// It never chooses between several jobs that still have results.
func (c *Client) FindForgettable(ctx context.Context, name string) (j protocol.JobView, err error) {
	jobs, err := c.named(ctx, name)
	if err != nil {
		return j, err
	}
	if !c.Owns(jobs[0]) {
		return j, publisher.CodeNotAllowed.Errorf("job %s belongs to another account; give the publisher's key with --account. Operators use: sheaf operator forget", jobs[0].Job)
	}
	if jobs, err = narrow(name, "several jobs", jobs, protocol.JobView.Forgotten); err != nil {
		return j, err
	}
	if j, err = c.Job(ctx, jobs[0].Job); err != nil || j.Forgotten() {
		return j, err
	}
	return j, CheckForgettable(j, "sheaf job cancel")
}

// CheckForgettable returns an error if the cluster would refuse to delete a job's results, so that the user is not
// asked in vain. cancel is the command that cancels the job.
func CheckForgettable(j protocol.JobView, cancel string) error {
	switch {
	case j.PartOf != nil:
		return fmt.Errorf("job %s is part of the chain %s; forget the whole chain instead", j.Job, j.PartOf.Chain)
	case publisher.Running.Is(j.State):
		return fmt.Errorf("job %s is still running; cancel it first, with: %s %s", j.Job, cancel, j.Job)
	}
	return nil
}

// Forget permanently deletes a job's results and inputs, as soon as no other job needs them. It returns the updated job.
func (c *Client) Forget(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	if _, err := c.account.Call(ctx, protocol.PurposeForget, protocol.Forget{Job: id}); err != nil {
		return protocol.JobView{}, err
	}
	return c.Job(ctx, id)
}

// RetentionPeriod returns how long a job's results are kept after it ends. The job must have a Retention.
func RetentionPeriod(j protocol.JobView) task.Millis {
	return cmp.Or(j.Retention.Keep, j.Retention.Until-j.Finished)
}

// Expiring returns the client's jobs whose results an operator or the cluster's policy will delete within 30 days,
// earliest first.
func (c *Client) Expiring(ctx context.Context) ([]protocol.JobView, error) {
	if c.account.Key == nil {
		return nil, nil
	}
	view, err := c.account.Remote.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	jobs, err := c.Kept(ctx, url.Values{"publisher": {protocol.PublicKey(c.account.Key).String()}, "goes_before": {fmt.Sprint(int64(view.Time + 30*charter.Day))}})
	jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool {
		return j.Retention.Cause != protocol.ForgetOperator && j.Retention.Cause != protocol.ForgetPolicy
	})
	slices.SortStableFunc(jobs, func(j, k protocol.JobView) int { return cmp.Compare(j.Retention.Until, k.Retention.Until) })
	return jobs, err
}

// Kept returns the jobs and chains that have ended and still have their results. filter holds the query parameters of
// protocol.PathKept.
func (c *Client) Kept(ctx context.Context, filter url.Values) (jobs []protocol.JobView, err error) {
	const maxPages = 1000
	var page protocol.KeptPage
	for pages := 0; !page.Done; pages++ {
		if pages == maxPages {
			return nil, fmt.Errorf("the list of jobs is longer than %d pages; select fewer jobs, for example by project", maxPages)
		}
		filter.Set("from", strconv.Itoa(page.Next))
		if page, err = account.Get[protocol.KeptPage](ctx, c.account, protocol.PathKept+"?"+filter.Encode()); err != nil {
			return nil, err
		}
		jobs = append(jobs, page.Jobs...)
	}
	return jobs, nil
}
