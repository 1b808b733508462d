package publisher

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// LoadForRows is Load for a job file without a split, whose tasks come later from Plan.WithRows. Until then, the job has
// one row of empty values.
func LoadForRows(path string, columns []string) (*JobFile, error) {
	t := params.NewTable(columns)
	t.Add(make([]string, len(columns)))
	t.Seal()
	f, err := loadWith(path, SplitFile{Kind: task.SplitTable, Table: &TableFile{File: "rows", read: t}})
	if err != nil {
		return nil, err
	}
	for _, key := range []string{"rounds", "after", "reduce", "chunksize", "reuse", "collect", "gather"} {
		if f.lines[key] > 0 {
			return nil, f.Fail(key, "this key does not apply to a stream, which hands each task's result to its function; remove it")
		}
	}
	return f, nil
}

// WithRows returns a copy of a plan with other rows in its table.
func (p *Plan) WithRows(ctx context.Context, rows [][]string, cells CellReader) (*Plan, error) {
	t := params.NewTable(p.Spec.Parameters())
	for _, row := range rows {
		if len(row) != len(t.Columns) || strings.ContainsFunc(strings.Join(row, ""), unicode.IsControl) {
			return nil, fmt.Errorf("the row %.200q is invalid; expected %d values of printable text", row, len(t.Columns))
		}
		t.Add(row)
	}
	t.Seal()
	t, blobs, err := cells.Read(ctx, &t, &p.Spec)
	next := *p
	next.Blobs, next.Spec.Split.Table = slices.Clone(p.Blobs), &t.Table
	next.addPages("of rows", &t)
	next.add(blobs...)
	return &next, err
}
