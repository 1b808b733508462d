package local

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// work is a job or a chain that other goroutines can read while compute runs.
type work interface {
	// compute runs all tasks. When it returns, the status is final.
	compute(ctx context.Context, runner sandbox.Runner, cores int) error
	status() publisher.Status
	table(context.Context, table.Reader) (table.Table, error)
	save(ctx context.Context, dir string) error
	close() error
}

// openWork prepares a job or a chain. The caller holds m.mu.
func (m *Machine) openWork(plan *publisher.ChainPlan, id task.JobID) (work, error) {
	runs := userdir.Work("runs")
	if plan.Job() != nil {
		job, err := Open(plan.Job(), runs)
		if err != nil {
			return nil, err
		}
		job.ID = id
		for _, r := range m.runs {
			if earlier, ok := r.work.(*jobWork); ok && job.Spec.Reuse && earlier.job.journal.name == job.journal.name {
				err = job.journal.close(true)
				job.journal, job.borrowed = earlier.job.journal, true
				break
			}
		}
		return &jobWork{job: job, seen: job.clone(), view: job.view()}, err
	}
	chain, err := OpenChain(plan, runs, filepath.Join(runs, chainPrefix+id.String()))
	if err != nil {
		return nil, err
	}
	chain.Folder.Manifest.Chain, chain.noResume = id, true
	w := &chainWork{chain: chain}
	w.publish()
	return w, nil
}

// clone returns a job with its own list of results, and the same open files.
func (j *Job) clone() *Job {
	c := *j
	c.Results = nil
	for _, level := range j.Results {
		c.Results = append(c.Results, slices.Clone(level))
	}
	return &c
}

type jobWork struct {
	job *Job // belongs to compute

	mu   sync.Mutex
	seen *Job // the results so far
	view protocol.JobView
}

func (w *jobWork) compute(ctx context.Context, runner sandbox.Runner, cores int) error {
	err := w.job.Run(ctx, runner, cores, func(level uint8, i uint64, r *Result) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.seen.Results[level][i] = r
		counts := &w.view.Levels[level]
		counts.Released++
		if r.Exit == task.ExitFailed {
			counts.Failed++
		} else if r.Exit != 0 {
			counts.Errors++
		}
		return nil
	})
	if err != nil {
		w.job.state = publisher.Cancelled
	}
	final := w.job.view()
	w.mu.Lock()
	defer w.mu.Unlock()
	final.Levels = w.view.Levels
	w.seen, w.view = w.job, final
	return err
}

func (w *jobWork) status() publisher.Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	view := w.view
	view.Levels = slices.Clone(view.Levels)
	return publisher.StatusOf(view)
}

func (w *jobWork) snapshot() *Job {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen.clone()
}

func (w *jobWork) table(ctx context.Context, reader table.Reader) (table.Table, error) {
	return w.snapshot().Table(ctx, reader)
}

func (w *jobWork) save(ctx context.Context, dir string) error { return w.snapshot().Save(ctx, dir) }

func (w *jobWork) close() error { return w.job.Close() }

type chainWork struct {
	chain *Chain // belongs to compute
	seen  atomic.Pointer[chainSnapshot]
}

// chainSnapshot lists only finished jobs, whose directories no longer change.
type chainSnapshot struct {
	folder publisher.ChainFolder
	status publisher.Status
}

func (w *chainWork) publish() {
	s := &chainSnapshot{*w.chain.Folder, w.chain.Status()}
	s.folder.Manifest.Steps = slices.Clone(s.folder.Manifest.Steps)
	w.seen.Store(s)
}

func (w *chainWork) compute(ctx context.Context, runner sandbox.Runner, cores int) error {
	defer w.publish()
	c := w.chain
	err := c.Run(ctx, runner, cores, Watcher{Task: func(Round, uint64, uint64) {}, Round: func(Round) error {
		w.publish()
		return nil
	}})
	if err != nil {
		c.Folder.Manifest.State, c.Folder.Manifest.ResultRoot = string(publisher.Cancelled), task.Digest{}
	} else if step := c.FailedFinalStep(); step != "" && c.Stop == nil {
		err = publisher.CodeTasksFailed.Errorf("the chain is done, but tasks in step %s failed: %s", step, c.LastJob(step).Failure)
	}
	return err
}

func (w *chainWork) status() publisher.Status { return w.seen.Load().status }

func (w *chainWork) table(_ context.Context, reader table.Reader) (table.Table, error) {
	t, _, err := w.seen.Load().folder.Table(reader)
	return t, err
}

func (w *chainWork) save(ctx context.Context, dir string) error {
	return w.seen.Load().folder.CopyTo(ctx, dir)
}

func (w *chainWork) close() error {
	w.chain.Folder.Close()
	return os.RemoveAll(w.chain.Folder.Dir)
}
