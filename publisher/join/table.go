package join

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// separator returns the most frequent separator in a table's first line.
func separator(table []byte) rune {
	line, _, _ := bytes.Cut(table, []byte("\n"))
	return slices.MaxFunc([]rune(",\t;|"), func(a, b rune) int {
		return cmp.Compare(bytes.Count(line, []byte{byte(a)}), bytes.Count(line, []byte{byte(b)}))
	})
}

// readRows returns a reader whose only error is io.EOF.
func readRows(table []byte, comma rune) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(table))
	r.Comma, r.LazyQuotes, r.FieldsPerRecord = comma, true, -1
	return r
}

// addColumns adds the columns of a part whose header differs from the first. It reports false unless they can be matched
// by name. A part that shares no name with the others is more likely to lack a header.
func (t *text) addColumns(p piece) (matched bool) {
	if len(t.columns) == 1 { // which shows no separator
		t.comma = p.comma
	}
	for _, name := range p.names {
		if slices.Contains(t.columns, name) {
			matched = true
		} else {
			t.columns = append(t.columns, name)
		}
	}
	t.rewrite = true
	return matched
}

// writeTable writes each cell under the name that it has in its part. Cells that a part lacks stay empty.
func (t *text) writeTable(w io.Writer, parts Parts) error {
	if t.sorted {
		slices.Sort(t.columns)
	}
	if bytes.HasPrefix(t.first.header, []byte(byteOrderMark)) {
		t.first.above = byteOrderMark + t.first.above
	}
	if _, err := io.WriteString(w, t.first.above); err != nil {
		return err
	}
	out := csv.NewWriter(w)
	out.Comma, out.UseCRLF = t.comma, bytes.HasSuffix(t.first.header, []byte("\r\n"))
	_ = out.Write(t.columns) // Error reports it
	for p := range t.pieces(parts) {
		var places []int
		for _, name := range p.names {
			place := slices.Index(t.columns, name)
			if slices.Contains(places, place) {
				return misfit("the tasks' tables have different columns, and two are named %.60q; give each column its own name", name)
			}
			places = append(places, place)
		}
		rows, _ := readRows(p.body, p.comma).ReadAll()
		for _, row := range rows {
			if len(row) > len(places) {
				return misfit("the tasks' tables have different columns, and the row %.60q has a cell without a name; give all parts the same columns", strings.Join(row, ","))
			}
			cells := make([]string, len(t.columns))
			for k, cell := range row {
				cells[places[k]] = cell
			}
			_ = out.Write(cells)
		}
	}
	out.Flush()
	return out.Error()
}

const remedy = ", and the job was not tested on a sample that shows whether that is a header; join the parts yourself"

// Untested returns the rule for a file of which no test has told. Each task but the last was given that many items.
// A table has a header if all its parts start with the same row. Where that row may as well be data, the parts are refused.
func Untested(name string, items uint64, parts Parts) (task.Join, error) {
	rule := task.Join{Name: name, Sparse: IsTable(name)}
	if hasExt(name, ".txt") {
		return rule, refuseTitle(items, parts)
	}
	if !IsTable(name) {
		return rule, nil
	}
	var first []string
	var sizes []uint64
	shared := true
	for p := range (&text{rule: rule}).pieces(parts) {
		rows, _ := readRows(p.body, separator(p.body)).ReadAll()
		row := rows[0]
		if first == nil {
			first = row
		}
		sizes = append(sizes, uint64(len(rows)))
		if slices.Equal(row, first) {
			continue
		}
		shared = false
		sharesName := slices.ContainsFunc(row, func(cell string) bool { return slices.Contains(first, cell) })
		if len(row) != len(first) || sharesName && !slices.ContainsFunc(row, isNumber) {
			return rule, misfit("one task's table starts with %.60q, another's with %.60q"+remedy, strings.Join(first, ","), strings.Join(row, ","))
		}
	}
	full := slices.Compact(sizes[:max(1, len(sizes))-1])
	named := slices.ContainsFunc(first, func(cell string) bool { return !isNumber(cell) })
	switch {
	case !shared || len(full) == 0:
	case named && slices.Equal(full, []uint64{items}):
		return rule, misfit("every task's table starts with %.60q"+remedy, strings.Join(first, ","))
	case named || slices.Equal(full, []uint64{items + 1}):
		rule.Header = 1
	}
	return rule, nil
}

// refuseTitle refuses texts that all start with the same line, unless the first has just one line for each item.
func refuseTitle(items uint64, parts Parts) error {
	var title []byte
	count := 0
	for part := range parts {
		line, _, _ := bytes.Cut(part, []byte("\n"))
		if count == 0 && uint64(len(lines("", part))) == items || count > 0 && !bytes.Equal(line, title) {
			return nil
		}
		title = bytes.Clone(line)
		count++
	}
	if count < 2 {
		return nil
	}
	return misfit("every task's text starts with %.60q"+remedy, title)
}

func isNumber(cell string) bool {
	_, err := strconv.ParseFloat(strings.TrimSpace(cell), 64)
	return err == nil
}
