package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// sweep keeps the table of a job, and of those that continue it, up to date with a cluster.
type sweep struct {
	table.Sweep
	session *session
	named   task.JobID  // any of its jobs
	jobs    []*sweepJob // the oldest first

	reader   *table.Reader          // nil: exits are enough
	changed  func(*table.Row)       // may be nil
	releases bool                   // it is a change when a result becomes final
	progress func(done, all uint64) // may be nil
}

type sweepJob struct {
	view    protocol.JobView
	spec    *task.JobSpec
	rows    []table.Row
	held    []heldResult           // by each row
	settled uint64                 // tasks before it are final
	tags    map[uint64]task.Digest // of pages of results, by their first task
	errata  uint64                 // that were read
}

// heldResult says which result a row shows. It is zero for one that waits.
type heldResult struct {
	protocol.Outcome
	final bool
}

const (
	tablePage     = 1024 // tasks: all their small outputs fit into one answer
	tableFetchers = 8    // larger outputs at a time
	maxIndexBlob  = 64 << 20
)

// sweep reads how the tasks of a job's sweep ended, without what they printed.
func (s *session) sweep(ctx context.Context, id task.JobID) (*sweep, error) {
	sw := &sweep{session: s, named: id}
	return sw, sw.update(ctx)
}

// current is the latest job that runs, or else the latest.
func (sw *sweep) current() protocol.JobView {
	for _, j := range slices.Backward(sw.jobs) {
		if j.view.State == "running" {
			return j.view
		}
	}
	return sw.jobs[len(sw.jobs)-1].view
}

// update reads what has changed. Jobs are read before their results, so that one which has ended lacks none.
func (sw *sweep) update(ctx context.Context) error {
	if err := sw.updateJobs(ctx); err != nil {
		return err
	}
	for _, j := range slices.Backward(sw.jobs) { // nobody is told of a row that is replaced already
		if err := sw.updateErrata(ctx, j); err != nil {
			return err
		}
		if err := sw.updateResults(ctx, j); err != nil {
			return err
		}
	}
	return nil
}

func (sw *sweep) updateJobs(ctx context.Context) error {
	s := sw.session
	views, err := s.jobsOfSweep(ctx, sw.named)
	if err != nil {
		return err
	}
	for _, v := range views {
		if i := slices.IndexFunc(sw.jobs, func(j *sweepJob) bool { return j.view.Job == v.Job }); i >= 0 {
			sw.jobs[i].view = v
			continue
		}
		spec, err := s.spec(ctx, v.Job)
		if err != nil {
			return err
		}
		rows, err := table.Rows(v.Job, spec, s.blobs(ctx))
		if err != nil {
			return err
		}
		sw.Add(rows)
		sw.jobs = append(sw.jobs, &sweepJob{view: v, spec: spec, rows: rows, held: make([]heldResult, len(rows)), tags: map[uint64]task.Digest{}})
	}
	return nil
}

// jobsOfSweep are the jobs that belong with one and are not forgotten, the oldest first.
func (s *session) jobsOfSweep(ctx context.Context, id task.JobID) ([]protocol.JobView, error) {
	named, err := s.keptJob(ctx, id)
	if err != nil {
		return nil, err
	}
	first := named
	if !named.Continues.IsZero() {
		if first, err = s.job(ctx, named.Continues); err != nil {
			return nil, err
		}
	}
	later, err := get[[]protocol.JobView](ctx, s, protocol.PathJobs+"?continues="+first.Job.String())
	later = slices.DeleteFunc(later, func(j protocol.JobView) bool { return j.Continues != first.Job }) // older coordinators list all
	slices.Reverse(later)
	return slices.DeleteFunc(slices.Insert(later, 0, first), protocol.JobView.Forgotten), err
}

func (s *session) blobs(ctx context.Context) table.Blobs {
	return func(digest task.Digest) ([]byte, error) {
		b, err := source{s}.Blob(ctx, digest, maxIndexBlob)
		if err == nil && task.Sum(b) != digest {
			err = fmt.Errorf("blob %s: %w", digest.Short(), errOtherBytes)
		}
		return b, err
	}
}

var errOtherBytes = errors.New("the cluster sent other bytes than it listed; try again")

// updateErrata puts right results in place of released ones that were wrong. A new erratum may stand anywhere in the
// list.
func (sw *sweep) updateErrata(ctx context.Context, j *sweepJob) error {
	for from := uint64(0); j.errata != j.view.Errata; {
		page, err := source{sw.session}.Errata(ctx, j.view.Job, from, protocol.MaxPage)
		if err != nil {
			return err
		}
		for _, e := range page.Errata {
			if e.Level > 0 || e.Index >= uint64(len(j.rows)) || j.held[e.Index].Outcome == e.Now {
				continue
			}
			right, err := get[protocol.ResultPage](ctx, sw.session, protocol.ResultsPath(e.By.Job, 0, e.By.Task, 1))
			if err != nil {
				return err
			}
			if len(right.Results) != 1 {
				return fmt.Errorf("the result of task %d was wrong, and the cluster did not send the right one; try again", e.Index)
			}
			if err := sw.read(ctx, &j.rows[e.Index], e.By.Job, right.Results[0]); err != nil {
				return err
			}
			j.held[e.Index] = heldResult{e.Now, true}
			sw.tell(&j.rows[e.Index])
		}
		if page.Done || page.Next <= from {
			j.errata = j.view.Errata
		}
		from = page.Next
	}
	return nil
}

func (sw *sweep) updateResults(ctx context.Context, j *sweepJob) error {
	all := uint64(len(j.rows))
	for j.settled < all && j.held[j.settled].final {
		j.settled++
	}
	for from := j.settled; from < all; {
		if sw.progress != nil {
			sw.progress(from, all)
		}
		query := protocol.ResultsQuery{From: from, Limit: tablePage, Accepted: true, Inline: sw.reader != nil, Known: j.tags[from]}
		page, err := get[protocol.ResultPage](ctx, sw.session, query.Path(j.view.Job, 0))
		if err != nil {
			return err
		}
		if page.Next <= from || page.Next > all {
			return fmt.Errorf("job %s has %d tasks, and the cluster sent results from %d to %d", j.view.Job, all, from, page.Next)
		}
		if !page.Unchanged {
			if err := sw.take(ctx, j, from, page); err != nil {
				return err
			}
		}
		from = page.Next
	}
	return nil
}

// take brings rows in line with a page. A result that is not final may be taken back, even while it is read.
func (sw *sweep) take(ctx context.Context, j *sweepJob, from uint64, page protocol.ResultPage) error {
	results := map[uint64]protocol.ResultView{}
	for _, r := range page.Results {
		results[r.Index] = r
	}
	before := slices.Clone(j.held[from:page.Next])
	var outdated atomic.Bool
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(tableFetchers)
	for i := from; i < page.Next; i++ {
		r, decided := results[i]
		now := heldResult{protocol.Outcome{Exit: r.Exit, Output: r.Output}, decided && !r.Provisional}
		switch row, held := &j.rows[i], &j.held[i]; {
		case held.final || *held == now:
		case !decided:
			*held, *row = now, table.Row{Index: row.Index, Job: row.Job, Task: i, Spec: row.Spec, Parameters: row.Parameters}
		case held.Outcome == now.Outcome:
			if *held = now; row.State == table.Accepted {
				row.State = table.Final
			}
		default:
			g.Go(func() error {
				err := sw.read(ctx, row, row.Job, r)
				if r.Provisional && j.view.State == "running" && (errors.Is(err, errOtherBytes) || protocol.HasCode(err, protocol.CodeNotFound)) {
					outdated.Store(true)
					return nil
				}
				*held = now
				return err
			})
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for k, was := range before {
		if i := from + uint64(k); j.held[i].Outcome != was.Outcome || sw.releases && j.held[i] != was && was.Exit == 0 {
			sw.tell(&j.rows[i])
		}
	}
	if j.tags[from] = page.Tag; outdated.Load() {
		delete(j.tags, from)
	}
	return nil
}

// tell passes a change on, unless a later job's row hides it.
func (sw *sweep) tell(row *table.Row) {
	if shown := sw.Row(row.Index); sw.changed != nil && (shown == row || row.State == table.Waiting) {
		sw.changed(shown)
	}
}

// read puts a result of a job into a row. After an error the row is as it was.
func (sw *sweep) read(ctx context.Context, row *table.Row, job task.JobID, r protocol.ResultView) error {
	result := table.Result{Exit: r.Exit, Why: r.Why, Provisional: r.Provisional}
	var checks []func() bool
	for k, f := range r.Files {
		into, inline := &result.Stdout, r.Stdout
		if f.Name == task.OutputStderr && r.Exit != 0 {
			into, inline = &result.Stderr, r.Stderr
		} else if f.Name != task.OutputStdout {
			continue
		}
		if sw.reader == nil {
			break
		}
		var stream io.Reader = bytes.NewReader(inline)
		if inline == nil {
			b := sw.session.blob(ctx, protocol.AcceptedOutputPath(job, 0, r.Index, k), sw.session.Key)
			if err := b.open(); err != nil {
				return fmt.Errorf("%s of task %d: %w", f.Name, row.Task, err)
			}
			defer b.Close()
			stream = io.LimitReader(b, f.Size+1)
		}
		sum := sha256.New()
		*into, checks = io.TeeReader(stream, sum), append(checks, func() bool { return task.Digest(sum.Sum(nil)) == f.Digest })
	}
	filled := *row
	err := cmp.Or(sw.reader, &table.Reader{}).Read(&filled, result)
	for _, holds := range checks {
		if err == nil && !holds() {
			err = errOtherBytes
		}
	}
	if err != nil {
		return fmt.Errorf("outputs of task %d: %w", row.Task, err)
	}
	*row = filled
	return nil
}
