// Package cluster runs jobs on a Sheaf cluster. Its Client implements publisher.Backend, and adds what only a cluster
// has: job names, the causes of failures, and retention.
//
// A Client retries at other coordinators when a coordinator fails, and checks every output against its digest.
// Watch, Table and Fetch also check the account's own results, by recomputing a sample of them on this machine. That
// requires local.Init. They log what the sample shows, and return the errors of publisher.Verdict.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Config says which cluster to connect to, and with which account. Only Servers is required.
type Config = account.Config

// Client is a publisher's connection to a cluster.
type Client struct {
	account *account.Account
	referee func() *referee.Referee
}

var _ publisher.Backend = (*Client)(nil)

// Connect waits until a coordinator answers. If the account's key file does not exist, Connect creates it.
func Connect(ctx context.Context, config Config) (*Client, error) {
	a, err := account.Connect(ctx, config)
	if err != nil {
		return nil, err
	}
	if _, err := a.EnsureKey(); err != nil {
		a.Remote.Close()
		return nil, err
	}
	c := New(a)
	c.WillWait()
	return c, nil
}

// New returns a Client for an account that is already connected.
func New(a *account.Account) *Client {
	c := &Client{account: a}
	c.referee, a.Submitted = sync.OnceValue(c.newReferee), c.submitted
	return c
}

// Close closes the connections. Jobs keep running.
func (c *Client) Close() error {
	c.account.Remote.Close()
	return nil
}

func (c *Client) logf(format string, args ...any) {
	c.account.Config.Logger.Info(fmt.Sprintf(format, args...))
}

// markInterrupted gives an error CodeInterrupted if ctx has ended, unless it has an explicit code. A request that was
// cut off would otherwise look like an unreachable cluster.
func markInterrupted(ctx context.Context, err *error) {
	if *err != nil && ctx.Err() != nil && !errors.As(*err, new(*publisher.Error)) {
		*err = &publisher.Error{Code: publisher.CodeInterrupted, Err: *err}
	}
}

// Submit uploads the job's files, publishes its programs, and starts the job. All of these become public.
// A Python script is first checked in a sandbox on this machine, which requires local.Init.
func (c *Client) Submit(ctx context.Context, job *publisher.ChainFile) (_ task.JobID, err error) {
	defer markInterrupted(ctx, &err)
	python := local.PythonTools(c.logf)
	python.Fetch = c.FetchPython
	plan, err := job.PlanWith(ctx, publisher.PlanOptions{
		Python: python, Try: local.TryTask(c.logf), Find: c.Finder(ctx, nil), Warn: c.logf,
		Environments: software.EnvironmentTools{CanRun: local.CanRunEnvironments, Say: c.logf}, Results: func() (publisher.Source, error) { return c.Source(), nil },
	})
	if err != nil {
		return task.JobID{}, err
	}
	return c.account.SubmitChain(ctx, plan, 0, c.logf)
}

// Job returns the current view of a job or a chain. Only the job's publisher sees results that are not final.
func (c *Client) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	j, err := account.Get[protocol.JobView](ctx, c.account, protocol.JobPath(id))
	if protocol.HasCode(err, protocol.CodeNotFound) {
		err = fmt.Errorf("%w; %s", err, c.listHint())
	}
	return j, err
}

// listHint is the remedy for a job that does not exist.
func (c *Client) listHint() string {
	return "list jobs with: sheaf job list --server " + c.account.Servers()
}

// Jobs returns the cluster's jobs, newest first.
func (c *Client) Jobs(ctx context.Context) ([]protocol.JobView, error) { return c.list(ctx, "") }

func (c *Client) list(ctx context.Context, query string) ([]protocol.JobView, error) {
	return account.Get[[]protocol.JobView](ctx, c.account, protocol.PathJobs+query)
}

// Owns reports whether the client's account published the job.
func (c *Client) Owns(j protocol.JobView) bool {
	return c.account.Key != nil && j.Publisher == protocol.PublicKey(c.account.Key)
}

// Spec returns the specification that a job was submitted with.
func (c *Client) Spec(ctx context.Context, job task.JobID) (*task.JobSpec, error) {
	b, err := c.Source().Spec(ctx, job)
	if err != nil {
		return nil, err
	}
	return protocol.DecodeSpec(b)
}

// chain returns the specification that a chain was submitted with.
func (c *Client) chain(ctx context.Context, id task.JobID) (*task.Chain, error) {
	b, err := c.account.Read(ctx, protocol.SpecPath(id), protocol.MaxChain)
	if err != nil {
		return nil, err
	}
	return protocol.DecodeChain(b)
}

// Cancel stops a job of the client's account.
func (c *Client) Cancel(ctx context.Context, id task.JobID) (err error) {
	defer markInterrupted(ctx, &err)
	_, _, err = c.CancelRunning(ctx, id)
	return err
}

// CancelRunning is like Cancel. It also returns how far the job came, and reports whether it was still running.
func (c *Client) CancelRunning(ctx context.Context, id task.JobID) (j protocol.JobView, cancelled bool, err error) {
	if j, err = c.Job(ctx, id); err != nil {
		return j, false, err
	}
	done, err := c.account.Call(ctx, protocol.PurposeCancel, protocol.Cancel{Job: id})
	if err != nil || done.Existed {
		return j, false, err
	}
	if after, err := c.Job(ctx, id); err == nil && after.Progress != nil {
		j = after // otherwise the slightly older view has to do
	}
	return j, true, nil
}
