package task

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Bounds of a table of parameters, and of a selection.
const (
	MaxColumns    = 64
	MaxRows       = 1 << 22
	MaxRowBytes   = 16 << 10 // of the longest values of all columns together
	MaxTableBytes = 64 << 20
	RowsPerPage   = 256
	MaxRuns       = 4096
)

// Table gives each of its rows a task, unless the job is packed. The rows are in the pages of an index: a line for
// each, with tabs between its values.
type Table struct {
	Columns []Column `msgpack:"c,omitempty"`
	Rows    uint64   `msgpack:"n"`
	Index   Digest   `msgpack:"x"` // digest of the list of the pages' digests

	PerTask uint32 `msgpack:"k,omitempty"` // rows in each task of a packed job; 0 means one
	PerPage uint32 `msgpack:"p,omitempty"` // rows in each page, a multiple of PerTask; 0 means RowsPerPage

	Sizes FileSizes `msgpack:"z,omitempty" since:"4"` // of the files in its input columns
}

// Column is one parameter of a table.
type Column struct {
	Name  string `msgpack:"n"`
	Width uint16 `msgpack:"w"` // bytes of its longest value, by which arguments are bounded before any page is read

	// Input makes it an input column: its values are Cells, and each task finds its row's file at this path under /in.
	Input string `msgpack:"i,omitempty" since:"4"`
}

func (t *Table) validate() error {
	switch {
	case t == nil || t.Index.IsZero():
		return refuse("split.table: the index has no digest")
	case len(t.Columns) == 0 || len(t.Columns) > MaxColumns:
		return refuse("split.table: got %d columns; expected 1 to %d", len(t.Columns), MaxColumns)
	case t.Rows == 0 || t.Rows > MaxRows:
		return refuse("split.table: got %d rows; expected 1 to %d (for a longer file, use split.lines)", t.Rows, MaxRows)
	}
	width, seen := 0, map[string]bool{}
	for _, c := range t.Columns {
		if err := validateParameter("split.table", c.Name, seen); err != nil {
			return err
		}
		width += int(c.Width)
	}
	if width > MaxRowBytes {
		return refuse("split.table: a row can reach %d bytes, but the limit is %d; for longer rows, use split.lines", width, MaxRowBytes)
	}
	return t.validatePages(width)
}

// validateParameter checks a name, and adds it to those that were seen.
func validateParameter(field, name string, seen map[string]bool) error {
	if !identifier(name) {
		return refuse("%s: the parameter name %q (%d bytes) must be a letter followed by letters, digits or _, and have at most %d bytes",
			field, clip(name), len(name), MaxHandleBytes)
	}
	if seen[name] || name == "index" {
		return refuse("%s: the name %q is used twice (the name index is reserved for the task's number)", field, name)
	}
	seen[name] = true
	return nil
}

// Joiners are the only invisible characters that a table's values may contain. Persian and
// Indic words need them, and so do many emoji.
const Joiners = "\u200c\u200d"

// printableValue reports whether a text may be a value in a table.
func printableValue(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) && !strings.ContainsRune(Joiners, c) })
}

// AppendRow adds a row of printable values to a page of a table.
func AppendRow(page []byte, values []string) []byte {
	return append(append(page, strings.Join(values, "\t")...), '\n')
}

// CheckPage refuses what cannot be page n of the table. Every task of a page that passes can be made.
func (t *Table) CheckPage(n uint64, page []byte) error {
	rows, size := uint64(0), t.RowsPerPage()
	for line := range bytes.Lines(page) {
		if _, err := t.decodeRow(line); err != nil {
			return fmt.Errorf("row %d: %w", n*size+rows, err)
		}
		rows++
	}
	if want := min(size, t.Rows-min(t.Rows, n*size)); rows != want {
		return fmt.Errorf("%w: page %d has %d rows, expected %d", ErrBadIndex, n, rows, want)
	}
	return nil
}

// row reads the first row of a point from its page.
func (t *Table) row(point uint64, page []byte) ([]string, error) {
	from, _, err := t.span(point, page)
	if err != nil {
		return nil, err
	}
	return t.decodeRow(page[from : from+bytes.IndexByte(page[from:], '\n')+1])
}

func (t *Table) decodeRow(line []byte) ([]string, error) {
	text, whole := strings.CutSuffix(string(line), "\n")
	values := strings.SplitN(text, "\t", len(t.Columns))
	if !whole || len(values) != len(t.Columns) {
		return nil, fmt.Errorf("%w: a row is cut short", ErrBadIndex)
	}
	for k, c := range t.Columns {
		if len(values[k]) > int(c.Width) || !printableValue(values[k]) {
			return nil, fmt.Errorf("%w: the value of %s is not printable text of at most %d bytes", ErrBadIndex, c.Name, c.Width)
		}
		if c.Input != "" && values[k] != "" {
			if _, ok := ParseCell(values[k]); !ok {
				return nil, fmt.Errorf("%w: the value of %s does not name a file", ErrBadIndex, c.Name)
			}
		}
	}
	return values, nil
}

// Parameters are the names of what differs between a job's tasks. A job that is split by lines has none.
func (s *JobSpec) Parameters() (names []string) {
	switch s.Split.Kind {
	case SplitRange:
		names = []string{"from", "to"}
	case SplitGrid:
		for _, a := range s.Split.Grid {
			names = append(names, a.Name)
		}
	case SplitTable:
		for _, c := range s.Split.Table.Columns {
			names = append(names, c.Name)
		}
	}
	return names
}

// Values are those of the Parameters in task i of level 0, or in the first call of a packed task. Only a table needs
// the page that PageOf names.
func (s *JobSpec) Values(i uint64, page []byte) (values []string, err error) {
	if s.Split.Kind == SplitTable {
		return s.Split.Table.row(s.Point(i), page)
	}
	for _, name := range s.Parameters() {
		v := s.Split.value(name, s.Point(i), nil)
		if v.isNumber {
			v.text = strconv.FormatInt(v.number, 10)
		}
		values = append(values, v.text)
	}
	return values, nil
}

// Identity tells task i of level 0 from the other points of a sweep, whatever its place and the order of the
// parameters. It follows from their names and values, or from the task's lines.
func (s *JobSpec) Identity(i uint64, page []byte) (Digest, error) {
	if s.Split.Kind == SplitLines {
		r, err := lineRange(&s.Split.Lines, s.Point(i), page)
		return r.Digest, err
	}
	values, err := s.Values(i, page)
	if err != nil {
		return Digest{}, err
	}
	return IdentityOf(s.Parameters(), values), nil
}

// IdentityOf returns the Identity of a row of parameters.
func IdentityOf(names, values []string) Digest {
	pairs := make([]string, len(names))
	for k, name := range names {
		pairs[k] = name + "=" + values[k]
	}
	slices.Sort(pairs)
	return Sum(AppendRow(nil, pairs))
}

// identitySeed is the seed of a task whose result may be reused in another place.
func identitySeed(seed uint64, identity Digest) uint64 {
	b := binary.BigEndian.AppendUint64([]byte("sheaf seed 2\n"), seed)
	sum := Sum(append(b, identity[:]...))
	return binary.BigEndian.Uint64(sum[:8])
}

// A Selection is some of the points of a split, as runs of consecutive ones in rising order.
type Selection []Run

// Run selects points for the tasks from the End of the run before, or 0, up to below its own: task i computes point
// i + Skipped.
type Run struct {
	End     uint32 `msgpack:"e"`
	Skipped uint32 `msgpack:"s"` // points before it that are not selected
}

// Add selects a point behind all that are selected.
func (s *Selection) Add(point uint64) {
	n := s.Count()
	run := Run{End: uint32(n + 1), Skipped: uint32(point - n)}
	if last := len(*s) - 1; last >= 0 && (*s)[last].Skipped == run.Skipped {
		*s = (*s)[:last]
	}
	*s = append(*s, run)
}

// Count is how many points are selected.
func (s Selection) Count() uint64 {
	if len(s) == 0 {
		return 0
	}
	return uint64(s[len(s)-1].End)
}

func (s Selection) validate(points uint64) error {
	if len(s) > MaxRuns {
		return refuse("only: got %d ranges of points, but the limit is %d", len(s), MaxRuns)
	}
	before := Run{}
	for k, r := range s {
		if r.End <= before.End || k > 0 && r.Skipped <= before.Skipped || uint64(r.End)+uint64(r.Skipped) > points {
			return refuse("only: range %d is empty, out of order, or beyond the split's %d points", k, points)
		}
		before = r
	}
	return nil
}

// Point is the place in the split of task i of level 0. It is i unless the job computes Only some.
func (s *JobSpec) Point(i uint64) uint64 {
	if len(s.Only) == 0 {
		return i
	}
	k := sort.Search(len(s.Only)-1, func(k int) bool { return i < uint64(s.Only[k].End) })
	return i + uint64(s.Only[k].Skipped)
}
