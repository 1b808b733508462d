package site

import (
	"cmp"
	"context"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
)

// maxTraced is how many jobs a visitor's statement may read. The rounds of a chain count as one.
const maxTraced = 200

// tracer is the cluster as package lineage reads it for one visitor, within the limits of a table.
type tracer struct {
	tableMaker
	reader task.Key
	jobs   int
}

func (t *tracer) Job(_ context.Context, id task.JobID) (protocol.JobView, error) {
	if t.jobs++; t.jobs > maxTraced {
		return protocol.JobView{}, tableTooLarge()
	}
	return t.site.Views.Status(id.String(), t.reader)
}

func (t *tracer) Spec(_ context.Context, v protocol.JobView) ([]byte, error) {
	return t.site.Views.Spec(v.Job.String(), t.reader)
}

// Page reads a blob of a job's parameters.
func (m *tableMaker) Page(ctx context.Context, spec *task.JobSpec, digest task.Digest) ([]byte, error) {
	pages := archive.Blobs(m.site.Public)
	if spec.Private != nil {
		pages = m.site.Outputs
	}
	b, err := pages.ReadAll(ctx, digest, maxTableBytes)
	return b, cmp.Or(err, m.spend(int64(len(b)), 0))
}

func (t *tracer) Errata(ctx context.Context, id task.JobID) ([]protocol.ErratumView, error) {
	page, err := t.site.Views.Errata(ctx, id.String(), t.reader, 0, protocol.MaxPage)
	if err == nil && !page.Done {
		err = tableTooLarge()
	}
	return page.Errata, err
}

// statement returns what is known about the results of a sweep or, if that has no jobs, of the chain.
func (s *Site) statement(r *http.Request, sweep []sweepJob, chain ...protocol.JobView) (known protocol.Statement) {
	t, views := &tracer{tableMaker: tableMaker{site: s}, reader: s.Visitor(r)}, chain
	err := s.tables.drawing.do(r.Context(), func() (err error) {
		for _, j := range sweep {
			v, err := t.Job(r.Context(), j.id)
			if err != nil {
				return err
			}
			if !j.forgotten {
				views = append(views, v)
			}
		}
		known, err = lineage.State(r.Context(), t, lineage.AsReported, views...)
		return err
	})
	if err != nil {
		return protocol.Statement{State: protocol.SampleUncertified, Why: "this page could not trace all jobs behind them. sheaf job table says what is known"}
	}
	return known
}

// downloadName adds a warning to a file's name, since a file has no other place for it.
func downloadName(name string, known protocol.Statement) string {
	switch {
	case known.Is(protocol.SampleRefuted):
		return name + "-WRONG"
	case !known.Checked():
		return name + "-unchecked"
	}
	return name
}
