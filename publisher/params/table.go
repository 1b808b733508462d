package params

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/textfile"
	"github.com/sheafgrid/sheaf/task"
)

// Table is a file of parameters, ready to be submitted.
type Table struct {
	task.Table
	Blobs map[task.Digest][]byte // the pages of its index, and their list
	Notes []string               // what its author should know of how it was read

	pages [][]byte
}

// NewTable is a table without rows.
func NewTable(columns []string) (t Table) {
	for _, name := range columns {
		t.Columns = append(t.Columns, task.Column{Name: name})
	}
	return t
}

// Add adds a row with a printable value for each column.
func (t *Table) Add(values []string) {
	for k, v := range values {
		t.Columns[k].Width = max(t.Columns[k].Width, uint16(min(len(v), math.MaxUint16)))
	}
	if t.Rows%task.RowsPerPage == 0 {
		t.pages = append(t.pages, nil)
	}
	page := &t.pages[len(t.pages)-1]
	*page = task.AppendRow(*page, values)
	t.Rows++
}

// Seal makes the index, after the last row.
func (t *Table) Seal() {
	t.Blobs = map[task.Digest][]byte{}
	digests := make([]task.Digest, len(t.pages))
	for k, page := range t.pages {
		digests[k] = task.Sum(page)
		t.Blobs[digests[k]] = page
	}
	list := task.EncodeIndex(digests)
	t.Index = task.Sum(list)
	t.Blobs[t.Index] = list
}

// Blob reads one of the Blobs.
func (t *Table) Blob(d task.Digest) ([]byte, error) {
	if b, ok := t.Blobs[d]; ok {
		return b, nil
	}
	return nil, fmt.Errorf("%w: the table has no page %s", task.ErrBadIndex, d.Short())
}

// ReadTable reads a file whose first row names the columns. Commas, semicolons, tabs or bars stand between values.
// Empty rows, empty columns without a name, and spaces around values are left out.
func ReadTable(name string, file []byte) (Table, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		if kind, known := textfile.KindOf(file); known {
			err = fmt.Errorf("it is %s; %s", kind.Is, kind.Remedy(name))
		}
		return Table{}, err
	}
	r := newTableReader(string(text))
	if err := r.header(); err != nil {
		return Table{}, err
	}
	for {
		row, err := r.next()
		if err == io.EOF {
			return r.finish()
		}
		if err != nil {
			return Table{}, err
		}
		if err := r.add(row); err != nil {
			return Table{}, fmt.Errorf("line %d: %w", r.line(), err)
		}
	}
}

type tableReader struct {
	Table
	csv     *csv.Reader
	skipped int      // lines before what csv reads
	titles  []string // of all columns, as written
	commas  bool     // a decimal comma was found
	points  bool     // and a point that may mark thousands
	kinds   [task.MaxColumns]kind
}

// kind tells a column of numbers in which something else stands, such as a unit, a total or 1.234,5.
type kind struct {
	numbers uint64
	other   string // the first value that is none
	line    int
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func newTableReader(text string) *tableReader {
	const separators = ",;\t|"
	r := &tableReader{}
	text = strings.TrimRight(lineEnds.Replace(text), "\x1a")
	first := ""
	for text != "" { // remarks and Excel's "sep=;" stand before the header
		var rest string
		if first, rest, _ = strings.Cut(text, "\n"); strings.Trim(first, separators+" ") != "" && first[0] != '#' && !strings.HasPrefix(first, "sep=") {
			break
		}
		text = rest
		r.skipped++
	}
	r.csv = csv.NewReader(strings.NewReader(text))
	r.csv.Comma = slices.MaxFunc([]rune(separators), func(a, b rune) int {
		return strings.Count(first, string(a)) - strings.Count(first, string(b))
	})
	r.csv.FieldsPerRecord, r.csv.TrimLeadingSpace = -1, r.csv.Comma != '\t'
	return r
}

// notef adds a note for the table's author.
func (r *tableReader) notef(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *tableReader) line() int {
	line, _ := r.csv.FieldPos(0)
	return r.skipped + line
}

// next is the next row that is not empty.
func (r *tableReader) next() ([]string, error) {
	for {
		row, err := r.csv.Read()
		if wrong, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, fmt.Errorf("line %d: unclosed or misplaced quotation mark; quote the whole value, and double any quotes inside it: \"5\"\" disk\"", r.skipped+wrong.StartLine)
		}
		if err != nil {
			return nil, err
		}
		for k := range row {
			row[k] = strings.TrimSpace(row[k])
		}
		if slices.ContainsFunc(row, func(v string) bool { return v != "" }) {
			return row, nil
		}
	}
}

var notInName = regexp.MustCompile(`[^\pL\pN_]+`)

func (r *tableReader) header() (err error) {
	if r.titles, err = r.next(); err == io.EOF {
		return errors.New("the file is empty; put the parameter names on the first line, followed by one row per task")
	} else if err != nil {
		return err
	}
	for _, title := range r.titles {
		if title == "" {
			continue
		}
		if isNumber.MatchString(strings.Replace(title, ",", ".", 1)) {
			return fmt.Errorf("line %d has the number %s where a column name is expected; start the file with a header such as beta,seed", r.line(), quantity.Clip(title, 40))
		}
		if len(r.Columns) == task.MaxColumns {
			return fmt.Errorf("the file has more than %d columns; use split.lines instead", task.MaxColumns)
		}
		name := strings.Join(strings.Fields(notInName.ReplaceAllString(title, " ")), "_")
		if name != title {
			r.notef("the column %q is available as {%s}", quantity.Clip(title, 80), quantity.Clip(name, 80))
		}
		r.Columns = append(r.Columns, task.Column{Name: name})
	}
	return nil
}

func (r *tableReader) add(row []string) error {
	if slices.Equal(row, r.titles) {
		return errors.New("this line repeats the header; delete it")
	}
	var values []string
	for k, v := range row {
		switch {
		case k < len(r.titles) && r.titles[k] != "":
			v, err := r.value(v)
			if err != nil {
				return fmt.Errorf("%s: %w", r.Columns[len(values)].Name, err)
			}
			if k := &r.kinds[len(values)]; isNumber.MatchString(v) {
				k.numbers++
			} else if k.line == 0 {
				k.other, k.line = v, r.line()
			}
			values = append(values, v)
		case v == "":
		case k == 0: // as pandas and R number their rows
			if r.Rows == 0 {
				r.notef("the first column has no name and is ignored")
			}
		default:
			return fmt.Errorf("the value %q has no column in the header; use a decimal point in numbers, quote values that contain %q, and delete any title above the header", quantity.Clip(v, 40), r.csv.Comma)
		}
	}
	if len(values) < len(r.Columns) {
		return fmt.Errorf("missing value for column %s; every row needs %d values", r.Columns[len(values)].Name, len(r.Columns))
	}
	if r.Rows == task.MaxRows {
		return fmt.Errorf("a table is limited to %s rows; for longer files, use split.lines", quantity.Grouped(task.MaxRows))
	}
	r.Add(values)
	return nil
}

var (
	withComma     = regexp.MustCompile(`^[-+]?[0-9]+,[0-9]+(?:[eE][-+]?[0-9]+)?$`)
	withThousands = regexp.MustCompile(`^-?[1-9][0-9]{0,2}(?:\.[0-9]{3}){1,6}(?:,[0-9]{1,20})?$`)
	plainSpaces   = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u2009", " ")
)

// value is what a task gets of a cell.
func (r *tableReader) value(v string) (string, error) {
	if len(v) > task.MaxRowBytes {
		return "", fmt.Errorf("a row is limited to %s; for longer rows, use split.lines", quantity.BytesText(task.MaxRowBytes))
	}
	if strings.ContainsFunc(v, func(c rune) bool { return c > unicode.MaxASCII }) {
		v = plainSpaces.Replace(v)
		if plain := quantity.Plain(v); isNumber.MatchString(plain) { // such as one with a typographic minus
			v = plain
		}
	}
	if r.csv.Comma == ';' && !r.points && withThousands.MatchString(v) {
		r.points = true
		r.notef("line %d: %s is passed to the program with its dot; remove the dot if it is a thousands separator", r.line(), v)
	}
	for _, c := range v {
		if !unicode.IsPrint(c) {
			return "", fmt.Errorf("%+q contains a line break, a tab or another invisible character (%U); remove it", quantity.Clip(v, 40), c)
		}
	}
	if !strings.Contains(v, ",") || !withComma.MatchString(v) {
		return v, nil
	}
	note := "%s is passed to the program with its comma; write %s if it is a decimal number, or remove the comma if it is a thousands separator"
	written, pointed := v, strings.Replace(v, ",", ".", 1)
	if r.csv.Comma == ';' { // which spreadsheets choose where the comma is the decimal sign
		v, note = pointed, "the file uses decimal commas, so %s is passed to the program as %s"
	}
	if !r.commas {
		r.commas = true
		r.notef(note, quantity.Clip(written, 40), quantity.Clip(pointed, 40))
	}
	return v, nil
}

func (r *tableReader) finish() (Table, error) {
	if r.Rows == 0 {
		return Table{}, errors.New("the file contains only a header; add a row for each task")
	}
	for i, c := range r.Columns {
		if k := r.kinds[i]; k.line > 0 && 2*k.numbers >= r.Rows {
			r.notef("line %d: %s is %q, but other rows have a number there; the value is passed to the program unchanged", k.line, c.Name, quantity.Clip(k.other, 40))
		}
	}
	r.Seal()
	return r.Table, nil
}
