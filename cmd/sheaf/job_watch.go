package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type jobWatchCommand struct {
	Job jobName `arg:"" help:"The job's id or name."`
	serverFlags
}

func (c *jobWatchCommand) Run(a *app) error {
	s, id, err := c.readerOf(a, c.Job)
	if err != nil {
		return err
	}
	return s.watch(a, id)
}

// watchEvery is how often a job is looked at.
const watchEvery = 500 * time.Millisecond

// watch follows a job until it ends, and says how it did.
func (s *session) watch(a *app, id task.JobID) error {
	j, err := s.follow(a, id)
	if err != nil {
		return s.leave(a, id, err)
	}
	if j.Chain != nil {
		shown := j
		shown.WaitsFor, shown.Helps = "", "" // they are the error
		showChain(a, shown)
	} else if !a.JSON {
		kinds, err := s.taskErrors(a.Context, j)
		if err != nil {
			return err
		}
		showJob(a, j, nil)
		showTaskErrors(a, j, kinds, s.servers)
	}
	if j.State == "done" && !j.Forgotten() {
		a.Say("See its table with:    sheaf job table %s --server %s", id, s.servers)
		a.Say("Fetch results with:    sheaf job fetch %s --out DIR --server %s", id, s.servers)
		a.Say("See its bill with:     sheaf job bill %s --server %s", id, s.servers)
	}
	return s.outcome(a.Context, j)
}

// leave passes an error on. After Ctrl-C it says that the job does not end with the command.
func (s *session) leave(a *app, id task.JobID, err error) error {
	if a.Context.Err() != nil && errors.Is(err, context.Canceled) && !a.JSON {
		fmt.Fprintf(a.Stderr, "The job continues in the cluster. Watch it with: sheaf job watch %s --server %s; end it with: sheaf job cancel %s --server %s\n",
			id, s.servers, id, s.servers)
	}
	return err
}

// follow shows a job until it ends: bars on a terminal, a line for each change elsewhere, an object for each change
// with --json.
func (s *session) follow(a *app, id task.JobID) (protocol.JobView, error) {
	j, err := s.job(a.Context, id)
	if err == nil && j.Chain != nil {
		return s.followChain(a, j)
	}
	v := terminal.NewJobMeter(a)
	defer v.End()
	for ; err == nil; j, err = s.later(a.Context, id) {
		if v.Show(j); j.State != "running" {
			break
		}
	}
	return j, err
}

// later reads a job again after watchEvery.
func (s *session) later(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	select {
	case <-ctx.Done():
		return protocol.JobView{}, ctx.Err()
	case <-time.After(watchEvery):
		return s.job(ctx, id)
	}
}

// verdict is nil for a job that is done and of which every task ended with 0. What is less is an error, since a script
// must be able to tell.
func verdict(j protocol.JobView, servers string) error {
	if j.Reason != "" {
		return fmt.Errorf("job %s was cancelled by an operator. The reason: %s", j.Job, terminal.Printable(j.Reason))
	}
	if j.State == "cancelled" {
		return fmt.Errorf("job %s was cancelled", j.Job)
	}
	var bad, all uint64
	for _, l := range j.Levels {
		bad, all = bad+l.Errors+l.Failed, all+l.Tasks
	}
	if bad > 0 {
		return terminal.WithExit(fmt.Errorf("job %s is done, but %d of %s ended with an error; see them with: sheaf job show %s --server %s", j.Job, bad, terminal.Plural(all, "task"), j.Job, servers), terminal.ExitTaskErrors)
	}
	return nil
}
