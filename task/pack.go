package task

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// A packed job gives each task several consecutive rows of its table, and the program makes one call for each row. The
// placeholders in a task's arguments are left as they are, for the program to fill in. docs/build/layouts.md describes
// what the program must print.
const (
	MaxPerTask   = 1 << 16               // rows of one task, and of one page
	MaxPageBytes = 1 << 20               // of the values in a packed table's page, which is hashed for each task
	MaxPages     = MaxRows / RowsPerPage // of a table

	CallsInput = "sheaf-calls.tsv" // the input with a packed task's rows
	CallsDir   = "sheaf-calls/"    // has a directory for each call that wrote files, named after its row

	// ScatteredCalls is the argument by which a program says that it can also make calls that are not consecutive.
	ScatteredCalls = "--scattered=1"
)

// Packed reports whether tasks make several calls each.
func (s *JobSpec) Packed() bool { return s.PerTask() > 1 }

// PerTask returns how many rows of parameters each task of level 0 computes. The last task may have fewer.
func (s *JobSpec) PerTask() uint64 {
	if s.Split.Kind != SplitTable || s.Split.Table == nil {
		return 1
	}
	return s.Split.Table.perTask()
}

// Rows returns how many rows of parameters the job computes. Unless the job is packed, that is Count(0).
func (s *JobSpec) Rows() uint64 {
	tasks := s.Count(0)
	if !s.Packed() {
		return tasks
	}
	size := s.PerTask()
	return (tasks-1)*size + min(size, s.Split.Table.Rows-s.Point(tasks-1)*size)
}

// Calls is like Values, but returns the values of every row that task i computes.
func (s *JobSpec) Calls(i uint64, page []byte) (rows [][]string, err error) {
	if !s.Packed() {
		values, err := s.Values(i, page)
		return [][]string{values}, err
	}
	from, to, err := s.Split.Table.span(s.Point(i), page)
	for line := range bytes.Lines(page[from:to]) {
		values, err := s.Split.Table.decodeRow(line)
		if err != nil {
			return nil, err
		}
		rows = append(rows, values)
	}
	return rows, err
}

// Repacked returns a table's split with another number of rows in each task, which must divide the number in a page.
// Other splits are returned unchanged.
func (s *Split) Repacked(perTask uint64) Split {
	split := *s
	if s.Kind == SplitTable {
		split.Table = new(*s.Table)
		split.Table.PerTask = uint32(perTask)
		if perTask == 1 {
			split.Table.PerTask = 0
		}
	}
	return split
}

// RowWidth returns an upper bound on the bytes of the values in one row of parameters.
func (s *JobSpec) RowWidth() (width int) {
	for _, p := range s.Split.placeholders() {
		width += p.width
	}
	return width
}

func (t *Table) perTask() uint64 { return max(1, uint64(t.PerTask)) }

// RowsPerPage returns how many rows each page of the index has, except for the last.
func (t *Table) RowsPerPage() uint64 {
	if t.PerPage == 0 {
		return RowsPerPage
	}
	return uint64(t.PerPage)
}

// span finds the rows of a point in their page.
func (t *Table) span(point uint64, page []byte) (from, to int, err error) {
	first := point * t.perTask()
	rest, ok := skipLines(page, first%t.RowsPerPage())
	after, whole := skipLines(rest, min(t.perTask(), t.Rows-first))
	if !ok || !whole {
		return 0, 0, fmt.Errorf("%w: the page ends before row %d", ErrBadIndex, first)
	}
	return len(page) - len(rest), len(page) - len(after), nil
}

// skipLines returns what follows n lines. It counts in blocks, because a page can have thousands of short lines.
func skipLines(text []byte, n uint64) (rest []byte, ok bool) {
	for n > 0 && len(text) > 0 {
		end := bytes.IndexByte(text, '\n')
		if end < 0 {
			break
		}
		size := min(end+int(n), len(text)) // each further line has at least one byte
		n -= uint64(bytes.Count(text[:size], []byte{'\n'}))
		text = text[size:]
	}
	return text, n == 0
}

// addCalls gives a packed task its rows, and a last argument with the number of the first row and the columns' names.
func (s *JobSpec) addCalls(t *Task, point uint64, page []byte) error {
	from, to, err := s.Split.Table.span(point, page)
	t.Inputs = append(t.Inputs, InputRange{Path: CallsInput, Blob: Sum(page), Offset: int64(from), Length: int64(to - from), Digest: Sum(page[from:to])})
	t.Args = append(t.Args, s.CallsArg(point*s.PerTask()))
	return err
}

// CallsArg returns the last argument of a packed task. It takes the number of the first row or, if the job has
// ScatteredCalls, the numbers of all rows.
func (s *JobSpec) CallsArg(rows ...uint64) string {
	var numbers []string
	for _, row := range rows {
		numbers = append(numbers, strconv.FormatUint(row, 10))
	}
	return fmt.Sprintf("--calls=%s,%s", strings.Join(numbers, "+"), strings.Join(s.Parameters(), ","))
}

// validatePages checks the sizes of tasks and pages, for rows of up to width bytes.
func (t *Table) validatePages(width int) error {
	switch page := t.RowsPerPage(); {
	case t.PerTask == 1 || page%t.perTask() != 0:
		return refuse("split.table: pages of %d rows cannot be packed into tasks of %d", page, t.PerTask)
	case page > MaxPerTask || t.PerTask > 1 && page*uint64(width) > MaxPageBytes || page*uint64(width) > RowsPerPage*MaxRowBytes || t.Rows > page*MaxPages:
		return refuse("split.table: pages of %d rows are too large, or too many", page)
	}
	return nil
}

func (s *JobSpec) validatePacking() error {
	switch {
	case !s.Packed():
		return nil
	case s.Reduce != nil || s.Prove != nil || s.Compare != nil || s.Collect == CollectConcat:
		return refuse("chunksize: cannot be combined with reduce, check.proof, compare or collect: concat, which need one result per task")
	case s.Setup != nil && (len(s.Setup.Dirs) > 0 || strings.Contains(strings.Join(s.Setup.Env, ""), "{")):
		return refuse("chunksize: cannot be combined with mkdir, or with placeholders in env")
	case len(s.Args) >= MaxArgs || len(strings.Join(s.Args, ""))+len(s.CallsArg(MaxRows)) > MaxArgBytes:
		return refuse("chunksize: the arguments leave no room for the list of columns")
	}
	return nil
}
