package local

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// rootOf returns the root of a level that has all its results.
func rootOf(results []*Result) task.Digest {
	var tree task.Tree
	for i, r := range results {
		v := r.view(uint64(i))
		tree.Add(task.Leaf(v.Index, v.Exit, v.Output))
	}
	return tree.Root()
}

func (r *Result) view(i uint64) protocol.ResultView {
	v := protocol.ResultView{Index: i, Verdict: protocol.VerdictFailed, Why: r.Why, Exit: r.Exit, Ended: r.Exit.String(), Attempts: 1}
	if r.Exit != task.ExitFailed {
		v.Verdict, v.Output, v.Work, v.Agreed, v.Files = protocol.VerdictAccepted, r.Outputs.Digest(), r.Work, 1, r.Outputs
	}
	return v
}

// Save writes the results so far into a folder, as if they were fetched. Before Run, it claims the folder.
func (j *Job) Save(ctx context.Context, dir string) error {
	err := j.fetch(ctx, dir, publisher.FetchOptions{})
	for k, retry := range j.Retries() {
		if err == nil {
			err = retry.Save(ctx, publisher.RetryDir(dir, k+1))
		}
	}
	return err
}

func (j *Job) fetch(ctx context.Context, dir string, options publisher.FetchOptions) error {
	if j.round.Step == nil { // otherwise the chain has the statement
		options.Statement = &protocol.Statement{State: protocol.SampleLocal, Tasks: j.Spec.Count(0)}
	}
	s := j.snapshot()
	if _, err := publisher.Fetch(ctx, s, j.ID, dir, options); err != nil {
		return err
	}
	return s.saveUnchecked(dir)
}

// Table returns a row for each task or call, with the results so far.
func (j *Job) Table(ctx context.Context, reader table.Reader) (t table.Table, err error) {
	t.Statement = protocol.Statement{State: protocol.SampleLocal, Tasks: j.Spec.Count(0)}
	if t.Rows, err = j.rows(ctx, reader); err != nil {
		return t, err
	}
	for _, retry := range j.Retries() {
		rows, err := retry.rows(ctx, reader)
		if err != nil {
			return t, err
		}
		t.Replace(rows)
	}
	return t, nil
}

func (j *Job) rows(ctx context.Context, reader table.Reader) ([]table.Row, error) {
	rows, err := table.Rows(j.ID, &j.Spec, j.Files.Blobs(ctx))
	for i, r := range j.snapshot().results[0] {
		if err == nil && r != nil {
			err = cmp.Or(ctx.Err(), r.ReadTask(table.OfTask(rows, uint64(i)), reader))
		}
	}
	return rows, err
}

// ReadTask puts the result into its task's rows.
func (r *Result) ReadTask(rows []table.Row, reader table.Reader) error {
	open := func(k int) (io.Reader, error) { return r.output(k), nil }
	return reader.ReadTask(rows, table.Result{Exit: r.Exit, Why: r.Why}, r.Outputs, open)
}

// source answers a fetch. A job that is computed once has neither errata nor lots.
type source struct {
	job     *Job
	view    protocol.JobView
	results [][]*Result
}

// snapshot returns the results so far. The view is read first, so a job that is done has all its results.
func (j *Job) snapshot() source {
	s := source{job: j, view: j.Status().View}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, level := range j.Results {
		s.results = append(s.results, slices.Clone(level))
	}
	return s
}

func (source) Cluster(context.Context) (task.ClusterID, error) { return task.ClusterID{}, nil }

func (s source) Job(context.Context, task.JobID) (protocol.JobView, error) { return s.view, nil }

func (s source) Spec(context.Context, task.JobID) ([]byte, error) {
	return protocol.EncodeSpec(&s.job.Spec), nil
}

func (s source) Results(_ context.Context, _ task.JobID, level uint8, from uint64, limit int) (page protocol.ResultPage, _ error) {
	all := s.results[level]
	page.Next = min(from+uint64(limit), uint64(len(all)))
	page.Done = page.Next == uint64(len(all))
	for i := from; i < page.Next; i++ {
		if all[i] != nil {
			page.Results = append(page.Results, all[i].view(i))
		}
	}
	return page, nil
}

func (s source) Output(_ context.Context, _ task.JobID, level uint8, i uint64, file int) (io.ReadCloser, error) {
	return io.NopCloser(s.results[level][i].output(file)), nil
}

func (s source) Blob(ctx context.Context, digest task.Digest, _ int64) ([]byte, error) {
	return s.job.Files.Blobs(ctx)(digest)
}

func (source) Errata(context.Context, task.JobID, uint64, int) (protocol.ErratumPage, error) {
	return protocol.ErratumPage{Done: true}, nil
}

func (source) Sheaves(context.Context, task.JobID, uint8, uint64, int) (protocol.SheafPage, error) {
	return protocol.SheafPage{Done: true}, nil
}

func (source) Keys(context.Context, []uint32) (publisher.ProvedKeys, error) {
	return publisher.ProvedKeys{}, nil
}
