package params

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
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
	if t.Rows%t.RowsPerPage() == 0 {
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

// SealFiles is Seal for a table that may have input columns, whose values must be task.Cells by now.
func (t *Table) SealFiles() (err error) {
	t.Seal()
	_, t.Sizes, err = t.Files(t.pages...)
	return err
}

// MarkInputs turns the columns that have the same names as these into input columns.
func (t *Table) MarkInputs(inputs []task.Column) {
	for _, in := range inputs {
		if k := slices.Index(t.Names(), in.Name); k >= 0 {
			t.Columns[k].Input = in.Input
		}
	}
}

// Names returns the names of the columns.
func (t *Table) Names() (names []string) {
	for _, c := range t.Columns {
		names = append(names, c.Name)
	}
	return names
}

// All yields the values of each row.
func (t *Table) All() iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for line := range bytes.Lines(slices.Concat(t.pages...)) {
			if !yield(strings.Split(string(line[:len(line)-1]), "\t")) {
				return
			}
		}
	}
}

// Size returns the bytes of all rows.
func (t *Table) Size() (n int) {
	for _, page := range t.pages {
		n += len(page)
	}
	return n
}

// Blob reads one of the Blobs.
func (t *Table) Blob(d task.Digest) ([]byte, error) {
	if b, ok := t.Blobs[d]; ok {
		return b, nil
	}
	return nil, fmt.Errorf("%w: the table has no page %s", task.ErrBadIndex, d.Short())
}

// ReadTable reads a file whose first row names the columns. Commas, semicolons, tabs or bars stand between values.
// Comments, empty rows, empty columns without a name, and spaces around values are left out.
func ReadTable(name string, file []byte) (Table, error) {
	r, err := openTable(name, file)
	if err != nil {
		return Table{}, err
	}
	for line := range strings.Lines(r.text) {
		if len(line) > maxLine {
			return Table{}, longRow(line)
		}
	}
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

func openTable(name string, file []byte) (*tableReader, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		if kind, known := textfile.KindOf(file); known {
			err = fmt.Errorf("it is %s; %s", kind.Is, kind.Remedy(name))
		}
		return nil, err
	}
	return newTableReader(string(text)), nil
}

// maxLine leaves room for padding and empty cells. A longer line is not parsed, because its cells could fill the memory.
const maxLine = 64 * task.MaxRowBytes

func longRow(text string) error {
	return fmt.Errorf("a row has at least %s; for longer rows, use split.lines", quantity.Excess(len(text), task.MaxRowBytes))
}

type tableReader struct {
	Table
	csv      *csv.Reader
	text     string          // what csv reads
	comments []comment       // above the first row
	skipped  int             // lines before what csv reads
	titles   []string        // of all columns, as written
	noted    map[string]bool // the topics of noteOncef
	kinds    [task.MaxColumns]kind
	totals   int      // the line of the latest row of totals, or 0
	last     []string // the latest row, including cells without a column
	lastLine int
	quoted   bool // the latest row starts with a quoted value
}

// kind tells a column of numbers in which something else stands, such as a unit, a total or 1.234,5.
type kind struct {
	numbers uint64
	other   string // the first value that is none
	line    int
	doubted bool // the column already has a note about a formatted number

	seen Spellings
}

// notef adds a note for the table's author.
func (r *tableReader) notef(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// noteOncef adds a note, unless there already is one on the topic.
func (r *tableReader) noteOncef(topic, format string, args ...any) {
	if !r.noted[topic] {
		r.noted[topic] = true
		r.notef(format, args...)
	}
}

func (r *tableReader) line() int {
	line, _ := r.csv.FieldPos(0)
	return r.skipped + line
}

// lineAt returns the line of the row that was just read, with or without an error.
func (r *tableReader) lineAt(err error) int {
	if wrong, ok := errors.AsType[*csv.ParseError](err); ok {
		return r.skipped + wrong.StartLine
	}
	return r.line()
}

// next is the next row that is neither empty nor a comment.
func (r *tableReader) next() ([]string, error) {
	for {
		start := r.csv.InputOffset()
		row, err := r.csv.Read()
		written := strings.Trim(r.text[start:r.csv.InputOffset()], " \n")
		r.quoted = strings.HasPrefix(written, `"`)
		if r.titles != nil && strings.HasPrefix(written, "#") && !strings.Contains(written, "\n") {
			line := r.lineAt(err)
			if written == "#" || written[1] == ' ' || len(row) < len(r.Columns) {
				r.noteOncef("comment", "line %d is ignored as a comment, as are later lines like it; if it is a row, put its first value in quotes", line)
				continue
			}
			r.noteOncef("hash", "line %d starts with #, but becomes a task; to make it a comment, put a space after the #", line)
		}
		if _, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, r.badQuote(err)
		}
		if err != nil {
			return nil, err
		}
		for k := range row {
			row[k] = strings.TrimSpace(row[k])
		}
		if !isBlank(row) {
			return row, nil
		}
	}
}

func (r *tableReader) badQuote(err error) error {
	return fmt.Errorf("line %d: unclosed or misplaced quotation mark; quote the whole value, and double any quotes inside it: \"5\"\" disk\"", r.lineAt(err))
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
			r.classify(len(values), v)
			values = append(values, v)
		case v == "":
		case k == 0: // as pandas and R number their rows
			r.noteOncef("unnamed", "the first column has no name and is ignored")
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
	if r.Rows > 1 && isTotalLabel(row[0]) {
		r.totals = r.line()
	}
	r.last, r.lastLine = row, r.line()
	r.Add(values)
	return nil
}

// totalLabels are what people and spreadsheets write in a row of totals, in lower case.
var totalLabels = strings.Split("total,totals,subtotal,subtotals,grand total,grand totals,sum,summe,gesamt,gesamtergebnis,"+
	"totaal,totale,total général,total general,somme,suma,summa,итого,合計,合计,总计", ",")

// isTotalLabel reports whether a cell is a label such as "Total:". A plain "sum" is more likely the name of an operation.
func isTotalLabel(cell string) bool {
	return cell != "sum" && slices.Contains(totalLabels, strings.ToLower(strings.Trim(cell, ":*() ")))
}

// classify counts a value as a number or as text, and notes text that may have been meant differently.
func (r *tableReader) classify(column int, v string) {
	k := &r.kinds[column]
	if isNumber.MatchString(v) {
		k.numbers++
		r.checkSpelling(k, v)
		return
	}
	if strings.Contains(v, " # ") {
		r.noteOncef("trailing", "line %d: %q is passed to the program, comment included; put comments on their own lines", r.line(), quantity.Clip(v, 40))
	}
	switch doubt := numberDoubt(v); {
	case doubt != "" && !k.doubted:
		k.doubted = true
		r.notef("line %d: %s: %s", r.line(), r.Columns[column].Name, doubt)
	case doubt == "" && k.line == 0:
		k.other, k.line = v, r.line()
	}
}

// checkSpelling notes a number that an earlier row spells differently, among the first rows that are not quoted as text.
func (r *tableReader) checkSpelling(k *kind, v string) {
	if r.quoted || r.Rows > task.MaxAxisValues {
		return
	}
	if k.seen == nil {
		k.seen = Spellings{}
	}
	if earlier := k.seen.First(v); earlier != v {
		r.noteOncef("spelling", "line %d: %.40s is the same number as %.40s in an earlier row; both are passed as written, and each row becomes a task", r.line(), v, earlier)
	}
}

var (
	withSpaces    = lazyregexp.New(`^[-+\x{2212}]?[1-9][0-9]{0,2}(?:[\x{a0}\x{202f}\x{2009}][0-9]{3}){1,6}(?:[.,][0-9]{1,20})?$`)
	withThousands = lazyregexp.New(`^-?[1-9][0-9]{0,2}(?:\.[0-9]{3}){1,6}(?:,[0-9]{1,20})?$`)
	plainSpaces   = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u2009", " ")
)

// value is what a task gets of a cell.
func (r *tableReader) value(v string) (string, error) {
	if len(v) > task.MaxRowBytes {
		return "", longRow(v)
	}
	if strings.ContainsFunc(v, func(c rune) bool { return c > unicode.MaxASCII }) {
		if withSpaces.MatchString(v) { // unlike ordinary spaces, these never separate two numbers
			spaced := quantity.Plain(v)
			v = ungroup.Replace(spaced)
			r.noteOncef("spaces", "the file uses spaces as thousands separators, so %s is read as %s", spaced, v)
		}
		v = plainSpaces.Replace(v)
		if plain := quantity.Plain(v); isNumeric(plain) { // such as one with a typographic minus
			v = plain
		}
	}
	if r.csv.Comma == ';' && withThousands.MatchString(v) {
		r.noteOncef("points", "line %d: %s is passed to the program with its dot; remove the dot if it is a thousands separator", r.line(), v)
	}
	for i, c := range v {
		joins := i > 0 && v[i-1] > unicode.MaxASCII && strings.ContainsRune(task.Joiners, c) // after ASCII, a joiner is an accident
		if !unicode.IsPrint(c) && !joins {
			return "", fmt.Errorf("%+q contains a line break, a tab or another invisible character (%U); remove it", quantity.Clip(v, 40), c)
		}
	}
	if !HasDecimalComma(v) {
		return v, nil
	}
	note := "%s is passed to the program with its comma; write %s if it is a decimal number, or remove the comma if it is a thousands separator"
	written, pointed := v, strings.Replace(v, ",", ".", 1)
	if r.csv.Comma == ';' { // which spreadsheets choose where the comma is the decimal sign
		v, note = pointed, "the file uses decimal commas, so %s is passed to the program as %s"
	}
	r.noteOncef("commas", note, quantity.Clip(written, 40), quantity.Clip(pointed, 40))
	return v, nil
}

func (r *tableReader) finish() (Table, error) {
	if r.Rows == 0 {
		return Table{}, errors.New("the file contains only a header; add a row for each task")
	}
	if r.Rows > 2 && slices.ContainsFunc(r.last, isTotalLabel) { // only the last row may have its label in any column
		r.totals = r.lastLine
	}
	if r.totals > 0 {
		r.notef("line %d looks like a row of totals, but still becomes a task; delete it if that is not intended", r.totals)
	}
	for i, c := range r.Columns {
		if k := r.kinds[i]; k.line > 0 && k.line != r.totals && 2*k.numbers >= r.Rows {
			r.notef("line %d: %s is %q, but other rows have a number there; the row still becomes a task, so delete it if it holds units or totals", k.line, c.Name, quantity.Clip(k.other, 40))
		}
	}
	r.Seal()
	return r.Table, nil
}
