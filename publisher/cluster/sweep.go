package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// sweep keeps the table of a job, and of the jobs that extend or retry it, up to date with a cluster.
type sweep struct {
	table.Sweep
	client *Client
	named  task.JobID  // any job of the sweep
	jobs   []*SweepJob // oldest first

	forgotten []task.JobID // the jobs whose results were deleted before they could be read

	options TableOptions
}

// SweepJob is one of the jobs of a sweep.
type SweepJob struct {
	View protocol.JobView
	Spec *task.JobSpec
	Rows []table.Row // including those that a later job has replaced

	held    []heldResult           // for each task
	settled uint64                 // all tasks before this index are final
	tags    map[uint64]task.Digest // identify the pages of results that were read, by their first task
	errata  uint64                 // the number of corrections that were read
}

// heldResult says which result a row shows. It is zero for a row without a result.
type heldResult struct {
	protocol.Outcome
	final bool
}

const (
	tablePage     = 1024 // tasks: all their small outputs fit into one answer
	tableFetchers = 8    // larger outputs at a time
	maxIndexBlob  = 64 << 20
)

// current returns the latest running job, or the latest job if all have ended.
func (sw *sweep) current() protocol.JobView {
	for _, j := range slices.Backward(sw.jobs) {
		if publisher.Running.Is(j.View.State) {
			return j.View
		}
	}
	return sw.jobs[len(sw.jobs)-1].View
}

// update reads what has changed. Jobs are read before their results, so that a finished job has all its rows.
func (sw *sweep) update(ctx context.Context) error {
	if err := sw.updateJobs(ctx); err != nil {
		return err
	}
	for _, j := range slices.Backward(sw.jobs) { // newest first, so that superseded rows are not reported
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
	c := sw.client
	views, err := c.jobsOfSweep(ctx, sw.named)
	if err != nil {
		return err
	}
	sw.forgotten = nil
	known := map[task.JobID]*SweepJob{}
	for _, j := range sw.jobs {
		known[j.View.Job] = j
	}
	for _, v := range views {
		if j := known[v.Job]; j != nil {
			j.View = v
			continue
		}
		if v.Forgotten() {
			sw.forgotten = append(sw.forgotten, v.Job)
			continue
		}
		spec, err := c.Spec(ctx, v.Job)
		if err != nil {
			return err
		}
		rows, err := table.Rows(v.Job, spec, c.Blobs(ctx))
		if err != nil {
			return err
		}
		sw.Add(rows)
		sw.jobs = append(sw.jobs, &SweepJob{View: v, Spec: spec, Rows: rows, held: make([]heldResult, spec.Count(0)), tags: map[uint64]task.Digest{}})
	}
	return nil
}

// jobsOfSweep returns the jobs of the same sweep, including forgotten jobs, oldest first.
func (c *Client) jobsOfSweep(ctx context.Context, id task.JobID) ([]protocol.JobView, error) {
	named, err := c.KeptJob(ctx, id)
	if err != nil {
		return nil, err
	}
	first := named
	if !named.Continues.IsZero() {
		first, err = c.Job(ctx, named.Continues)
		if protocol.HasCode(err, protocol.CodeDamaged) { // only a forgotten job's record can be lost
			first = protocol.JobView{Job: named.Continues, Retention: &protocol.Retention{Forgotten: 1}}
		} else if err != nil {
			return nil, err
		}
	}
	later, err := continuations(ctx, first.Job, c.list)
	slices.Reverse(later)
	return slices.Insert(later, 0, first), err
}

// maxSweepJobs bounds the jobs that are read for one sweep.
const maxSweepJobs = 100_000

// continuations returns all jobs that continue a job, newest first. list is Client.list.
func continuations(ctx context.Context, first task.JobID, list func(context.Context, string) ([]protocol.JobView, error)) (all []protocol.JobView, _ error) {
	query, before := "?continues="+first.String(), ""
	for len(all) < maxSweepJobs {
		page, err := list(ctx, query+before)
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if len(page) < protocol.MaxJobsListed {
			return all, nil
		}
		before = "&before=" + all[len(all)-1].Job.String()
	}
	return nil, fmt.Errorf("the sweep has more than %d jobs, which is too many for one table; fetch each job by its ID", maxSweepJobs)
}

// OtherJobs returns the other jobs of a job's sweep that still have their results, oldest first.
func (c *Client) OtherJobs(ctx context.Context, j protocol.JobView) (others []task.JobID, err error) {
	if j.Chain != nil || j.PartOf != nil {
		return nil, nil
	}
	views, err := c.jobsOfSweep(ctx, j.Job)
	for _, v := range views {
		if v.Job != j.Job && !v.Forgotten() {
			others = append(others, v.Job)
		}
	}
	return others, err
}

// Blobs returns a function that downloads small public blobs, and checks their digests.
func (c *Client) Blobs(ctx context.Context) table.Blobs {
	return func(digest task.Digest) ([]byte, error) {
		b, err := source{c}.Blob(ctx, digest, maxIndexBlob)
		if err == nil && task.Sum(b) != digest {
			err = fmt.Errorf("blob %s: %w", digest.Short(), errOtherBytes)
		}
		return b, err
	}
}

var errOtherBytes = publisher.CodeCheckFailed.Errorf("the data sent by the cluster does not match its listing; try again")

// updateErrata replaces final results that turned out to be wrong. A new correction may appear anywhere in the list.
func (sw *sweep) updateErrata(ctx context.Context, j *SweepJob) error {
	if j.errata == j.View.Errata {
		return nil
	}
	errata, err := sw.client.account.Errata(ctx, j.View.Job)
	if err != nil {
		return err
	}
	for _, e := range errata {
		if e.Level > 0 || e.Index >= uint64(len(j.held)) || j.held[e.Index].Outcome == e.Now {
			continue
		}
		right, err := sw.client.Source().Results(ctx, e.By.Job, 0, e.By.Task, 1)
		if err != nil {
			return err
		}
		if len(right.Results) != 1 || right.Results[0].Output != e.Now.Output || right.Results[0].Exit != e.Now.Exit {
			return fmt.Errorf("the result of task %d was wrong, but the cluster did not send the corrected result; try again", e.Index)
		}
		rows := table.OfTask(j.Rows, e.Index)
		if err := sw.read(ctx, rows, e.By.Job, right.Results[0]); err != nil {
			return err
		}
		j.held[e.Index] = heldResult{e.Now, true}
		sw.tell(rows)
	}
	j.errata = j.View.Errata
	return nil
}

func (sw *sweep) updateResults(ctx context.Context, j *SweepJob) error {
	all := uint64(len(j.held))
	for j.settled < all && j.held[j.settled].final {
		j.settled++
	}
	for from := j.settled; from < all; {
		if sw.options.Progress != nil {
			sw.options.Progress(from, all)
		}
		query := protocol.ResultsQuery{From: from, Limit: tablePage, Inline: !sw.options.exitsOnly, Known: j.tags[from]}
		page, err := sw.client.account.ResultPage(ctx, j.View.Job, 0, query)
		if err != nil {
			return err
		}
		if page.Next <= from || page.Next > all {
			return fmt.Errorf("job %s has %d tasks, but the cluster sent results %d to %d", j.View.Job, all, from, page.Next)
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

// take updates rows from a page. A result that is not final may be withdrawn, even while it is being read.
func (sw *sweep) take(ctx context.Context, j *SweepJob, from uint64, page protocol.ResultPage) error {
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
		switch rows, held := table.OfTask(j.Rows, i), &j.held[i]; {
		case held.final || *held == now:
		case !decided:
			*held = now
			for k, row := range rows {
				rows[k] = table.Row{Index: row.Index, Job: row.Job, Task: i, Call: row.Call, Spec: row.Spec, Parameters: row.Parameters}
			}
		case held.Outcome == now.Outcome:
			*held = now
			for k := range rows {
				if rows[k].State == table.Accepted {
					rows[k].State = table.Final
				}
			}
		default:
			g.Go(func() error {
				err := sw.read(ctx, rows, j.View.Job, r)
				if r.Provisional && publisher.Running.Is(j.View.State) && (errors.Is(err, errOtherBytes) || protocol.HasCode(err, protocol.CodeNotFound)) {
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
		if i := from + uint64(k); j.held[i].Outcome != was.Outcome || sw.options.Releases && j.held[i] != was && (was.Exit == 0 || j.Spec.Packed()) {
			sw.tell(table.OfTask(j.Rows, i))
		}
	}
	j.tags[from] = page.Tag
	if outdated.Load() {
		delete(j.tags, from)
	}
	return nil
}

// tell reports changed rows, unless a later job's rows hide them.
func (sw *sweep) tell(rows []table.Row) {
	for k := range rows {
		if shown := sw.Row(rows[k].Index); sw.options.Changed != nil && (shown == &rows[k] || rows[k].State == table.Waiting) {
			sw.options.Changed(shown)
		}
	}
}

// read puts a result into its task's rows. After an error, the rows are unchanged.
func (sw *sweep) read(ctx context.Context, rows []table.Row, job task.JobID, r protocol.ResultView) error {
	if r.Exit != task.ExitFailed && r.Files.Digest() != r.Output {
		return fmt.Errorf("outputs of task %d: %w", rows[0].Task, errOtherBytes)
	}
	if sw.options.exitsOnly && !rows[0].Spec.Packed() {
		r.Files = nil
	}
	err := sw.options.Reader.ReadTask(rows, table.Result{Exit: r.Exit, Why: r.Why, Provisional: r.Provisional}, r.Files, func(k int) (io.Reader, error) {
		body, err := sw.client.account.OpenOutput(ctx, job, 0, r, k)
		return publisher.CheckedOutput(body, r.Files[k], errOtherBytes), err
	})
	if err != nil {
		return fmt.Errorf("outputs of task %d: %w", rows[0].Task, err)
	}
	return nil
}
