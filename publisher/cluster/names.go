package cluster

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// maxListed is how many jobs an error about an ambiguous name lists.
const maxListed = 10

// Find returns the jobs that an ID or a name refers to, newest first; the first is the job that is meant. The client's
// own jobs take precedence. A name of other accounts' jobs is accepted only if a single account uses it.
func (c *Client) Find(ctx context.Context, name string) ([]protocol.JobView, error) {
	jobs, err := c.named(ctx, name)
	if slices.ContainsFunc(jobs, func(j protocol.JobView) bool { return j.Publisher != jobs[0].Publisher }) {
		return nil, ambiguous(name, "jobs from several accounts", jobs)
	}
	return jobs, err
}

// FindRunning is Find for actions that cannot be undone. It prefers a running job, never chooses between running jobs,
// and does not accept the name of another account's job.
func (c *Client) FindRunning(ctx context.Context, name string) ([]protocol.JobView, error) {
	jobs, err := c.named(ctx, name)
	if err != nil {
		return nil, err
	}
	if jobs[0].Name == name && !c.Owns(jobs[0]) {
		return nil, ambiguous(name, "only jobs from other accounts", jobs)
	}
	return narrow(name, "several running jobs", jobs, func(j protocol.JobView) bool { return !publisher.Running.Is(j.State) })
}

// narrow returns the only job for which skip is false, or all jobs if there is no such job.
func narrow(name, what string, jobs []protocol.JobView, skip func(protocol.JobView) bool) ([]protocol.JobView, error) {
	switch left := slices.DeleteFunc(slices.Clone(jobs), skip); len(left) {
	case 0:
		return jobs, nil
	case 1:
		return left, nil
	default:
		return nil, ambiguous(name, what, left)
	}
}

// named returns at least one job, newest first. The client's own jobs hide those of other accounts, and the name of
// another account's job is never accepted in place of an ID.
func (c *Client) named(ctx context.Context, name string) ([]protocol.JobView, error) {
	id, notID := task.ParseJobID(name)
	missing := publisher.CodeUnknownName.Errorf("no job is named %q, and it is not a valid job ID (16 characters from a-z and 2-7); %s", name, c.listHint())
	if notID == nil {
		j, err := c.Job(ctx, id)
		if !protocol.HasCode(err, protocol.CodeNotFound) {
			return []protocol.JobView{j}, err
		}
		missing = err
	}
	jobs, err := c.list(ctx, "?name="+url.QueryEscape(name))
	if err != nil {
		return nil, err
	}
	if notID == nil || slices.ContainsFunc(jobs, c.Owns) {
		jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return !c.Owns(j) })
	}
	if len(jobs) == 0 || name == "" {
		return nil, missing
	}
	return jobs, nil
}

func ambiguous(name, what string, jobs []protocol.JobView) error {
	var list strings.Builder
	for _, j := range jobs[:min(len(jobs), maxListed)] {
		fmt.Fprintf(&list, "\n  %s  %-9s  %s UTC  project %s", j.Job, j.State, terminal.DateText(j.Submitted), j.Project)
	}
	if len(jobs) > maxListed {
		fmt.Fprintf(&list, "\n  and %d older ones", len(jobs)-maxListed)
	}
	return publisher.CodeAmbiguousName.Errorf("%s are named %q; specify the job by its ID:%s", what, name, &list)
}

// Finder returns the function that looks up the jobs that a chain depends on. If matched is not nil, it receives the
// result of each Find.
func (c *Client) Finder(ctx context.Context, matched func(name string, jobs []protocol.JobView)) publisher.FindJob {
	found := map[string]task.JobID{}
	return func(name string) (id task.JobID, err error) {
		if id, known := found[name]; known {
			return id, nil
		}
		jobs, err := c.Find(ctx, name)
		if err != nil {
			return id, err
		}
		if matched != nil {
			matched(name, jobs)
		}
		id = jobs[0].Job
		j, err := c.KeptJob(ctx, id)
		switch {
		case err != nil:
			return id, err
		case j.Name == name && !c.Owns(j): // any account could have taken the name
			return id, fmt.Errorf("the job with this name belongs to another account; to read its result anyway, use its ID, %s", id)
		case publisher.Cancelled.Is(j.State) || publisher.Stopped.Is(j.State):
			return id, fmt.Errorf("job %s was cancelled or has stopped, so it has no result; resubmit it first", id)
		}
		found[name] = id
		return id, nil
	}
}
