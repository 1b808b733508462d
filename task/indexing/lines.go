// Package indexing builds and checks the indexes of large inputs, which say where each task's lines are and list the
// digests of a file's pieces. Publishers build them and coordinators check them.
package indexing

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// MaxLineRange is the most bytes that the lines of one task may have together.
const MaxLineRange = 64 << 20

// ErrLines is wrapped by the error about a file that cannot be split by lines.
var ErrLines = errors.New("file cannot be split by lines")

// Lines is a file cut into groups of PerTask lines, one a task. Pages, which are blobs, say where they are.
type Lines struct {
	Blob    task.Digest // of the whole file
	Size    int64       // bytes of the whole file
	PerTask uint32
	Lines   uint64 // of the whole file; a last one without a newline counts
	Tasks   uint64
	Pages   []task.Digest
}

// List is the blob that lists the pages. Its digest names the index.
func (x *Lines) List() []byte { return task.EncodeIndex(x.Pages) }

// Split is the index as a job's specification names it; path is where tasks find their lines under /in.
func (x *Lines) Split(path string) task.Split {
	return task.Split{Kind: task.SplitLines, Lines: task.Lines{
		Path: path, Blob: x.Blob, Size: x.Size, PerTask: x.PerTask, Tasks: x.Tasks, Index: task.Sum(x.List()),
	}}
}

// Index reads a whole file, and returns its index.
func (x *Indexer) Index(ctx context.Context, r io.Reader) (*Lines, error) {
	whole := sha256.New()
	if _, err := io.CopyBuffer(io.MultiWriter(whole, x), pace.Interruptible(ctx, r), make([]byte, copyBuffer)); err != nil {
		return nil, err
	}
	if err := x.Finish(); err != nil {
		return nil, err
	}
	if x.made.Size == 0 {
		return nil, fmt.Errorf("%w: it is empty, so there is nothing to compute", ErrLines)
	}
	x.made.Blob = task.Digest(whole.Sum(nil))
	return &x.made, nil
}

// copyBuffer is how much of a file is in memory at a time, in bytes.
const copyBuffer = 256 << 10

// Indexer cuts the text that is written to it into groups of lines, one for each task.
type Indexer struct {
	made   Lines
	emit   func([]byte) error
	Header uint32 // lines that each group begins with and that stand in the file once, for messages
	Expect int64  // bytes that will come; 0: unknown

	page    []byte
	offset  uint64 // where the group began
	length  uint64 // bytes of the group so far
	lines   uint32 // complete lines of the group
	partial bool   // of a line that has begun
	sum     hash.Hash
}

// NewIndexer returns an indexer for text that starts at an offset of its file. It calls emit with each complete page.
func NewIndexer(perTask uint32, offset uint64, emit func([]byte) error) *Indexer {
	return &Indexer{made: Lines{PerTask: perTask}, emit: emit, offset: offset, sum: sha256.New()}
}

func (x *Indexer) Write(b []byte) (int, error) {
	n := len(b)
	x.made.Size += int64(n)
	if x.made.Size > task.MaxInputSize {
		return 0, fmt.Errorf("%w: it is larger than %d bytes; split it into several files and submit a job for each", ErrLines, task.MaxInputSize)
	}
	for len(b) > 0 {
		taken := 0
		for taken < len(b) && x.lines < x.made.PerTask {
			end := bytes.IndexByte(b[taken:], '\n')
			if end < 0 {
				taken, x.partial = len(b), true
				break
			}
			taken += end + 1
			x.partial = false
			x.lines++
			x.made.Lines++
		}
		x.sum.Write(b[:taken])
		if x.length += uint64(taken); x.length > MaxLineRange {
			return 0, x.tooLong()
		}
		b = b[taken:]
		if x.lines == x.made.PerTask {
			if err := x.cut(); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

// tooLong says what to do about a group that is too large for a task.
func (x *Indexer) tooLong() error {
	perTask, own := x.made.PerTask-x.Header, x.lines-min(x.lines, x.Header)
	if own == 0 || own == 1 && !x.partial {
		return fmt.Errorf("%w: line %d alone exceeds the limit of %d MiB per task; break it into shorter lines, "+
			"or make the file an input and split another way", ErrLines, uint64(x.Header)+x.made.Tasks*uint64(perTask)+1, MaxLineRange>>20)
	}
	return fmt.Errorf("%w: %d lines per task is too many: task %d would exceed the limit of %d MiB per task; "+
		"use fewer than %d lines per task", ErrLines, perTask, x.made.Tasks, MaxLineRange>>20, own+1)
}

// cut ends a group.
func (x *Indexer) cut() error {
	var digest task.Digest
	x.sum.Sum(digest[:0])
	x.page = task.AppendLineRange(x.page, task.LineRange{Offset: x.offset, Length: x.length, Digest: digest})
	x.offset += x.length
	x.length, x.lines = 0, 0
	x.sum.Reset()
	if x.made.Tasks++; x.made.Tasks > task.MaxLineTasks {
		more := 0.0
		if x.Expect > 0 {
			more = math.Ceil(float64(x.Expect) / float64(x.offset) * float64(x.made.PerTask-x.Header))
		}
		return TooManyTasks(more)
	}
	if x.made.Tasks%task.LinesPerPage == 0 {
		return x.turn()
	}
	return nil
}

// TooManyTasks names about how many lines a task should have; 0: that is not known.
func TooManyTasks(perTask float64) error {
	lines := "more"
	if perTask > 0 {
		lines = fmt.Sprintf("about %.0f", perTask)
	}
	return fmt.Errorf("%w: more than %d tasks; use %s lines per task", ErrLines, task.MaxLineTasks, lines)
}

// turn ends a page.
func (x *Indexer) turn() error {
	x.made.Pages = append(x.made.Pages, task.Sum(x.page))
	err := x.emit(x.page)
	x.page = x.page[:0]
	return err
}

// Finish ends the last line, the last group and the last page.
func (x *Indexer) Finish() error {
	if x.partial {
		x.made.Lines++
	}
	if x.length > 0 {
		if err := x.cut(); err != nil {
			return err
		}
	}
	if len(x.page) > 0 {
		return x.turn()
	}
	return nil
}

// EntrySize is the bytes of one group in a page: offset, length, digest.
const EntrySize = 8 + 8 + len(task.Digest{})

// CheckLines reads a whole file, and checks that a job has the right index for it.
func CheckLines(ctx context.Context, lines *task.Lines, file io.Reader, pages func(n uint64) ([]byte, error)) error {
	if lines.PerTask == 0 || lines.Tasks == 0 || lines.Tasks > task.MaxLineTasks || lines.Size <= 0 || lines.Size > task.MaxInputSize {
		return fmt.Errorf("%w: impossible values: %d lines per task, %d tasks, %d bytes", task.ErrBadIndex, lines.PerTask, lines.Tasks, lines.Size)
	}
	n, count := uint64(0), (lines.Tasks+task.LinesPerPage-1)/task.LinesPerPage
	x, err := NewIndexer(lines.PerTask, 0, func(want []byte) error {
		if n == count {
			return fmt.Errorf("%w: the file splits into more than the %d tasks in the index", task.ErrBadIndex, lines.Tasks)
		}
		got, err := pages(n)
		if err != nil {
			return fmt.Errorf("page %d of the line index: %w", n, err)
		}
		if err := comparePage(n, got, want); err != nil {
			return err
		}
		n++
		return nil
	}).Index(ctx, io.LimitReader(file, lines.Size+1))
	switch {
	case err != nil:
		return err
	case x.Size != lines.Size:
		return fmt.Errorf("%w: the file has %s bytes, but the job specifies %d", task.ErrBadIndex, countUpTo(x.Size, lines.Size), lines.Size)
	case x.Tasks != lines.Tasks:
		return fmt.Errorf("%w: the file's %d lines split into %d tasks of %d lines, but the job specifies %d tasks",
			task.ErrBadIndex, x.Lines, x.Tasks, x.PerTask, lines.Tasks)
	case x.Blob != lines.Blob:
		return fmt.Errorf("%w: the file has digest %s, but the job specifies %s", task.ErrBadIndex, x.Blob, lines.Blob)
	}
	if list := task.Sum(task.EncodeIndex(x.Pages)); list != lines.Index {
		return fmt.Errorf("%w: the page list has digest %s, but the job specifies %s", task.ErrBadIndex, list, lines.Index)
	}
	return nil
}

func countUpTo(n, limit int64) string {
	if n > limit {
		return fmt.Sprintf("more than %d", limit)
	}
	return fmt.Sprint(n)
}

// comparePage says where a page differs from the one that the file gives.
func comparePage(n uint64, got, want []byte) error {
	if bytes.Equal(got, want) {
		return nil
	}
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: page %d: %s", task.ErrBadIndex, n, fmt.Sprintf(format, args...))
	}
	if len(got) != len(want) {
		return bad("size is %d bytes, expected %d", len(got), len(want))
	}
	k := 0
	for got[k] == want[k] {
		k++
	}
	k /= EntrySize // from the first byte that differs to its entry
	g, w := got[k*EntrySize:], want[k*EntrySize:]
	i := n*task.LinesPerPage + uint64(k)
	if !bytes.Equal(g[:16], w[:16]) {
		return bad("task %d is listed as %d bytes at offset %d, but its lines are %d bytes at offset %d",
			i, binary.BigEndian.Uint64(g[8:]), binary.BigEndian.Uint64(g), binary.BigEndian.Uint64(w[8:]), binary.BigEndian.Uint64(w))
	}
	return bad("the lines of task %d have digest %x, but the index says %x", i, w[16:EntrySize], g[16:EntrySize])
}

// CheckPieces reads a whole file of so many bytes and makes sure that a list of its pieces is the one that it gives.
// What is wrong wraps task.ErrBadPieces; other errors are those of file.
func CheckPieces(ctx context.Context, list task.PieceList, file io.Reader, size int64) error {
	if err := list.Check(size); err != nil {
		return err
	}
	var l task.PieceLister
	n, err := io.CopyBuffer(&l, io.LimitReader(pace.Interruptible(ctx, file), size+1), make([]byte, copyBuffer))
	if err != nil {
		return err
	}
	if n != size {
		return fmt.Errorf("%w: the file has %s bytes, but the job specifies %d", task.ErrBadPieces, countUpTo(n, size), size)
	}
	want := l.List()
	if bytes.Equal(list, want) {
		return nil
	}
	k := int64(0)
	for list.At(k) == want.At(k) {
		k++
	}
	return fmt.Errorf("%w: piece %d has digest %s, but the list says %s", task.ErrBadPieces, k, want.At(k), list.At(k))
}
