// Package sqldump reads rows from the output of mysqldump or mariadb-dump.
//
// It reads the dump once, holds only one row in memory, and executes nothing. A dump that is cut short is always an
// error, but the rows before the cut have been delivered by then.
package sqldump

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Limits of a dump's schema.
const (
	maxTables  = 10_000
	maxColumns = 4096
)

var errCutShort = errors.New("the dump is cut short; make it again, without --compact or --skip-comments")

// Table asks for the rows of a table.
type Table struct {
	Columns []string // that the table must have
	Row     func(*Row) error
}

// definition is a table as the dump has created it.
type definition struct {
	columns []string
	unicode bool
}

type reader struct {
	scanner
	wanted  map[string]Table
	defined map[string]definition
	counts  map[string]int
	table   string // the latest that was named
}

// Read delivers the rows of the wanted tables, and returns how many rows each table in the dump has.
func Read(in io.Reader, wanted map[string]Table) (counts map[string]int, err error) {
	r := &reader{
		scanner: scanner{in: bufio.NewReaderSize(in, 64<<10), line: 1},
		wanted:  wanted, defined: map[string]definition{}, counts: map[string]int{},
	}
	for err == nil && r.next() != endOfFile {
		err = r.statement()
	}
	switch {
	case r.failure() != nil:
		return nil, r.failure()
	case r.table == "" && r.kind == endOfFile:
		return nil, errors.New("it defines no tables; expected the output of mysqldump or mariadb-dump")
	case r.kind == endOfFile && !r.completed:
		err = errCutShort
	}
	if err != nil {
		return nil, fmt.Errorf("line %d, table %.64q: %w", r.line, r.table, err)
	}
	return r.counts, nil
}

func (r *reader) statement() (err error) {
	switch {
	case r.is("CREATE"):
		if r.next() == word && r.is("TABLE") {
			err = r.create()
		}
	case r.is("INSERT"), r.is("REPLACE"):
		err = r.insert()
	case r.is("DELIMITER"): // routines follow, whose statements are not data
		for r.next() != endOfFile && !r.is("DELIMITER") {
		}
	}
	for err == nil && r.kind != ';' && r.kind != endOfFile {
		r.next()
	}
	return err
}

func (r *reader) unexpected(what string) error {
	found := r.token
	if len(found) == 0 {
		found = []byte{byte(r.kind)}
	}
	if r.kind == text { // it may be a secret
		found = []byte("a string")
	}
	return fmt.Errorf("expected %s, but found %.20q", what, found)
}

// tableName skips keywords such as INTO and IF NOT EXISTS, and reads the name after them.
func (r *reader) tableName() error {
	for r.next() == word {
	}
	if r.kind != name {
		return r.unexpected("a table's name in quotes")
	}
	r.table = string(r.token)
	return nil
}

// columns reads a list in parentheses, and returns the names with which its items begin.
func (r *reader) columns() (names []string, err error) {
	if r.kind != '(' {
		return nil, r.unexpected("a list of columns")
	}
	for depth, first := 1, true; depth > 0; first = r.kind == ',' {
		switch r.next() {
		case '(':
			depth++
		case ')':
			depth--
		case name:
			if first && depth == 1 {
				names = append(names, string(r.token))
			}
		case endOfFile:
			return nil, errCutShort
		}
		if len(names) > maxColumns {
			return nil, fmt.Errorf("a table can have at most %d columns", maxColumns)
		}
	}
	return names, nil
}

func (r *reader) create() (err error) {
	if err := r.tableName(); err != nil {
		return err
	}
	if _, twice := r.counts[r.table]; twice || len(r.counts) == maxTables {
		return errors.New("the dump seems to hold several databases; dump just one")
	}
	var d definition
	r.next()
	if d.columns, err = r.columns(); err != nil {
		return err
	}
	for r.next() != ';' && r.kind != endOfFile {
		d.unicode = d.unicode || r.kind == word && bytes.HasPrefix(r.token, []byte("utf8"))
	}
	r.counts[r.table] = 0
	if _, ok := r.wanted[r.table]; ok {
		r.defined[r.table] = d
	}
	return r.checkColumns(d.columns)
}

func (r *reader) checkColumns(columns []string) error {
	for _, c := range r.wanted[r.table].Columns {
		if !slices.Contains(columns, c) {
			return fmt.Errorf("unknown schema: the table has no column %q", c)
		}
	}
	return nil
}

func (r *reader) insert() (err error) {
	if err := r.tableName(); err != nil {
		return err
	}
	if _, ok := r.counts[r.table]; !ok {
		return errors.New("the table has rows, but no definition; make the dump again, without --no-create-info")
	}
	d, deliver := r.defined[r.table], r.wanted[r.table].Row
	if r.next() == '(' {
		if d.columns, err = r.columns(); err != nil {
			return err
		}
		r.next()
	}
	if !r.is("VALUES") {
		return r.unexpected("VALUES")
	}
	row := &Row{columns: d.columns, lossy: r.latin1 && d.unicode}
	for err = r.checkColumns(d.columns); err == nil && r.kind != ';'; r.counts[r.table]++ {
		if err = r.values(row, deliver != nil); err == nil && deliver != nil {
			err = deliver(row)
			err = cmp.Or(row.err, err)
		}
	}
	return err
}

// values reads a row, and the comma or semicolon after it.
func (r *reader) values(row *Row, keep bool) error {
	if r.next() != '(' {
		return r.unexpected("a row")
	}
	row.values = row.values[:0]
	for r.kind != ')' {
		r.next()
		if r.kind == word && (r.token[0] == '_' || r.is("b")) { // as in _binary 'abc' and b'1'
			r.next()
		}
		if r.kind != word && r.kind != text {
			return r.unexpected("a value")
		}
		if keep && len(row.values) <= len(row.columns) {
			row.values = append(row.values, r.value())
		}
		if r.next() != ',' && r.kind != ')' {
			return r.unexpected("a comma")
		}
	}
	if r.next() != ',' && r.kind != ';' {
		return r.unexpected("the next row")
	}
	if keep && len(row.values) != len(row.columns) {
		return fmt.Errorf("a row does not have a value for each of the %d columns", len(row.columns))
	}
	return nil
}

func (r *reader) value() string {
	if r.is("NULL") {
		return ""
	}
	if digits, ok := bytes.CutPrefix(r.token, []byte("0x")); ok && r.kind == word && len(r.token) < maxToken { // from --hex-blob
		if blob, err := hex.AppendDecode(nil, digits); err == nil {
			return string(blob)
		}
	}
	return string(r.token)
}
