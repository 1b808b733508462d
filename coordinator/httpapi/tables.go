package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Limits on what a stranger's look at a table costs. Larger ones are for sheaf job table, on the reader's machine.
const (
	maxTableTasks = 20_000
	maxTableBytes = 4 << 20 // of parameters, and of what tasks printed
	maxTableCells = 400_000
	maxReduced    = 4 << 10 // bytes of a reduction's output that are shown
	tablesKept    = 8
	tableTime     = 20 * time.Second // to make one
	tableWait     = 3 * time.Second  // for a turn
	tableRetry    = time.Minute      // after one could not be made
)

func tableTooLarge() error {
	return protocol.Refuse(protocol.CodeTooLarge, "this table is too large for the site, which shows up to %s tasks, %s cells and %s of output",
		quantity.Grouped(maxTableTasks), quantity.Grouped(maxTableCells), mebibytes(maxTableBytes))
}

// sweepJob is what the state says of one job of a table. While that stays the same, so does the table.
type sweepJob struct {
	id               task.JobID
	spec             *task.JobSpec
	running          bool
	stage, reduction task.StageID // the first level, and the last one of a reduction that is done
	released, errata uint64
}

// sweep is the jobs that belong with one and are not forgotten, the oldest first.
func (v view) sweep(n task.JobNumber) (jobs []sweepJob) {
	named, spec := v.Job(n)
	first := cmp.Or(spec.Continues, named.ID)
	from, _ := v.JobByID(first)
	for k := cmp.Or(from, n); k <= v.Jobs(); k++ {
		j, spec := v.Job(k)
		if j.ID != first && (spec.Continues != first || j.Of != 0) || v.Forgotten(k) {
			continue
		}
		one := sweepJob{id: j.ID, spec: spec, running: j.State == state.JobRunning, stage: j.Stages[0], released: v.Released(j.Stages[0])}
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

// finalTable holds released results alone (T3). It never changes.
type finalTable struct {
	jobs  []sweepJob
	table table.Table
	sheet table.Sheet
	csv   []byte
	err   error     // why there is none
	retry time.Time // when that is forgotten; zero: never
}

// tables makes one table at a time, and keeps those that were used last.
type tables struct {
	making, drawing turns
	mu              sync.Mutex
	kept            []*finalTable
}

// turns holds one for each request that is at work.
type turns chan struct{}

func (t turns) take(ctx context.Context) (done func(), err error) {
	select {
	case t <- struct{}{}:
		return func() { <-t }, nil
	case <-ctx.Done():
	case <-time.After(tableWait):
	}
	return nil, later(uint32(tableWait.Milliseconds()), "this coordinator is busy with other tables; try again in a moment")
}

func newTables() *tables { return &tables{making: make(turns, 1), drawing: make(turns, 1)} }

func (c *tables) find(jobs []sweepJob) *finalTable {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, t := range c.kept {
		if slices.Equal(t.jobs, jobs) && (t.retry.IsZero() || time.Now().Before(t.retry)) {
			c.kept = append(slices.Delete(c.kept, i, i+1), t)
			return t
		}
	}
	return nil
}

func (c *tables) keep(t *finalTable) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = append(slices.DeleteFunc(c.kept, func(old *finalTable) bool { return old.jobs[0].id == t.jobs[0].id }), t)
	c.kept = slices.Delete(c.kept, 0, max(0, len(c.kept)-tablesKept))
}

func (s *Server) table(ctx context.Context, jobs []sweepJob) (*finalTable, error) {
	var tasks uint64
	for _, j := range jobs {
		tasks += j.spec.Count(0)
	}
	if tasks > maxTableTasks {
		return nil, tableTooLarge()
	}
	if t := s.tables.find(jobs); t != nil {
		return t, t.err
	}
	done, err := s.tables.making.take(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	if t := s.tables.find(jobs); t != nil {
		return t, t.err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tableTime) // or a reader who leaves could have it begun for ever
	defer cancel()
	t, err := (&tableMaker{server: s}).make(ctx, jobs)
	if protocol.HasCode(err, protocol.CodeTooLarge) {
		t = &finalTable{jobs: jobs, err: tableTooLarge()}
	} else if err != nil {
		s.cfg.Logger.Warn("a table could not be made", "job", jobs[0].id, "error", err)
		err = later(uint32(tableRetry.Milliseconds()), "this coordinator could not read all results; try again in a minute")
		t = &finalTable{jobs: jobs, err: err, retry: time.Now().Add(tableRetry)}
	}
	s.tables.keep(t)
	return t, t.err
}

// tableMaker counts what a table has cost so far.
type tableMaker struct {
	server       *Server
	bytes, cells int64
}

func (m *tableMaker) spend(bytes int64, cells int) error {
	m.bytes, m.cells = m.bytes+bytes, m.cells+int64(cells)
	if m.bytes > maxTableBytes || m.cells > maxTableCells {
		return tableTooLarge()
	}
	return nil
}

func (m *tableMaker) make(ctx context.Context, jobs []sweepJob) (*finalTable, error) {
	var sweep table.Sweep
	for _, j := range jobs {
		rows, err := m.rows(ctx, j)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		sweep.Add(rows)
	}
	t := &finalTable{jobs: jobs, table: sweep.Table()}
	if t.sheet = t.table.Sheet(); len(t.sheet.Lines)*len(t.sheet.Columns) > maxTableCells {
		return nil, tableTooLarge()
	}
	var b bytes.Buffer
	err := t.sheet.WriteCSV(&b)
	t.csv = b.Bytes()
	return t, err
}

func (m *tableMaker) rows(ctx context.Context, j sweepJob) ([]table.Row, error) {
	rows, err := table.Rows(j.id, j.spec, func(digest task.Digest) ([]byte, error) {
		b, err := m.server.cfg.Public.ReadAll(ctx, digest, maxTableBytes)
		return b, cmp.Or(err, m.spend(int64(len(b)), 0))
	})
	for i := 0; err == nil && i < len(rows); i++ {
		size := 0
		for _, f := range rows[i].Parameters {
			size += len(f.Text)
		}
		err = m.spend(int64(size), len(rows[i].Parameters))
	}
	if err != nil {
		return nil, err
	}
	var results []protocol.ResultView
	first := level{stage: j.stage, count: uint64(len(rows)), limit: len(rows)}
	_, _, err = m.server.decided(ctx, first, func(i uint64, chunk *sheaves.Sheaf, _ bool) { results = append(results, resultView(i, chunk.Task(i))) })
	for k := 0; err == nil && k < len(results); k++ {
		err = cmp.Or(ctx.Err(), m.read(ctx, &rows[results[k].Index], placedResult{results[k], j.id, j.stage, 0}))
	}
	return rows, err
}

func (m *tableMaker) read(ctx context.Context, row *table.Row, r placedResult) error {
	if err := m.server.complete(ctx, &r); err != nil {
		return err
	}
	result := table.Result{Exit: r.Exit, Why: r.Why}
	for _, f := range r.Files {
		into := &result.Stdout
		if f.Name == task.OutputStderr && r.Exit != 0 {
			into = &result.Stderr
		} else if f.Name != task.OutputStdout {
			continue
		}
		if err := m.spend(f.Size, 0); err != nil {
			return err
		}
		b, err := m.server.cfg.Archive.ReadOutput(ctx, r.stage, r.Index, f.Digest, f.Size)
		if err != nil {
			return err
		}
		*into = bytes.NewReader(b)
	}
	if err := (table.Reader{}).Read(row, result); err != nil {
		return err
	}
	return m.spend(0, len(row.Values))
}

// placedResult is a released result, and where its outputs are.
type placedResult struct {
	protocol.ResultView
	job   task.JobID
	stage task.StageID
	level uint8
}

// complete replaces a result that an erratum corrects, and adds its list of outputs.
func (s *Server) complete(ctx context.Context, r *placedResult) (err error) {
	corrected := false
	s.view(func(v view) {
		v.Trust.Corrections(r.stage, 0, func(c *state.Correction) bool {
			if corrected = c.Index == r.Index; corrected {
				exam, _ := v.Job(c.Exam)
				r.job, r.stage, r.level, r.Index = exam.ID, exam.Stages[0], 0, c.Task
			}
			return !corrected
		})
	})
	if corrected {
		r.ResultView, err = s.result(ctx, r.stage, r.Index)
	}
	if err == nil && r.Verdict == protocol.VerdictAccepted {
		r.Files, err = s.outputList(ctx, level{stage: r.stage}, r.Index, r.Output)
	}
	return err
}

func (s *Server) result(ctx context.Context, stage task.StageID, i uint64) (protocol.ResultView, error) {
	t, err := s.cfg.Archive.Task(ctx, stage, i)
	if t == nil {
		return protocol.ResultView{}, cmp.Or(err, errors.New("a result is being put away"))
	}
	return resultView(i, t), err
}

// reduced is the result of a job's reduction, which is done.
func (s *Server) reduced(ctx context.Context, j sweepJob) (_ *web.Reduced, err error) {
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	r := placedResult{job: j.id, stage: j.reduction, level: j.spec.Levels() - 1}
	if r.ResultView, err = s.result(ctx, r.stage, 0); err != nil {
		return nil, err
	}
	if err := s.complete(ctx, &r); err != nil {
		return nil, err
	}
	out := &web.Reduced{Exit: r.Exit}
	for k, f := range r.Files {
		out.Files = append(out.Files, web.Download{Name: f.Name, Size: quantity.BytesText(f.Size), URL: protocol.OutputPath(r.job, r.level, r.Index, k)})
		if f.Name != task.OutputStdout || f.Size > maxReduced {
			continue
		}
		b, err := s.cfg.Archive.ReadOutput(ctx, r.stage, r.Index, f.Digest, f.Size)
		if err != nil {
			return nil, err
		}
		if utf8.Valid(b) && !bytes.ContainsRune(b, 0) {
			out.Text = string(b)
		}
	}
	return out, nil
}

func (s *Server) sweepOf(r *http.Request) (jobs []sweepJob, err error) {
	err = s.withResults(r, func(v view, n task.JobNumber) error {
		jobs = v.sweep(n)
		return nil
	})
	return jobs, err
}

func (s *Server) serveCSV(w http.ResponseWriter, r *http.Request) error {
	if isChain, err := s.serveCurve(w, r); isChain {
		return err
	}
	jobs, err := s.sweepOf(r)
	if err != nil {
		return err
	}
	if running(jobs) {
		return protocol.Refuse(protocol.CodeNotFound, "the table is not final yet; see what there is with: sheaf job table %s", jobs[0].id)
	}
	t, err := s.table(r.Context(), jobs)
	if err == nil {
		sendDownload(w, "text/csv; charset=utf-8", jobs[0].id.String()+".csv", t.csv)
	}
	return err
}

func sendDownload(w http.ResponseWriter, kind, name string, b []byte) {
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Cache-Control", "no-cache") // an erratum or a later job changes it
	_, _ = w.Write(b)                  // see sendJSON
}
