package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// CellReader finds the files that the input columns of a table name.
type CellReader struct {
	Dir     string                 // where relative paths begin
	Results func() (Source, error) // the cluster that has earlier results; may be nil

	cells map[string]task.Cell // by the value that named them
	blobs []Blob
}

// Read returns more rows for a job as a table in which the values of the input columns are task.Cells, and the blobs of
// those files.
func (r CellReader) Read(ctx context.Context, written *params.Table, job *task.JobSpec) (params.Table, []Blob, error) {
	return r.read(ctx, written, job.Split.InputColumns(), rowRoom(job.InputBytes(), job.Setup, job.Prove != nil))
}

// rowRoom returns how many bytes the files of one row may have, beside the inputs that all tasks share. Only a workspace
// keeps inputs on disk, and a proof program has none.
func rowRoom(shared int64, setup *task.Setup, proved bool) int64 {
	if setup.HasWorkspace() && !proved {
		return task.MaxInputSize
	}
	return max(0, maxTaskInputs-shared)
}

func (r CellReader) read(ctx context.Context, written *params.Table, inputs []task.Column, room int64) (params.Table, []Blob, error) {
	if len(inputs) == 0 {
		return *written, nil, nil
	}
	r.cells = map[string]task.Cell{}
	t := params.NewTable(written.Names())
	t.MarkInputs(inputs)
	for row := range written.All() {
		size := int64(0)
		for k, column := range t.Columns {
			if column.Input == "" || row[k] == "" {
				continue
			}
			c, err := r.cell(ctx, row[k])
			size += c.Size
			if err == nil && size > room {
				err = fmt.Errorf("the row's files take %s; use smaller files", quantity.Excess(size, room))
			}
			if err != nil {
				return t, nil, fmt.Errorf("row %d, column %s: %w", t.Rows+1, column.Name, err)
			}
			row[k] = c.String()
		}
		t.Add(row)
	}
	return t, r.blobs, t.SealFiles()
}

func (r *CellReader) cell(ctx context.Context, name string) (c task.Cell, err error) {
	if c, known := r.cells[name]; known {
		return c, nil
	}
	var file hashed
	c.Name = name
	if strings.HasPrefix(name, task.ResultScheme) {
		file.Blob, err = r.result(ctx, name)
	} else {
		file, err = fileBlob(ctx, "input "+name, software.Local(r.Dir, name), func(int) {})
	}
	if filepath.IsAbs(name) { // the name is public, and the user's directories need not be
		c.Name = filepath.Base(name)
	}
	c.Blob, c.Size = file.Digest, file.Size
	r.cells[name], r.blobs = c, append(r.blobs, file.Blob)
	return c, err
}

// result looks up an output of a final result. Its blob is downloaded only if this machine needs it.
func (r *CellReader) result(ctx context.Context, name string) (Blob, error) {
	job, index, output, ok := task.ParseResultName(name)
	if !ok {
		return Blob{}, fmt.Errorf("%q does not name a result; write sheaf:JOB/TASK/out/FILE or sheaf:JOB/TASK/stdout, with the job's ID", clip(name))
	}
	if r.Results == nil {
		return Blob{}, errors.New("only a cluster has earlier results; set SHEAF_SERVER, or fetch the job and name the fetched file")
	}
	from, err := r.Results()
	if err != nil {
		return Blob{}, err
	}
	view, err := from.Job(ctx, job)
	if err == nil && (view.Errata > 0 || view.HasWrongResults()) {
		err = fmt.Errorf("job %s has had wrong results; fetch it, and name the files that are correct", job)
	}
	var page protocol.ResultPage
	if err == nil {
		page, err = from.Results(ctx, job, 0, index, 1)
	}
	if err != nil {
		return Blob{}, err
	}
	if len(page.Results) == 0 {
		return Blob{}, fmt.Errorf("job %s has no final result for task %d; wait until the job has finished", job, index)
	}
	files := page.Results[0].Files
	k := slices.IndexFunc(files, func(f task.OutputFile) bool { return f.Name == output })
	if k < 0 {
		return Blob{}, fmt.Errorf("task %d of job %s has no output %q; write stdout, or out/ and a file's name", index, job, clip(output))
	}
	return Blob{Digest: files[k].Digest, Size: files[k].Size, What: name, Result: true, open: func(ctx context.Context) (io.ReadCloser, error) {
		body, err := from.Output(ctx, job, 0, index, k)
		if err != nil {
			return nil, err
		}
		defer body.Close()
		b, err := io.ReadAll(io.LimitReader(body, int64(task.MaxOutput)))
		if err == nil && task.Sum(b) != files[k].Digest {
			err = wrongAnswer("%s does not match its digest", name)
		}
		return io.NopCloser(bytes.NewReader(b)), err
	}}, nil
}

// readCells replaces the planner's table with one whose input columns name blobs.
func (pl *planner) readCells(ctx context.Context) error {
	if len(pl.columns) == 0 {
		return nil
	}
	t := pl.Split.Table
	shared, err := pl.inputSize("inputs", pl.Inputs, "", pl.Proof == nil && !pl.needsArchive()) // assemble checks again, once it knows the program
	if err != nil {
		return err
	}
	r := CellReader{Dir: filepath.Dir(pl.local(t.File)), Results: pl.results}
	room := rowRoom(shared, pl.setup(nil, nil, "", shared > pl.inputRoom()), pl.Proof != nil)
	pl.Split.Table = &TableFile{File: t.File}
	if pl.Split.Table.read, pl.cells, err = r.read(ctx, &t.read, pl.columns, room); err != nil && ctx.Err() == nil {
		err = pl.Fail("split.table", "%s: %w", clip(t.File), err)
	}
	return err
}

// cellsOf returns the values of a point for a table. A point that is not computed needs no files.
func cellsOf(point table.Fields, t *params.Table, computed bool) ([]string, error) {
	names, values := t.Names(), make([]string, len(t.Columns))
	for _, f := range point {
		switch k := slices.Index(names, f.Name); {
		case k < 0:
			return nil, fmt.Errorf("the job has no parameter %s; it has %s", f.Name, strings.Join(names, ", "))
		case t.Columns[k].Input == "":
			values[k] = f.Text
		case computed && f.Text != "" && f.Cell() == f.Text:
			return nil, fmt.Errorf("%s is an input column; give its values in a CSV file", f.Name)
		case computed:
			values[k] = f.Cell()
		}
	}
	return values, nil
}
