package publisher

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// records reads a file as the rows of a table, the sequences of a FASTA file, or else lines. It keeps every byte, so
// that a program finds in the parts exactly what it would find in the whole.
type records struct {
	name        string // without .gz
	path        string // in tasks
	local       localFile
	headerLines int

	// Reading sets these.
	header  []byte
	zipped  bool
	returns bool // lines end with carriage returns alone
	err     error
}

func unzipped(name string) string { return strings.TrimSuffix(strings.ToLower(name), ".gz") }

func (r *records) lineEnd() []byte {
	if r.returns {
		return []byte("\r")
	}
	return []byte("\n")
}

// all yields the records behind the header, each valid until the next. If it ends early, r.err says why.
func (r *records) all(ctx context.Context, count counter) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		file, err := r.local.reopen()
		if r.err = err; err != nil {
			return
		}
		defer file.Close()
		text, err := r.open(io.TeeReader(pace.Interruptible(ctx, file), count))
		if r.err = err; err != nil {
			return
		}
		r.header = nil
		lines := 0
		for record := range r.divide(text) {
			if lines < r.headerLines && len(r.header) <= maxHeader {
				r.header = append(r.header, record...)
				lines += bytes.Count(record, r.lineEnd())
			} else if !yield(record) {
				return
			}
		}
	}
}

// open returns the text of the file.
func (r *records) open(file io.Reader) (io.Reader, error) {
	text := bufio.NewReaderSize(file, maxHeader)
	magic, _ := text.Peek(2) // reading reports the error again
	if r.zipped = string(magic) == "\x1f\x8b"; r.zipped {
		unpacked, err := gzip.NewReader(text)
		if err != nil {
			return nil, err
		}
		text = bufio.NewReaderSize(unpacked, maxHeader)
	}
	head, err := text.Peek(maxHeader)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	r.returns, _ = onlyReturns(bytes.NewReader(head)) // reading from memory never fails
	return text, checkText(r.name, r.local.size, head[:min(len(head), textfile.Head)])
}

var errLongRecord = fmt.Errorf("%w: a line or record is longer than %s; shorten it, or look for a quote that is never closed", indexing.ErrLines, quantity.BytesText(indexing.MaxLineRange))

// divide yields all records of a text.
func (r *records) divide(text io.Reader) iter.Seq[[]byte] {
	if join.IsTable(r.name) {
		return r.rows(text)
	}
	boundary := r.lineEnd()
	if slices.Contains([]string{".fasta", ".fa", ".fna", ".faa"}, filepath.Ext(r.name)) {
		boundary = append(boundary, '>')
	}
	return func(yield func([]byte) bool) {
		s := bufio.NewScanner(text)
		s.Buffer(make([]byte, copyBuffer), indexing.MaxLineRange)
		s.Split(func(b []byte, atEOF bool) (int, []byte, error) {
			if i := bytes.Index(b, boundary); i >= 0 {
				return i + 1, b[:i+1], nil
			} else if atEOF && len(b) > 0 {
				return len(b), b, nil
			}
			return 0, nil, nil
		})
		for s.Scan() {
			if !yield(s.Bytes()) {
				return
			}
		}
		if r.err = s.Err(); errors.Is(r.err, bufio.ErrTooLong) {
			r.err = errLongRecord
		}
	}
}

// rows yields the rows of a table. Blank lines go with the row below them, or else with the last row.
func (r *records) rows(text io.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		t := tableText{from: text, returns: r.returns}
		rows := csv.NewReader(&t)
		rows.LazyQuotes, rows.TrimLeadingSpace, rows.ReuseRecord, rows.FieldsPerRecord = true, true, true, -1
		var start, end int64
		for _, r.err = rows.Read(); r.err == nil; _, r.err = rows.Read() {
			if end > 0 && !yield(t.kept.Next(int(end-start))) {
				return
			}
			start, end = end, rows.InputOffset()
		}
		if errors.Is(r.err, io.EOF) {
			r.err = nil
			_ = end > 0 && yield(t.kept.Bytes())
		}
	}
}

// tableText shows a table to the CSV reader with commas for all the usual separators, and keeps its real bytes. There is
// no need to guess the separator: at worst, a quote behind another one keeps two rows together.
type tableText struct {
	from    io.Reader
	returns bool
	kept    bytes.Buffer
}

func (t *tableText) Read(b []byte) (int, error) {
	if t.kept.Len() > indexing.MaxLineRange {
		return 0, errLongRecord
	}
	n, err := t.from.Read(b)
	t.kept.Write(b[:n])
	for i, c := range b[:n] {
		if c == ';' || c == '\t' || c == '|' {
			b[i] = ','
		} else if c == '\r' && t.returns {
			b[i] = '\n'
		}
	}
	return n, err
}

// file returns a part with the header and some records. If the whole is compressed, so is the part.
func (r *records) file(body []byte) []byte {
	part := slices.Concat(r.header, body)
	if !r.zipped {
		return part
	}
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // the level is valid, and writing to memory never fails
	_, _ = z.Write(part)
	_ = z.Close()
	return b.Bytes()
}

// What is kept of a file for testing its split.
const (
	firstRecords = 4096
	firstBytes   = 16 << 20
)

// recordSample is the sample of a file.
type recordSample struct {
	sample[[]byte]
	multiline bool // some record has several lines
}

// sample reads all records. Whenever it has kept too many, it drops every other one.
func (r *records) sample(all iter.Seq[[]byte]) (s recordSample, _ error) {
	s.fit = math.MaxInt32
	s.input = r.input
	s.movable = r.movable
	stride, kept, total := uint64(1), 0, 0
	for record := range all {
		if s.count < 2 || s.count < firstRecords && total < firstBytes {
			s.first = append(s.first, bytes.Clone(record))
		}
		if s.count%stride == 0 {
			s.spaced, kept = append(s.spaced, bytes.Clone(record)), kept+len(record)
		}
		if len(s.spaced) > 2*maxTried || kept > indexing.MaxLineRange/2 {
			s.spaced, stride, kept = spread(s.spaced, uint64(len(s.spaced)+1)/2), 2*stride, kept/2
		}
		total = min(firstBytes, total+len(record))
		s.multiline = s.multiline || bytes.IndexByte(record[:len(record)-1], '\n') >= 0
		s.add(int64(len(record)), int64(indexing.MaxLineRange-len(r.header)))
	}
	return s, r.err
}

// input adds a part to a trial.
func (r *records) input(trial *Plan, some [][]byte) (task.Input, error) {
	return trial.memoryInput(r.path, r.file(slices.Concat(some...))), nil
}

// movable removes what only the ends of a file can have: a byte-order mark, and a record without a line end.
func (r *records) movable(some [][]byte) (moved [][]byte, changed bool) {
	moved = slices.Clone(some)
	if last := len(moved) - 1; !bytes.HasSuffix(moved[last], r.lineEnd()) {
		moved[last] = slices.Concat(moved[last], r.lineEnd())
	}
	moved[0] = bytes.TrimPrefix(moved[0], []byte("\ufeff"))
	return moved, !slices.EqualFunc(moved, some, bytes.Equal)
}
