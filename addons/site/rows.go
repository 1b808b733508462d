package site

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// tableMaker turns released results into rows, and counts what the table has cost so far.
type tableMaker struct {
	site         *Site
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
	var forgotten []task.JobID
	for _, j := range jobs {
		if j.forgotten {
			forgotten = append(forgotten, j.id)
			continue
		}
		rows, err := m.rows(ctx, j)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		sweep.Add(rows)
	}
	t := &finalTable{jobs: jobs, table: sweep.Table()}
	t.table.Forgotten = forgotten
	t.sheet = t.table.Sheet()
	if len(t.sheet.Lines)*len(t.sheet.Columns) > maxTableCells {
		return nil, tableTooLarge()
	}
	var b bytes.Buffer
	err := t.sheet.WriteCSV(&b)
	t.csv = b.Bytes()
	return t, err
}

func (m *tableMaker) rows(ctx context.Context, j sweepJob) ([]table.Row, error) {
	rows, err := table.Rows(j.id, j.spec, func(digest task.Digest) ([]byte, error) { return m.Page(ctx, j.spec, digest) })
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
	first := views.Level{Stage: j.stage, Count: j.spec.Count(0), Limit: int(j.spec.Count(0)), Provisional: j.own}
	_, _, err = m.site.Views.Decided(ctx, first, func(i uint64, chunk *sheaves.Sheaf, final bool) {
		results = append(results, views.Result(i, chunk.Task(i)))
		results[len(results)-1].Provisional = !final
	})
	for k := 0; err == nil && k < len(results); k++ {
		err = cmp.Or(ctx.Err(), m.read(ctx, table.OfTask(rows, results[k].Index), placedResult{results[k], j.id, j.stage, 0}))
	}
	return rows, err
}

func (m *tableMaker) read(ctx context.Context, rows []table.Row, r placedResult) error {
	if err := m.site.complete(ctx, &r); err != nil {
		return err
	}
	err := table.Reader{}.ReadTask(rows, table.Result{Exit: r.Exit, Why: r.Why, Provisional: r.Provisional}, r.Files, func(k int) (io.Reader, error) {
		f := r.Files[k]
		if err := m.spend(f.Size, 0); err != nil {
			return nil, err
		}
		b, err := m.site.Views.Archive.ReadOutput(ctx, r.stage, r.Index, f.Digest, f.Size)
		return bytes.NewReader(b), err
	})
	for k := range rows {
		err = cmp.Or(err, m.spend(0, len(rows[k].Values)))
	}
	return err
}

// placedResult is a released result, and where its outputs are.
type placedResult struct {
	protocol.ResultView
	job   task.JobID
	stage task.StageID
	level uint8
}

// complete replaces a result that an erratum corrects, and adds its list of outputs.
func (s *Site) complete(ctx context.Context, r *placedResult) (err error) {
	corrected := false
	s.Node.View(func(v *state.State) {
		v.Trust.Corrections(r.stage, 0, func(c *state.Correction) bool {
			corrected = c.Index == r.Index
			if corrected {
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
		r.Files, err = s.Views.OutputList(ctx, r.stage, r.Index, r.Output)
	}
	return err
}

func (s *Site) result(ctx context.Context, stage task.StageID, i uint64) (protocol.ResultView, error) {
	t, err := s.Views.Archive.Task(ctx, stage, i)
	if t == nil {
		return protocol.ResultView{}, cmp.Or(err, errors.New("a result is being archived"))
	}
	return views.Result(i, t), err
}
