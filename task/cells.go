package task

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// MaxTableFiles bounds the different files that the input columns of one table name.
const MaxTableFiles = 100_000

// Cell is a value in an input column: a file that only the row's task reads. An empty value stands for no file.
type Cell struct {
	Blob Digest
	Size int64
	Name string // as the publisher wrote it: a path, or an earlier result (ParseResultName)
}

// String returns the cell as a table's page has it.
func (c Cell) String() string { return fmt.Sprintf("%s %d %s", c.Blob, c.Size, c.Name) }

// ParseCell reverses Cell.String.
func ParseCell(value string) (c Cell, ok bool) {
	digest, rest, _ := strings.Cut(value, " ")
	size, name, _ := strings.Cut(rest, " ")
	c.Blob, _ = ParseDigest(digest) // any error shows below
	c.Size, _ = strconv.ParseInt(size, 10, 64)
	c.Name = name
	return c, !c.Blob.IsZero() && c.Size >= 0 && c.Size <= MaxInputSize && c.String() == value
}

// ResultScheme begins the name of an earlier result: sheaf:JOB/TASK/OUTPUT.
const ResultScheme = "sheaf:"

// ParseResultName returns the task of level 0 that a name refers to, and the name of one of its outputs.
func ParseResultName(name string) (job JobID, index uint64, output string, ok bool) {
	rest, marked := strings.CutPrefix(name, ResultScheme)
	id, rest, _ := strings.Cut(rest, "/")
	number, output, _ := strings.Cut(rest, "/")
	job, badID := ParseJobID(id)
	index, badNumber := strconv.ParseUint(number, 10, 32)
	return job, index, output, marked && badID == nil && badNumber == nil && output != ""
}

// InputColumns returns the columns that name files, if the split is a table.
func (s *Split) InputColumns() []Column {
	if s.Kind != SplitTable || s.Table == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Table.Columns), func(c Column) bool { return c.Input == "" })
}

// Files returns the different files that some pages name, and their sizes as Table.Sizes has them.
func (t *Table) Files(pages ...[]byte) (files []Cell, sizes FileSizes, _ error) {
	if !slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Input != "" }) {
		return nil, sizes, nil
	}
	seen := map[Cell]bool{}
	for _, page := range pages {
		for line := range bytes.Lines(page) {
			row, err := t.decodeRow(line)
			if err != nil {
				return nil, sizes, err
			}
			before := sizes.Read
			for _, c := range t.cells(row) {
				sizes.Read += uint64(c.Size)
				sizes.Row = max(sizes.Row, sizes.Read-before)
				if content := (Cell{Blob: c.Blob, Size: c.Size}); !seen[content] {
					seen[content], files = true, append(files, c)
					sizes.Stored += uint64(c.Size)
				}
			}
		}
	}
	if len(files) > MaxTableFiles {
		return nil, sizes, fmt.Errorf("the input columns name %d different files, but the limit is %d; submit the table in parts", len(files), MaxTableFiles)
	}
	return files, sizes, nil
}

// FileSizes are the bytes of the files in a table's input columns.
type FileSizes struct {
	Stored uint64 `msgpack:"s" since:"4"` // each file counts once
	Read   uint64 `msgpack:"r" since:"4"` // each file counts once for every cell that names it
	Row    uint64 `msgpack:"m" since:"4"` // the most that one row has
}

// cells yields the files of a decoded row, with their paths under /in.
func (t *Table) cells(row []string) iter.Seq2[string, Cell] {
	return func(yield func(string, Cell) bool) {
		for k, column := range t.Columns {
			if column.Input == "" || row[k] == "" {
				continue
			}
			c, _ := ParseCell(row[k])
			if !yield(column.Input, c) {
				return
			}
		}
	}
}

// addFiles gives a task the files of its row. If its standard input is an empty cell, it has none.
func (t *Table) addFiles(to *Task, row []string) {
	for path, c := range t.cells(row) {
		to.Inputs = append(to.Inputs, InputRange{Path: path, Blob: c.Blob, Length: c.Size, Digest: c.Blob})
	}
	for k, column := range t.Columns {
		if column.Input == to.Stdin && row[k] == "" {
			to.Stdin = ""
		}
	}
}

func (s *JobSpec) validateInputColumns() error {
	var inputs []Input
	for _, c := range s.Split.InputColumns() {
		inputs = append(inputs, Input{Path: c.Input, Blob: EmptyDigest})
	}
	if len(inputs) > 0 && s.Packed() {
		return refuse("chunksize: cannot be combined with input columns; give each row a task of its own")
	}
	return validateInputs("input columns", inputs)
}
