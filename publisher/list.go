package publisher

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"sort"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// maxHeader bounds the header of a list, in bytes: every task has a copy.
const maxHeader = 1 << 20

// list is a local file that is split by its lines. Tasks read ranges of its text, which is uploaded in place of the
// file and differs from it as little as it can: it has no byte-order mark, no empty last lines and no carriage returns
// before line ends, and the header, where it has one, stands before the lines of each task.
type list struct {
	name    string   // of the file, as the job file has it
	file    *os.File // while it is planned
	local   localFile
	perTask uint32 // lines of a task, without the header
	header  []byte // as tasks get it
	lines   uint32 // of the header
	exact   bool   // tasks get the file's bytes, with nothing removed

	begin, end int64 // of the file: where the lines behind the header begin, and the last one ends
	returns    bool  // lines end with carriage returns alone
	plain      bool  // the text is the file
	marks      []listMark
}

// listMark is a place at which the text can be read from.
type listMark struct {
	text, file int64
	left       uint32 // lines that the task there still gets; 0: the next task begins
}

// openList looks at a file before it is cut. The caller closes it.
func openList(name, path string, perTask, header uint32, exact bool) (*list, error) {
	if perTask == 0 || perTask > math.MaxUint32-header {
		return nil, fmt.Errorf("%w: invalid line counts: %d per task and %d in the header", indexing.ErrLines, perTask, header)
	}
	f, local, err := openLocal(path)
	if err != nil {
		return nil, err
	}
	l := &list{name: name, file: f, local: local, perTask: perTask, lines: header, exact: exact, end: local.size}
	if err := l.look(f); err != nil {
		l.close()
		return nil, err
	}
	l.marks = []listMark{{file: l.begin}}
	return l, nil
}

// close ends the planning. A job without a list has nil.
func (l *list) close() {
	if l != nil {
		_ = l.file.Close() // it was only read
	}
}

func (l *list) size() int64 {
	if l == nil {
		return 0
	}
	return l.end - l.begin
}

// checkText refuses a file that is too large to split, or whose first bytes show that it is not text.
func checkText(name string, size int64, head []byte) error {
	if size > task.MaxInputSize {
		return fmt.Errorf("%w: it is %s; split it into several files and submit a job for each", indexing.ErrLines, quantity.Excess(size, task.MaxInputSize))
	}
	if kind, ok := textfile.KindOf(head); ok {
		return fmt.Errorf("%w: it is %s; %s", indexing.ErrLines, kind.Is, kind.Remedy(name))
	}
	return nil
}

// trim finds where the text begins and ends, and how its lines end.
func (l *list) trim(f io.ReaderAt) error {
	head := make([]byte, textfile.Head)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := checkText(l.name, l.local.size, head[:n]); err != nil {
		return err
	}
	if bytes.HasPrefix(head, []byte("\xef\xbb\xbf")) {
		l.begin = 3
	}
	if l.returns, err = onlyReturns(io.NewSectionReader(f, l.begin, l.end-l.begin)); err != nil {
		return err
	}
	return l.leaveEmptyLines(f)
}

func (l *list) look(f io.ReaderAt) error {
	if !l.exact {
		if err := l.trim(f); err != nil {
			return err
		}
	}
	if l.lines > 0 && l.size() > 0 { // an empty list is refused as that
		if err := l.takeHeader(f); err != nil {
			return err
		}
	}
	return l.countTasks(f)
}

// countTasks refuses a list of far too many tasks early: to count lines is much faster than to hash them. It is done
// only where the first lines are so short that it looks like it.
func (l *list) countTasks(f io.ReaderAt) error {
	const sample = 1 << 20
	most := uint64(task.MaxLineTasks) * uint64(l.perTask)
	end := []byte{'\n'}
	if l.returns {
		end[0] = '\r'
	}
	buf, lines := make([]byte, sample), uint64(0)
	for at := l.begin; at < l.end; {
		n, err := f.ReadAt(buf[:min(sample, l.end-at)], at)
		if err != nil {
			return err
		}
		at += int64(n)
		lines += uint64(bytes.Count(buf[:n], end))
		all := float64(lines) * float64(l.size()) / float64(at-l.begin)
		if all <= float64(most) {
			return nil // if it has too many after all, they are found as it is cut
		}
		if lines > most {
			return indexing.TooManyTasks(math.Ceil(all / task.MaxLineTasks))
		}
	}
	return nil
}

// onlyReturns reports whether carriage returns end the lines of a text, as old spreadsheets save it: there is no
// newline, or none before the last line's end. It reads up to the first one, and what is empty behind that.
func onlyReturns(r io.Reader) (returns bool, err error) {
	buf := make([]byte, 64<<10)
	inside, newline := false, false                            // a return with text behind it; the first newline was read
	for read := 0; returns || read <= indexing.MaxLineRange; { // else the first line is too long in any case
		n, err := r.Read(buf)
		piece := buf[:n]
		if !newline {
			line := piece
			if i := bytes.IndexByte(piece, '\n'); i >= 0 {
				line, newline = piece[:i], true
			}
			text := bytes.TrimRight(line, "\r")
			inside = inside || len(text) > 0 && returns || bytes.IndexByte(text, '\r') >= 0
			returns = returns || len(text) < len(line) || inside
			piece = piece[len(line):]
		}
		if newline && (!inside || len(bytes.TrimLeft(piece, "\r\n")) > 0) {
			return false, nil
		}
		read += n
		if errors.Is(err, io.EOF) {
			return returns, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// leaveEmptyLines has the text end behind its last line that is not empty.
func (l *list) leaveEmptyLines(f io.ReaderAt) error {
	var ends []byte // the line ends at the end of the file, as far as they matter
	for at := l.end; at > l.begin; {
		b := make([]byte, min(64<<10, at-l.begin))
		at -= int64(len(b))
		if _, err := f.ReadAt(b, at); err != nil {
			return err
		}
		rest := bytes.TrimRight(b, "\r\n")
		ends = append(slices.Clone(b[len(rest):]), ends[:min(len(ends), 64<<10)]...)
		if len(rest) == 0 {
			continue
		}
		l.end = at + int64(len(rest))
		if l.returns {
			l.end += int64(min(len(ends), 1))
		} else {
			l.end += int64(bytes.IndexByte(ends, '\n')) + 1
		}
		return nil
	}
	if l.end > l.begin {
		return fmt.Errorf("%w: all of its lines are empty; for tasks without input, use split.range", indexing.ErrLines)
	}
	return nil
}

func (l *list) takeHeader(f io.ReaderAt) error {
	b := make([]byte, min(maxHeader, l.end-l.begin))
	if _, err := f.ReadAt(b, l.begin); err != nil {
		return err
	}
	end := byte('\n')
	if l.returns {
		end = '\r'
	}
	size := 0
	for range l.lines {
		i := bytes.IndexByte(b[size:], end)
		switch {
		case i < 0 && l.end-l.begin > maxHeader:
			return fmt.Errorf("%w: its header, which is copied to every task, exceeds the limit of %s (split.lines.header: %d)", indexing.ErrLines, quantity.ExactBytesText(maxHeader), l.lines)
		case i < 0 || l.begin+int64(size+i+1) == l.end:
			return fmt.Errorf("%w: it contains only a header (split.lines.header: %d)", indexing.ErrLines, l.lines)
		}
		size += i + 1
	}
	text := *l
	text.lines = 0
	header, err := io.ReadAll(text.reader(bytes.NewReader(b[:size]), listMark{}))
	l.header, l.begin = header, l.begin+int64(size)
	return err
}

// from reads the text from a place on; f is the open file.
func (l *list) from(f io.ReaderAt, at int64) (io.Reader, error) {
	if l.plain {
		return io.NewSectionReader(f, at, l.local.size-at), nil
	}
	m := l.marks[sort.Search(len(l.marks), func(i int) bool { return l.marks[i].text > at })-1]
	r := l.reader(io.NewSectionReader(f, m.file, l.end-m.file), m)
	_, err := io.CopyN(io.Discard, r, at-m.text)
	return r, err
}

// open is the text as an upload reads it.
func (l *list) open(context.Context) (io.ReadCloser, error) {
	f, err := l.local.reopen()
	if err != nil || l.plain {
		return f, err
	}
	return &listText{list: l, file: f}, nil
}

// listText is the text of a list that is not its file. Trials read it from several places at once.
type listText struct {
	list *list
	file *os.File
	r    io.Reader // nil: at has to be looked for
	at   int64
}

func (t *listText) Read(b []byte) (n int, err error) {
	if t.r == nil {
		if t.r, err = t.list.from(t.file, t.at); err != nil {
			return 0, err
		}
	}
	n, err = t.r.Read(b)
	t.at += int64(n)
	return n, err
}

// Seek goes to a place counted from the beginning, as uploads do that go on.
func (t *listText) Seek(offset int64, whence int) (int64, error) {
	if whence != io.SeekStart || offset < 0 {
		return 0, errors.New("expected a non-negative offset from the start of the file")
	}
	t.r, t.at = nil, offset
	return offset, nil
}

// ReadAt reads at a place.
func (t *listText) ReadAt(b []byte, at int64) (int, error) {
	r, err := t.list.from(t.file, at)
	if err != nil {
		return 0, err
	}
	n, err := io.ReadFull(r, b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

func (t *listText) Close() error { return t.file.Close() }

const pagesInMemory = 256 // 12 MiB

// blobs cuts the list by its lines in one pass. Only the first pages of the index are kept, since a job may have gigabytes
// of them. The others are rebuilt from their parts of the text when they are uploaded.
func (l *list) blobs(ctx context.Context, count counter) (x *indexing.Lines, all []Blob, notes []string, err error) {
	var pages []Blob
	text := l.reader(io.TeeReader(pace.Interruptible(ctx, io.NewSectionReader(l.file, l.begin, l.size())), count), listMark{file: l.begin})
	text.notes = &listNotes{}
	if len(l.header) > 0 {
		text.notes.add(l.header)
	}
	indexer := indexing.NewIndexer(l.perTask+l.lines, 0, func(page []byte) error {
		what := fmt.Sprintf("page %d of the index of %s", len(pages), l.name)
		if len(pages) < pagesInMemory {
			pages = append(pages, memoryBlob(what, "", bytes.Clone(page)))
			return nil
		}
		first, last := page[:16], page[len(page)-indexing.EntrySize:]
		from := int64(binary.BigEndian.Uint64(first))
		to := int64(binary.BigEndian.Uint64(last) + binary.BigEndian.Uint64(last[8:]))
		p := linePage{list: l, from: from, to: to, digest: task.Sum(page)}
		pages = append(pages, Blob{Digest: p.digest, Size: int64(len(page)), What: what, open: p.open})
		return nil
	})
	indexer.Header, indexer.Expect = l.lines, l.size()
	x, err = indexer.Index(ctx, text)
	if err != nil {
		return nil, nil, nil, err
	}
	if !l.exact {
		notes = text.notes.texts(l.name)
	}
	if text.at.file != l.end {
		return nil, nil, nil, fmt.Errorf("%w: it was originally %d bytes", ErrFileChanged, l.local.size)
	}
	if l.plain = x.Size == l.local.size && !l.returns && l.lines == 0; l.plain {
		l.marks = nil // a terabyte has a million
	}
	whole := Blob{Digest: x.Blob, Size: x.Size, What: "lines of " + l.name, File: l.local.path, open: l.open}
	all = append([]Blob{whole}, pages...)
	return x, append(all, memoryBlob("index page list for "+l.name, "", x.List())), notes, nil
}

// linePage is one page of an index, by the part of the text that it describes.
type linePage struct {
	list     *list
	from, to int64
	digest   task.Digest
}

func (p linePage) open(ctx context.Context) (io.ReadCloser, error) {
	path := p.list.local.path
	f, err := p.list.local.reopen()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var page []byte
	x := indexing.NewIndexer(p.list.perTask+p.list.lines, uint64(p.from), func(b []byte) error {
		page = bytes.Clone(b)
		return nil
	})
	text, err := p.list.from(f, p.from)
	if err == nil {
		_, err = io.CopyBuffer(x, pace.Interruptible(ctx, io.LimitReader(text, p.to-p.from)), make([]byte, copyBuffer))
	}
	if err == nil {
		err = x.Finish()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if task.Sum(page) != p.digest {
		return nil, fmt.Errorf("%s: %w; submit the job again, and do not modify the file until the command finishes", path, ErrFileChanged)
	}
	return io.NopCloser(bytes.NewReader(page)), nil
}
