// Package join concatenates the parts of a file that the tasks of a job have written, and tests on a sample whether that
// gives the file which the whole input would give.
package join

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Parts yields the contents of each part in order, and can do so more than once.
type Parts = iter.Seq[[]byte]

// Misfit is the reason why some parts do not make a whole.
type Misfit string

func (m Misfit) Error() string { return string(m) }

func misfit(format string, args ...any) error { return Misfit(fmt.Sprintf(format, args...)) }

// OnlyKinds tells users which files Can accepts.
const OnlyKinds = "only .jsonl, .csv, .tsv, .txt, .npy, FASTA and FASTQ files can be joined"

// Can reports whether Write knows the format of a file with this name.
func Can(name string) bool {
	return hasExt(name, ".jsonl", ".ndjson", ".csv", ".tsv", ".txt", ".npy", ".fasta", ".fa", ".fna", ".faa", ".fastq", ".fq")
}

// IsTable reports whether a name is that of a CSV or TSV file.
func IsTable(name string) bool { return hasExt(name, ".csv", ".tsv") }

// IsLog reports whether a file is a log, whose parts are joined whatever they say.
func IsLog(name string) bool { return hasExt(name, ".log") }

// hasExt ignores a final .gz.
func hasExt(name string, exts ...string) bool {
	return slices.Contains(exts, path.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz")))
}

// Write joins the parts of a file. Every part must have the header that the rule describes.
func Write(w io.Writer, rule task.Join, parts Parts) error {
	if hasExt(rule.Name, ".npy") {
		return arrays(w, parts)
	}
	t := text{rule: rule}
	return t.write(w, parts)
}

const byteOrderMark = "\ufeff"

// isBlank reports whether a part has no text. pandas writes a table without columns as a line break, or as "".
func isBlank(part []byte) bool {
	return len(bytes.Trim(part, " \r\n\""+byteOrderMark)) == 0
}

// text is a file of lines that is being joined.
type text struct {
	rule   task.Join
	sorted bool // a table's columns are written in alphabetical order

	first   *piece
	columns []string // of all parts
	rewrite bool     // the parts' columns differ
	comma   rune
}

// piece is a part of a text.
type piece struct {
	header, body []byte
	above        string   // the header, without the names of a table's columns
	names        []string // nil unless it is a table with a header
	comma        rune
}

// pieces yields the parts that are not empty, divided into header and body.
func (t *text) pieces(parts Parts) iter.Seq[piece] {
	return func(yield func(piece) bool) {
		for part := range parts {
			empty := isBlank(part) && (t.rule.Header > 0 || t.rule.Sparse || hasExt(t.rule.Name, ".jsonl", ".ndjson"))
			if !empty && len(part) > 0 && !yield(t.cut(part)) {
				return
			}
		}
	}
}

func (t *text) cut(part []byte) (p piece) {
	all := bytes.TrimPrefix(part, []byte(byteOrderMark))
	p.body = all
	for left := t.rule.Header; left > 0; left-- {
		if left == 1 && IsTable(t.rule.Name) {
			p.comma = separator(p.body)
			rows := readRows(p.body, p.comma)
			p.names, _ = rows.Read() // if there is no row, the part has no columns
			p.body = p.body[rows.InputOffset():]
		} else {
			_, p.body, _ = bytes.Cut(p.body, []byte("\n"))
			p.above = string(all[:len(all)-len(p.body)])
		}
	}
	p.header = part[:len(part)-len(p.body)]
	return p
}

func (t *text) write(w io.Writer, parts Parts) error {
	for p := range t.pieces(parts) {
		if err := t.check(p); err != nil {
			return err
		}
	}
	if t.first == nil {
		return nil
	}
	if t.rewrite || t.sorted {
		return t.writeTable(w, parts)
	}
	header, open := t.first.header, false
	for p := range t.pieces(parts) {
		next := slices.Concat(header, p.body)
		if len(next) == 0 {
			continue
		}
		if open {
			next = slices.Insert(next, 0, '\n')
		}
		if _, err := w.Write(next); err != nil {
			return err
		}
		header, open = nil, !bytes.HasSuffix(next, []byte("\n"))
	}
	return nil
}

// check compares a part's header with that of the first part, and adds its columns to the table.
func (t *text) check(p piece) error {
	if t.first == nil {
		p.header = bytes.Clone(p.header)
		t.first, t.columns, t.comma = &p, slices.Clone(p.names), p.comma
	}
	sameAbove := strings.TrimSpace(p.above) == strings.TrimSpace(t.first.above)
	if sameAbove && (slices.Equal(p.names, t.first.names) || t.addColumns(p)) {
		return nil
	}
	return misfit("one task's part starts with %.60q, and another's with %.60q; give all parts the same header", t.first.header, p.header)
}
