package local

import (
	"cmp"
	"context"
	"os"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Work is a *Job or a *Chain. Other goroutines may call Status, Table and Save while Run is active.
type Work interface {
	// Run computes the missing results, with up to cores tasks at a time. It may be called only once.
	Run(ctx context.Context, runner sandbox.Runner, cores int, w Watcher) error
	Status() publisher.Status
	Table(context.Context, table.Reader) (table.Table, error)
	Save(ctx context.Context, dir string) error
	// FailedRequests is publisher.FailedRequests for the results of Run.
	FailedRequests(context.Context) error
	// Close ends all reading of results. With keep, they stay in the user's cache directory for a later run.
	Close(keep bool) error

	// retire makes the status final after Run has returned err, and closes all files; the results can still be read.
	// It returns err, or another failure that the status does not show.
	retire(err error) error
}

// Watcher is told how far a run has come, by one goroutine at a time. Either function may be nil.
type Watcher struct {
	Task  func(Progress) error // a task has ended
	Round func(Round) error    // a job of a chain has ended
}

// Progress describes a task that has ended.
type Progress struct {
	Round       Round  // zero outside a chain
	Done, Total uint64 // tasks of all levels of the job
	Level       uint8
	Index       uint64
	Result      *Result

	job *Job // may be one of the Retries
}

// Options control Open.
type Options struct {
	ChainDir string // receives a chain's results; the default is a temporary directory

	// id is set by a Machine. Otherwise the ID follows from the specification, so that a later run can resume this one.
	id task.JobID
}

// Open prepares a job, or a chain.
func Open(plan *publisher.ChainPlan, o Options) (Work, error) {
	if job := plan.Job(); job != nil {
		return openJob(job, o.id)
	}
	return openChain(plan, o)
}

// RunInto runs an ordinary job, one task at a time, and saves its results in dir.
func RunInto(ctx context.Context, plan *publisher.Plan, dir string, runner sandbox.Runner) error {
	j, err := openJob(plan, task.JobID{})
	if err != nil {
		return err
	}
	if err = j.Run(ctx, runner, 1, Watcher{}); err == nil {
		err = cmp.Or(os.RemoveAll(dir), j.Save(ctx, dir)) // an interrupted save may be of an older job file
	}
	return cmp.Or(err, j.Close(err != nil))
}
