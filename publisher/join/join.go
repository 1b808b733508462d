// Package join concatenates the parts of a file that the tasks of a job have written.
package join

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"iter"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Parts yields the contents of each part in order, and can do so more than once. No part is empty.
type Parts = iter.Seq[[]byte]

// Misfit is the reason why some parts do not make a whole.
type Misfit string

func (m Misfit) Error() string { return string(m) }

// Can reports whether Write knows the format of a file with this name.
func Can(name string) bool {
	return slices.Contains([]string{".jsonl", ".ndjson", ".csv", ".tsv", ".txt", ".npy"}, strings.ToLower(path.Ext(name)))
}

// Write joins the parts of a file for which Can is true. Each task but the last was given that many items.
func Write(w io.Writer, name string, items uint64, parts Parts) (err error) {
	header := 0
	switch strings.ToLower(path.Ext(name)) {
	case ".npy":
		return arrays(w, parts)
	case ".csv":
		header, err = sharedHeader(parts, ',', items)
	case ".tsv":
		header, err = sharedHeader(parts, '\t', items)
	}
	if err != nil {
		return err
	}
	first := true
	for part := range parts {
		if !first {
			part = bytes.TrimPrefix(part[min(header, len(part)):], []byte(byteOrderMark))
		}
		if first = false; len(part) > 0 && !bytes.HasSuffix(part, []byte("\n")) {
			part = append(slices.Clip(part), '\n')
		}
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

const byteOrderMark = "\ufeff"

// sharedHeader returns the length of the header that all tables start with, or 0 if they have none. Tables may also start
// with equal data. Most programs write a row for each item, so the number of rows tells the two apart.
func sharedHeader(parts Parts, separator rune, items uint64) (length int, _ error) {
	var columns []string
	var sizes []uint64
	shared := true
	for part := range parts {
		r := csv.NewReader(bytes.NewReader(part))
		r.Comma, r.LazyQuotes, r.FieldsPerRecord = separator, true, -1
		row, err := r.Read()
		if err != nil { // it has only empty lines, since nothing else is an error with these settings
			shared = false
			continue
		}
		if columns == nil {
			length, columns = int(r.InputOffset()), row
		}
		shared = shared && slices.Equal(row, columns)
		if len(row) != len(columns) || !slices.Equal(row, columns) && !areNumbers(row) && slices.Equal(slices.Sorted(slices.Values(row)), slices.Sorted(slices.Values(columns))) {
			return 0, Misfit(fmt.Sprintf("one task's table starts with %.60q, and another's with %.60q; give all parts the same columns", strings.Join(columns, ","), strings.Join(row, ",")))
		}
		rows := uint64(0)
		for ; err == nil; rows++ {
			_, err = r.Read()
		}
		sizes = append(sizes, rows)
	}
	full := slices.Compact(sizes[:max(1, len(sizes))-1])
	if !shared || slices.Equal(full, []uint64{items}) || areNumbers(columns) && !slices.Equal(full, []uint64{items + 1}) {
		return 0, nil
	}
	return length, nil
}

func areNumbers(row []string) bool {
	return !slices.ContainsFunc(row, func(cell string) bool {
		_, err := strconv.ParseFloat(strings.TrimSpace(cell), 64)
		return err != nil
	})
}
