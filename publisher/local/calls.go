package local

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func tryTask(say func(format string, args ...any)) publisher.TryTask {
	shared := sync.OnceValues(func() (sandbox.Runner, error) { return NewRunner(say) }) // so that only one trial compiles
	return func(ctx context.Context, plan *publisher.Plan) (trial publisher.Trial, err error) {
		runner, err := shared()
		if err != nil {
			return trial, err
		}
		if !Class().CanRun(plan.Spec.Meter) && !plan.Spec.Packed() {
			return publisher.Trial{Lost: true}, nil
		}
		files := NewFiles(plan)
		defer files.Close()
		t, err := files.Task(ctx, 0, 0, nil)
		if err != nil {
			return trial, err
		}
		o, err := files.run(ctx, runner, &t)
		if errors.Is(err, sandbox.ErrWallLimit) || errors.Is(err, sandbox.ErrOutgrown) || errors.Is(err, sandbox.ErrNoMemory) {
			return publisher.Trial{Lost: true}, nil
		} else if err != nil {
			return trial, err
		}
		if !plan.Spec.Packed() {
			return trialOf(&o, plan.WantsContents), nil
		}
		rows, err := table.Rows(task.JobID{}, &plan.Spec, files.Blobs(ctx))
		if err != nil {
			return trial, err
		}
		err = table.Reader{}.ReadTask(rows, table.Result{Exit: o.Exit}, o.Outputs, func(k int) (io.Reader, error) {
			return bytes.NewReader(o.Contents[k]), nil
		})
		return publisher.Trial{Work: o.Work, Outputs: o.Outputs, Lost: rows[0].Lost}, err
	}
}

// trialOf returns the trial of a task without calls. The cause of a failure is usually at the end of standard error.
func trialOf(o *sandbox.Outcome, contents bool) publisher.Trial {
	t := publisher.Trial{Work: o.Work, Outputs: o.Outputs, Lost: o.Exit != 0, Exit: o.Exit, Memory: o.Memory, Diagnostic: o.Diagnostic}
	if contents {
		t.Contents = o.Contents
	}
	k := slices.IndexFunc(o.Outputs, func(f task.OutputFile) bool { return f.Name == task.OutputStderr })
	if t.Lost && o.Log != nil {
		t.Diagnostic = o.Log.Clean().Stderr
	} else if t.Lost && k >= 0 {
		t.Diagnostic = task.Log{Stderr: string(o.Contents[k])}.Clean().Stderr
	}
	return t
}

// retryLost repeats the calls of packed tasks that ended early, in ever smaller tasks, until each call has a result of
// its own. As on a cluster, each repetition is a job that continues j.
func (j *Job) retryLost(ctx context.Context, runner sandbox.Runner, cores int, w Watcher) error {
	if !j.Spec.Continues.IsZero() { // it is a fetched part of a sweep, which has its own retries
		return nil
	}
	for queue := []*Job{j}; len(queue) > 0; queue = queue[1:] {
		job := queue[0]
		if counts := job.Status().View.Levels[0]; !job.Spec.Packed() || counts.Errors+counts.Failed == 0 {
			continue
		}
		rows, err := job.rows(ctx, table.Reader{})
		if err != nil {
			return err
		}
		for _, plan := range j.Files.plan.Retry(table.Table{Rows: rows}.Lost()) {
			retry, err := openJob(plan, task.JobID{})
			if err != nil {
				return err
			}
			retry.journal = j.journal
			j.mu.Lock()
			j.retries = append(j.retries, retry)
			j.mu.Unlock()
			if err := retry.runLevels(ctx, runner, cores, w); err != nil {
				return err
			}
			retry.finish()
			queue = append(queue, retry)
		}
	}
	return nil
}

// Retries returns the jobs that have repeated lost rows, oldest first.
func (j *Job) Retries() []*Job {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.retries
}

// ReadRows puts a result of level 0 into the Table of the job that is being run, and returns the rows that changed.
func (p Progress) ReadRows(t table.Table, reader table.Reader) ([]table.Row, error) {
	spec := &p.job.Spec
	first := p.Index * spec.PerTask()
	if spec.Rows() < uint64(len(t.Rows)) { // a retry computes only some rows of the table
		first = spec.Point(p.Index) * spec.PerTask()
	}
	rows := t.Rows[first:min(first+spec.PerTask(), uint64(len(t.Rows)))]
	for k := range rows {
		rows[k].Job, rows[k].Spec, rows[k].Task, rows[k].Call = p.job.ID, spec, p.Index, uint32(k)
	}
	return rows, p.Result.ReadTask(rows, reader)
}
