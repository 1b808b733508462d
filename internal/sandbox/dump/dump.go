// Package dump writes what a program's state is made of as one sequence of bytes, and reads it back: numbers, texts,
// and long stretches of memory whose zeros take no room.
//
// It promises that equal states give equal bytes, on every machine and with every engine, however they came about; and
// that a Reader takes any bytes: it never panics, and what it allocates is within the bounds that its caller names.
//
// It does no I/O but what it is given, and starts no goroutine.
package dump

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const (
	// BlockSize is how many bytes a Writer hands on at a time; the last time it may be fewer.
	BlockSize = 1 << 20

	// pageSize is the unit in which zeros are left out, in bytes.
	pageSize = 4 << 10
)

// zeros is a page of them. Nobody writes to it.
var zeros [pageSize]byte

// Writer writes a state. After the first error, which End returns, it does nothing.
type Writer struct {
	w     io.Writer
	block []byte
	page  []byte
	err   error
}

// NewWriter returns a Writer that hands blocks on to w.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: w, block: make([]byte, 0, BlockSize), page: make([]byte, pageSize)}
}

// Reset makes the Writer begin anew, with the memory that it has.
func (w *Writer) Reset(to io.Writer) { w.w, w.block, w.err = to, w.block[:0], nil }

// Write takes bytes as they are.
func (w *Writer) Write(b []byte) (int, error) {
	for left := b; len(left) > 0 && w.err == nil; {
		if len(w.block) == BlockSize {
			w.flush()
		}
		n := min(len(left), BlockSize-len(w.block))
		w.block = append(w.block, left[:n]...)
		left = left[n:]
	}
	return len(b), w.err
}

func (w *Writer) flush() {
	if w.err == nil && len(w.block) > 0 {
		_, w.err = w.w.Write(w.block)
	}
	w.block = w.block[:0]
}

// End hands on what is left.
func (w *Writer) End() error {
	w.flush()
	return w.err
}

// Uint writes a number, as a varint.
func (w *Writer) Uint(v uint64) {
	var b [binary.MaxVarintLen64]byte
	_, _ = w.Write(b[:binary.PutUvarint(b[:], v)]) // End tells
}

// Text writes a text behind its length.
func (w *Writer) Text(s string) {
	w.Uint(uint64(len(s)))
	_, _ = w.Write([]byte(s)) // End tells
}

// Pages writes size bytes, of which read returns those from an offset on, as many as b has: in b or wherever they are.
// For each page of 4 KiB that is not all zeros stand the number of pages since the last such one, itself included, and
// its bytes; then a zero.
func (w *Writer) Pages(size uint64, read func(b []byte, offset uint64) []byte) {
	w.Uint(size)
	last := uint64(0)
	for offset := uint64(0); offset < size && w.err == nil; offset += pageSize {
		page := read(w.page[:min(pageSize, size-offset)], offset)
		if bytes.Equal(page, zeros[:len(page)]) {
			continue
		}
		number := offset/pageSize + 1
		w.Uint(number - last)
		last = number
		_, _ = w.Write(page) // End tells
	}
	w.Uint(0)
}

// ErrMalformed is wrapped by a Reader's error: the bytes are no state.
var ErrMalformed = errors.New("malformed state")

// Reader reads a state. After the first error, which Err returns, everything reads as zero.
type Reader struct {
	r    *bufio.Reader
	page []byte
	err  error
}

// NewReader returns a Reader of what a Writer wrote.
func NewReader(r io.Reader) *Reader {
	return &Reader{r: bufio.NewReaderSize(r, 64<<10), page: make([]byte, pageSize)}
}

// Fail notes that what was read cannot be.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
	}
}

// Err is what was wrong first, if anything.
func (r *Reader) Err() error { return r.err }

// End returns Err, or an error where anything is left.
func (r *Reader) End() error {
	if r.err == nil {
		if _, err := r.r.ReadByte(); !errors.Is(err, io.EOF) {
			r.Fail("unexpected trailing data")
		}
	}
	return r.err
}

// Uint reads a number of at most most.
func (r *Reader) Uint(most uint64) uint64 {
	if r.err != nil {
		return 0
	}
	v, err := binary.ReadUvarint(r.r)
	if err != nil {
		r.Fail("reading a number: %w", err)
		return 0
	}
	if v > most {
		r.Fail("value %d exceeds the maximum of %d", v, most)
		return 0
	}
	return v
}

// Text reads a text of at most so many bytes.
func (r *Reader) Text(most uint64) string {
	b := make([]byte, r.Uint(most))
	r.Full(b)
	return string(b)
}

// Full fills b.
func (r *Reader) Full(b []byte) {
	if r.err != nil {
		return
	}
	if _, err := io.ReadFull(r.r, b); err != nil {
		r.Fail("%w", err)
	}
}

// Pages reads what Writer.Pages wrote, at most so many bytes, and returns how many they are. write is called for what
// is not zero; the bytes are valid until it returns.
func (r *Reader) Pages(most uint64, write func(b []byte, offset uint64)) uint64 {
	size := r.Uint(most)
	pages := (size + pageSize - 1) / pageSize
	for number := uint64(0); ; {
		step := r.Uint(pages - number)
		if step == 0 || r.err != nil {
			return size
		}
		number += step
		offset := (number - 1) * pageSize
		page := r.page[:min(pageSize, size-offset)]
		if r.Full(page); r.err == nil {
			write(page, offset)
		}
	}
}
