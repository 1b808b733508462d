package referee

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// result is somebody's result for a task.
type result struct {
	protocol.Outcome
	Files task.OutputList
	open  func(ctx context.Context, file int) (io.ReadCloser, error) // nil if the outputs are in the store

	work  uint64
	voted bool // some volunteer returned another result
}

func (o own) result() result { return result{Outcome: o.Outcome, Files: o.Files} }

func (r result) output(file int) opener {
	return func(ctx context.Context) (io.ReadCloser, error) {
		if r.open == nil {
			return nil, fmt.Errorf("the output %s is not available", r.Files[file].Name)
		}
		return r.open(ctx, file)
	}
}

// read returns one of the outputs.
func (r result) read(ctx context.Context, file int) ([]byte, error) {
	var b bytes.Buffer
	err := copyChecked(ctx, &b, r.Files[file].Digest, r.Files[file].Size, r.output(file))
	return b.Bytes(), err
}

// readRows puts what the task printed into its rows.
func (r result) readRows(ctx context.Context, reader table.Reader, rows []table.Row) error {
	return reader.ReadTask(rows, table.Result{Exit: r.Exit}, r.Files, func(file int) (io.Reader, error) {
		b, err := r.read(ctx, file)
		return bytes.NewReader(b), err
	})
}

// results calls fn for a level's results in task order. A cluster's have errata applied. Files may be missing unless it is set.
type results func(ctx context.Context, level uint8, files bool, fn func(i uint64, r result)) error

// errIncomplete means that some tasks have no result, perhaps because one was withdrawn while they were being read.
var errIncomplete = errors.New("some tasks have no result")

// readLevel reads all of a level's results, so that the requests reveal nothing. It returns their root, and those of them
// that are wanted.
func (j *job) readLevel(ctx context.Context, level uint8, files bool, wanted func(uint64, result) bool) (task.Digest, map[uint64]result, error) {
	var tree task.Tree
	var invalid error
	kept := map[uint64]result{}
	err := j.results(ctx, level, files, func(i uint64, r result) {
		if i != tree.Size() && !j.cancelled {
			invalid = errIncomplete
		}
		if r.Exit == task.ExitFailed {
			r = result{Outcome: protocol.Outcome{Exit: r.Exit}}
		}
		tree.Add(task.Leaf(i, r.Exit, r.Output))
		if !wanted(i, r) {
			return
		}
		kept[i] = r
		if files && r.Exit != task.ExitFailed && r.Files.Digest() != r.Output {
			invalid = fmt.Errorf("%w: the files of task %d do not match its result", publisher.ErrAnswer, i)
		}
	})
	if err == nil && tree.Size() != j.spec.Count(level) && !j.cancelled {
		err = errIncomplete
	}
	return tree.Root(), kept, errors.Join(err, invalid)
}

// clusterResults reads a job's results from its cluster, including the provisional ones.
func (r *Referee) clusterResults(id task.JobID, spec *task.JobSpec) results {
	return func(ctx context.Context, level uint8, files bool, fn func(uint64, result)) error {
		all, err := r.account.Errata(ctx, id)
		if err != nil {
			return err
		}
		errata := map[uint64]protocol.ErratumView{}
		for _, e := range all {
			if e.Level == level {
				errata[e.Index] = e
			}
		}
		return r.readRange(ctx, id, level, 0, spec.Count(level), files, errata, fn)
	}
}

// readRange calls fn for the results of a level's tasks in [from, to), with the given errata applied.
func (r *Referee) readRange(ctx context.Context, id task.JobID, level uint8, from, to uint64, files bool,
	errata map[uint64]protocol.ErratumView, fn func(uint64, result),
) (err error) {
	for err == nil && from < to {
		var page protocol.ResultPage
		page, err = r.account.ResultPage(ctx, id, level, protocol.ResultsQuery{From: from, Limit: int(min(protocol.MaxPage, to-from)), Brief: !files, Inline: files})
		for k := 0; k < len(page.Results) && err == nil; k++ {
			v := page.Results[k]
			got := r.resultOf(id, level, v)
			if e, ok := errata[v.Index]; ok {
				got, err = r.correction(ctx, e, files)
			}
			fn(v.Index, got)
		}
		if page.Next <= from {
			break
		}
		from = page.Next
	}
	return err
}

func (r *Referee) resultOf(id task.JobID, level uint8, v protocol.ResultView) result {
	open := func(ctx context.Context, file int) (io.ReadCloser, error) {
		return r.account.OpenOutput(ctx, id, level, v, file)
	}
	return result{Outcome: protocol.Outcome{Exit: v.Exit, Output: v.Output}, Files: v.Files, open: open, work: v.Work, voted: v.Wrong > 0}
}

func (r *Referee) correction(ctx context.Context, e protocol.ErratumView, files bool) (result, error) {
	if !files {
		return result{Outcome: e.Now}, nil
	}
	page, err := r.account.ResultPage(ctx, e.By.Job, 0, protocol.ResultsQuery{From: e.By.Task, Limit: 1, Inline: true})
	if len(page.Results) != 1 {
		return result{}, errors.Join(err, errIncomplete)
	}
	return r.resultOf(e.By.Job, 0, page.Results[0]), nil
}

// folderResults reads the results in a fetched directory. Outputs that the directory lacks come from the cluster.
func (r *Referee) folderResults(f *publisher.JobFolder) results {
	return func(_ context.Context, level uint8, _ bool, fn func(uint64, result)) error {
		return f.EachResult(level, func(l *publisher.ResultLine, outputs []publisher.Blob) {
			got := result{Outcome: protocol.Outcome{Exit: l.Exit, Output: l.Output}, Files: l.Files}
			if outputs != nil {
				got.open = func(ctx context.Context, file int) (io.ReadCloser, error) { return outputs[file].Open(ctx) }
			} else if r.account != nil {
				got = r.resultOf(f.Manifest.Job, level, protocol.ResultView{Index: l.Index, Exit: l.Exit, Output: l.Output, Files: l.Files})
			}
			got.work, got.voted = l.Work, l.Wrong > 0
			fn(l.Index, got)
		})
	}
}

// returnedBy returns the accounts behind a task's result and their CPU classes, as far as the cluster says.
func (j *job) returnedBy(ctx context.Context, level uint8, i uint64) (accounts, cpus []string) {
	if j.account == nil || level > 0 && j.corrected { // the reduction may have been honest, but read a wrong result
		return nil, nil
	}
	for _, a := range j.attempts(ctx, j.id, level, i, 1) {
		if a.Index == i && a.State == "valid" {
			accounts, cpus = append(accounts, a.Account), append(cpus, a.CPU)
		}
	}
	slices.Sort(accounts)
	return accounts, cpus
}

// attempts returns the attempts at some decided tasks, with printable names. It returns none if the cluster does not say.
func (r *Referee) attempts(ctx context.Context, id task.JobID, level uint8, from uint64, tasks int) []protocol.AttemptView {
	page, _ := account.Get[protocol.AttemptPage](ctx, r.account, protocol.AttemptsPath(id, level, from, tasks)+"&accepted=1")
	for k, a := range page.Attempts {
		page.Attempts[k].Account = terminal.Printable(cmp.Or(a.Account, fmt.Sprintf("the owner of %s (%.12s)", a.HostName, a.Host)))
	}
	return page.Attempts
}
