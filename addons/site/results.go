package site

import (
	"bytes"
	"context"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/addons/tables/plot"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// How much of a table a page shows.
const (
	rowsShown    = 25
	columnsShown = 40
	cellShown    = 120 // bytes
	numbersShown = 200 // rows behind a plot

	widePlot, narrowPlot = 900, 330 // pixels
)

// addResults adds the table of a sweep to the page of one of its jobs. If results cannot be read, that section
// says so and the rest of the page is still shown.
func (s *Site) addResults(r *http.Request, page *web.Job, jobs []sweepJob) {
	out := &page.Results
	out.Running, out.Query, out.Statement = running(jobs), tableQuery(r), s.statement(r, jobs)
	for _, j := range jobs {
		if j.forgotten {
			continue
		}
		if j.id != page.Job.Job {
			out.Others = append(out.Others, j.id)
		} else if j.reduction != 0 {
			var err error
			if out.Reduced, err = s.reduced(r.Context(), j); err != nil {
				out.Reduced = &web.Reduced{Unread: true}
			}
		}
	}
	t, err := s.table(r.Context(), jobs)
	if err == nil {
		err = s.tables.drawing.do(r.Context(), func() error {
			out.Waiting, out.Failed, out.Notes = t.table.Count(table.Waiting), t.table.Count(table.Failed), t.table.Notes()
			out.Notes = append(t.table.Warnings(), out.Notes...)
			out.Calls = t.table.Packed()
			addRows(out, withPublicStates(t.sheet, jobs))
			addPlot(out, t.sheet)
			if page.Own {
				s.addFailures(page, t)
			}
			return nil
		})
	}
	if err != nil {
		out.Missing = protocol.AsError(err).Text
	}
}

// withPublicStates relabels the rows that a running job has not released. The table calls them "waiting", although their
// tasks may be running or finished; the public must not learn which (T3).
func withPublicStates(sheet table.Sheet, jobs []sweepJob) table.Sheet {
	at := slices.IndexFunc(sheet.Columns, func(c table.Column) bool { return c.Kind == table.Status && c.Name == "state" })
	if at < 0 || !running(jobs) || hasOwn(jobs) {
		return sheet
	}
	sheet.Columns = slices.Clone(sheet.Columns) // the original is cached
	sheet.Columns[at].Cell = func(l table.Line) string {
		if l.State == table.Waiting {
			return "not public yet"
		}
		return l.State.String()
	}
	return sheet
}

// tableQuery returns the query parameters that control a table and its plot.
func tableQuery(r *http.Request) url.Values {
	q := url.Values{}
	for _, key := range []string{"x", "y", "by", "log", "sort", "order", "page"} {
		if value := answer.Query(r, key); value != "" {
			q.Set(key, quantity.Clip(value, 2*cellShown))
		}
	}
	return q
}

func addRows(out *web.Results, sheet table.Sheet) {
	if by := sheet.Column(out.Query.Get("sort")); by != nil {
		sheet = sheet.Sorted(by, out.Query.Get("order") == "descending")
	}
	page, _ := strconv.Atoi(out.Query.Get("page")) // an invalid number gives the first page
	out.Tasks, out.Pages = len(sheet.Lines), (len(sheet.Lines)+rowsShown-1)/rowsShown
	out.Page = min(max(page, 1), out.Pages)
	out.MoreColumns = max(0, len(sheet.Columns)-columnsShown)
	sheet.Columns = sheet.Columns[:len(sheet.Columns)-out.MoreColumns]
	for _, c := range sheet.Columns {
		out.Columns = append(out.Columns, web.Column{Name: quantity.Clip(c.Name, cellShown), Numeric: sheet.Numeric(&c), Printed: c.Kind == table.Printed})
	}
	for _, l := range sheet.Lines[(out.Page-1)*rowsShown : min(out.Page*rowsShown, out.Tasks)] {
		out.Rows = append(out.Rows, web.Row{State: l.State.String(), Cells: clipped(sheet.Cells(l))})
	}
}

func clipped(cells []string) []string {
	for i := range cells {
		cells[i] = quantity.Printable(quantity.Clip(cells[i], cellShown))
	}
	return cells
}

func plotOptions(q url.Values) plot.Options {
	return plot.Options{X: q.Get("x"), Y: q.Get("y"), By: q.Get("by"), Log: q.Get("log")}
}

func addPlot(out *web.Results, sheet table.Sheet) {
	o := plotOptions(out.Query)
	p, err := plot.New(sheet, o)
	if errors.Is(err, plot.ErrEmpty) && o == (plot.Options{}) {
		return
	}
	if err != nil {
		out.Plot = &web.Plot{X: o.X, Y: o.Y, By: o.By, Log: o.Log, Problem: err.Error()}
		return
	}
	head, rows := p.Numbers()
	out.Plot = &web.Plot{
		X: p.X, Y: p.Y, By: p.By, Log: p.Log, Head: clipped(head), More: max(0, len(rows)-numbersShown),
		Wide: template.HTML(p.SVG(widePlot)), Narrow: template.HTML(p.SVG(narrowPlot)), // SVG escapes all untrusted text
	}
	for _, row := range rows[:len(rows)-out.Plot.More] {
		out.Plot.Rows = append(out.Plot.Rows, clipped(row))
	}
}

// reduced returns the result of a job's finished reduction.
func (s *Site) reduced(ctx context.Context, j sweepJob) (_ *web.Reduced, err error) {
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
		b, err := s.Views.Archive.ReadOutput(ctx, r.stage, r.Index, f.Digest, f.Size)
		if err != nil {
			return nil, err
		}
		if utf8.Valid(b) && !bytes.ContainsRune(b, 0) {
			out.Text = string(b)
		}
	}
	return out, nil
}

// curveOf returns a table with a row for each finished round of a chain.
func curveOf(chain *protocol.ChainView) table.Sheet {
	var rounds []table.Round
	for _, step := range chain.Steps {
		for i, r := range step.Rounds {
			if step.MaxRounds > 0 && r.State == "done" && !r.Failed {
				rounds = append(rounds, table.Round{Step: step.Name, Number: uint32(i + 1), Job: r.Job, Done: true, Marked: r.Marked, Printed: r.Printed})
			}
		}
	}
	sheet := table.Reader{}.Rounds(rounds).Sheet()
	sheet.Columns = slices.DeleteFunc(sheet.Columns, func(c table.Column) bool { return c.Kind == table.Status })
	sheet.Columns = sheet.Columns[:min(len(sheet.Columns), columnsShown)]
	return sheet
}

func (s *Site) chainPage(r *http.Request, top web.Top, chain protocol.JobView) (web.Page, error) {
	results := web.Results{Query: tableQuery(r), Running: chain.State == "running", Rounds: true, Statement: s.statement(r, nil, chain)}
	err := s.tables.drawing.do(r.Context(), func() error {
		addCurve(&results, curveOf(chain.Chain))
		return nil
	})
	return web.Chain{Top: top, Job: chain, Results: results}, err
}

// addCurve adds a chain's table and plot. By default it plots the first number that the rounds printed.
func addCurve(out *web.Results, curve table.Sheet) {
	if len(curve.Lines) == 0 {
		return
	}
	addRows(out, curve)
	first := slices.IndexFunc(curve.Columns, func(c table.Column) bool { return c.Kind == table.Printed && curve.Numeric(&c) })
	if q := out.Query; first >= 0 && !q.Has("x") && !q.Has("y") {
		q.Set("x", "round")
		q.Set("y", curve.Columns[first].Name)
		if by := curve.Column("step"); by != nil && by.Kind == table.Parameter {
			q.Set("by", "step")
		}
	}
	if out.Query.Has("x") {
		addPlot(out, curve)
	}
}
