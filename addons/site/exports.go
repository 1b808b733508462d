package site

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/addons/tables/plot"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// sweep returns the jobs that share a table with the requested job.
func (s *Site) sweep(r *http.Request) (jobs []sweepJob, err error) {
	reader := s.Visitor(r)
	err = s.Views.WithResults(r.PathValue("job"), reader, func(v *state.State, n task.JobNumber) { jobs = sweepOf(v, n, reader) })
	return jobs, err
}

// serveCSV sends the table of a chain, or of a sweep that has finished.
func (s *Site) serveCSV(w http.ResponseWriter, r *http.Request) error {
	const kind = "text/csv; charset=utf-8"
	if chain, ok := s.Views.Chain(r.PathValue("job"), s.Visitor(r)); ok && !chain.Withheld() {
		var b bytes.Buffer
		err := s.tables.drawing.do(r.Context(), func() error { return curveOf(chain.Chain).WriteCSV(&b) })
		if err == nil {
			sendDownload(w, kind, downloadName(chain.Job.String(), s.statement(r, nil, chain))+".csv", b.Bytes())
		}
		return err
	}
	jobs, err := s.sweep(r)
	if err != nil {
		return err
	}
	if running(jobs) {
		return protocol.Refuse(protocol.CodeNotFound, "the table is not final yet; to see the results so far, run: sheaf job table %s", r.PathValue("job"))
	}
	t, err := s.table(r.Context(), jobs)
	if err == nil {
		sendDownload(w, kind, downloadName(t.fileName(), s.statement(r, jobs))+".csv", t.csv)
	}
	return err
}

// servePlot sends a plot of the final results of a chain or a sweep.
func (s *Site) servePlot(w http.ResponseWriter, r *http.Request) error {
	send := func(name string, sheet func() table.Sheet) error {
		var svg string
		err := s.tables.drawing.do(r.Context(), func() error {
			p, err := plot.New(sheet(), plotOptions(r.URL.Query()))
			switch {
			case errors.Is(err, plot.ErrEmpty):
				return protocol.Refuse(protocol.CodeNotFound, "%v among the final results", err)
			case err != nil:
				return protocol.Refuse(protocol.CodeMalformed, "%v", err)
			}
			svg = p.SVG(widePlot)
			return nil
		})
		if err == nil {
			sendDownload(w, "image/svg+xml", name+".svg", []byte(svg))
		}
		return err
	}
	if chain, ok := s.Views.Chain(r.PathValue("job"), s.Visitor(r)); ok && !chain.Withheld() {
		return send(downloadName(chain.Job.String(), s.statement(r, nil, chain)), func() table.Sheet { return curveOf(chain.Chain) })
	}
	jobs, err := s.sweep(r)
	if err != nil {
		return err
	}
	t, err := s.table(r.Context(), jobs)
	if err != nil {
		return err
	}
	return send(downloadName(t.fileName(), s.statement(r, jobs)), func() table.Sheet { return t.sheet })
}

// fileName returns the name of a download, without its extension.
func (t *finalTable) fileName() string {
	if len(t.table.Forgotten) > 0 {
		return t.jobs[0].id.String() + "-incomplete"
	}
	return t.jobs[0].id.String()
}

func sendDownload(w http.ResponseWriter, kind, name string, b []byte) {
	h := w.Header()
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
	h.Set("Content-Security-Policy", "default-src 'none'")
	answer.Send(w, http.StatusOK, kind, "private, no-cache", b) // a correction or a later job can change the file
}
