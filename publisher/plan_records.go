package publisher

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// planRecords divides a file among tasks. If each record is a line, they read ranges of one blob. Otherwise each gets
// a blob of its own.
func (pl *planner) planRecords(ctx context.Context, p *Plan) error {
	l := pl.Split.Lines
	file, local, err := openLocal(pl.local(l.File))
	if err != nil {
		return pl.Unreadable("split", l.File, err)
	}
	_ = file.Close() // it was not read
	r := records{name: unzipped(l.File), path: l.Path, local: local, headerLines: int(l.Header)}
	s, err := r.sample(r.all(ctx, pl.counting(local.size)))
	switch {
	case err != nil:
	case len(r.header) > maxHeader:
		err = fmt.Errorf("%w: its header, which is copied to every task, exceeds the limit of %s", indexing.ErrLines, quantity.ExactBytesText(maxHeader))
	case s.count == 0 && len(r.header) > 0:
		err = fmt.Errorf("%w: it contains only a header; if that is data, give 0 lines of header with %s", indexing.ErrLines, pl.headerOption())
	case s.count == 0:
		err = fmt.Errorf("%w: it is empty, so there is nothing to compute", indexing.ErrLines)
	}
	if err != nil {
		return pl.Unreadable("split", l.File, err)
	}
	byLines, most := !s.multiline && !r.zipped && !r.returns, uint64(task.MaxTableFiles)
	if byLines {
		most = task.MaxLineTasks
	}
	if size := pl.whole.perTask; size > 0 && divideUp(s.count, size) > most {
		return pl.Fail("chunksize", "%s can be split into at most %s tasks; use at least %d", l.File, quantity.Grouped(most), divideUp(s.count, most))
	}
	pl.whole = clone(pl.whole)
	pl.whole.header = r.header
	if s.multiline {
		pl.whole.unit = "record"
	}
	if err := s.plan(ctx, pl, p, math.MaxInt32); err != nil {
		return err
	}
	count := pl.counting(local.size)
	if !byLines {
		parts, err := r.parts(ctx, p.Spec.Part, s.count, count)
		if err != nil {
			return pl.Unreadable("split", l.File, err)
		}
		return p.addParts(l.File, task.Column{Name: "records", Input: l.Path}, parts)
	}
	lines, err := openList(l.File, local.path, uint32(p.Spec.Part), uint32(bytes.Count(r.header, r.lineEnd())), true)
	if err != nil {
		return pl.Unreadable("split", l.File, err)
	}
	defer lines.close()
	return pl.planLines(ctx, p, lines, count)
}

// parts writes the file's parts, of so many records each, into a temporary file that lives as long as their blobs.
func (r *records) parts(ctx context.Context, size, all uint64, count counter) (parts []partBlob, _ error) {
	spool, err := newSpool()
	if err != nil {
		return nil, err
	}
	var body []byte
	var read uint64
	var end int64
	for record := range r.all(ctx, count) {
		body = append(body, record...)
		read++
		tooLong := len(r.header)+len(body) > indexing.MaxLineRange
		if read%size != 0 && read != all && !tooLong {
			continue
		}
		name := fmt.Sprintf("%d to %d", uint64(len(parts))*size+1, read)
		if tooLong {
			return nil, fmt.Errorf("%w: records %s exceed the limit of %s per task; lower chunksize", indexing.ErrLines, name, quantity.BytesText(indexing.MaxLineRange))
		}
		part := r.file(body)
		if _, err := spool.Write(part); err != nil {
			return nil, err
		}
		start, length := end, int64(len(part))
		open := func(context.Context) (io.ReadCloser, error) {
			return fileSection{io.NewSectionReader(spool, start, length), io.NopCloser(nil)}, nil
		}
		parts = append(parts, partBlob{Blob{Digest: task.Sum(part), Size: length, What: "records " + name, File: r.local.path, open: open}, name})
		body, end = body[:0], end+length
	}
	if read != all {
		return nil, cmp.Or(r.err, ErrFileChanged)
	}
	return parts, r.err
}

// newSpool returns a file without a name. Windows cannot delete an open file, so there a later call does it.
func newSpool() (*os.File, error) {
	dir := userdir.Work("parts")
	userdir.Prune(dir, "*", 0, time.Minute)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, "")
	if err == nil {
		_ = os.Remove(file.Name())
	}
	return file, err
}

// warnOfCells warns if split.lines divides a table that has line breaks inside its cells.
func (pl *planner) warnOfCells(ctx context.Context, p *Plan, lines *list) {
	if !join.IsTable(lines.name) {
		return
	}
	for row := range new(records).rows(pl.body(ctx, lines)) {
		if row = bytes.TrimSpace(row); bytes.Contains(row, []byte("\n")) {
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s: the row %.40q has several lines, which may go to different tasks; to divide the file between rows, write split: %[1]s", lines.name, row))
			return
		}
	}
}
