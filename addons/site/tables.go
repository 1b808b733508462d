package site

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Limits on what an anonymous reader's table may cost. For larger tables there is sheaf job table, which runs on the
// reader's machine.
const (
	maxTableTasks = 20_000
	maxTableBytes = 4 << 20 // of parameters, and of what tasks printed
	maxTableCells = 400_000
	maxReduced    = 4 << 10 // bytes of a reduction's output that are shown
	tablesKept    = 8
	tableTime     = 20 * time.Second // to build a table
	tableWait     = 3 * time.Second  // for a turn
	tableRetry    = time.Minute      // after a failed build
)

func tableTooLarge() error {
	return protocol.Refuse(protocol.CodeTooLarge, "this table is too large for the site, which shows up to %s tasks, %s cells and %d MiB of output",
		quantity.Grouped(maxTableTasks), quantity.Grouped(maxTableCells), maxTableBytes>>20)
}

// sweepJob is the state of one job of a table. It is the cache key: the table changes only when a sweepJob does.
type sweepJob struct {
	id                            task.JobID
	spec                          *task.JobSpec
	running, resumable, forgotten bool
	stage, reduction              task.StageID // the first level, and the last one of a reduction that is done
	released, errata              uint64

	// own is set in its publisher's table, which includes the results that are not final. Those change with returned and decided.
	own               bool
	returned, decided uint64
}

// sweepOf returns the jobs that share a table with job n, including forgotten jobs, oldest first. It leaves out those
// that the reader may not see.
func sweepOf(v *state.State, n task.JobNumber, reader task.Key) (jobs []sweepJob) {
	named, spec := v.Job(n)
	own := owns(v, named, reader)
	for _, k := range v.Archive.Sweep(cmp.Or(spec.Continues, named.ID)) {
		if v.Forgotten(k) {
			jobs = append(jobs, sweepJob{id: v.Archive.Job(k).ID, forgotten: true})
			continue
		}
		if !v.MayRead(k, reader) {
			continue
		}
		j, spec := v.Job(k)
		one := sweepJob{id: j.ID, spec: spec, running: j.State == state.JobRunning, resumable: views.Resumable(v, j, spec), stage: j.Stages[0], released: v.Released(j.Stages[0])}
		if st := v.Stage(one.stage); own && one.released < st.Count {
			one.own, one.returned, one.decided = true, j.Returned, st.Accepted+st.Failed
		}
		for _, stage := range j.Stages {
			one.errata += v.Trust.Errata(stage)
		}
		if j.State == state.JobDone && spec.Reduce != nil {
			one.reduction = v.CurrentStage(k)
		}
		jobs = append(jobs, one)
	}
	return jobs
}

func running(jobs []sweepJob) bool {
	return slices.ContainsFunc(jobs, func(j sweepJob) bool { return j.running })
}

// finalTable is an immutable table that contains only released results (T3), unless its jobs are own.
type finalTable struct {
	jobs  []sweepJob
	table table.Table
	sheet table.Sheet
	csv   []byte
	err   error     // why the table could not be built
	retry time.Time // when err expires; zero means never
}

// tables caches the most recently used tables. One request at a time may build a table, and one may sort and plot, so
// that readers leave the other cores to the cluster.
type tables struct {
	making, drawing turns
	kept            lru.Cache[tableKey, *finalTable]
}

// tableKey keeps a publisher's table apart from the public one, so that they do not evict each other.
type tableKey struct {
	first task.JobID
	own   bool
}

func keyOf(jobs []sweepJob) tableKey { return tableKey{jobs[0].id, hasOwn(jobs)} }

func hasOwn(jobs []sweepJob) bool {
	return slices.ContainsFunc(jobs, func(j sweepJob) bool { return j.own })
}

// turns is a semaphore.
type turns chan struct{}

// do runs fn when it is the caller's turn, or returns a refusal after tableWait.
func (t turns) do(ctx context.Context, fn func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return fn()
	case <-ctx.Done():
	case <-time.After(tableWait):
	}
	return answer.Later(uint32(tableWait.Milliseconds()), "this coordinator is busy with other tables; try again in a moment")
}

func (c *tables) find(jobs []sweepJob) *finalTable {
	t, ok := c.kept.Get(keyOf(jobs))
	if ok && slices.Equal(t.jobs, jobs) && (t.retry.IsZero() || time.Now().Before(t.retry)) {
		return t
	}
	return nil
}

// table returns the table of a sweep, from the cache if possible.
func (s *Site) table(ctx context.Context, jobs []sweepJob) (t *finalTable, err error) {
	var tasks uint64
	for _, j := range jobs {
		if !j.forgotten {
			tasks += j.spec.Rows()
		}
	}
	if tasks > maxTableTasks {
		return nil, tableTooLarge()
	}
	if t := s.tables.find(jobs); t != nil {
		return t, t.err
	}
	err = s.tables.making.do(ctx, func() error {
		t = s.tables.find(jobs) // another request may have built it meanwhile
		if t == nil {
			t = s.buildTable(ctx, jobs)
			s.tables.kept.Put(keyOf(jobs), t, 1)
		}
		return t.err
	})
	return t, err
}

// buildTable builds a table. A failure is recorded in the result, so that it is cached too.
func (s *Site) buildTable(ctx context.Context, jobs []sweepJob) *finalTable {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tableTime) // otherwise readers could restart the build endlessly by disconnecting
	defer cancel()
	t, err := (&tableMaker{site: s}).make(ctx, jobs)
	if protocol.HasCode(err, protocol.CodeTooLarge) {
		t = &finalTable{jobs: jobs, err: tableTooLarge()}
	} else if err != nil {
		s.Logger.Warn("could not build a table", "job", jobs[0].id, "error", err)
		err = answer.Later(uint32(tableRetry.Milliseconds()), "this coordinator could not read all results; try again in a minute")
		t = &finalTable{jobs: jobs, err: err, retry: time.Now().Add(tableRetry)}
	}
	return t
}
