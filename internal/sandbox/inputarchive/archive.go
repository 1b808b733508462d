// Package inputarchive defines the blob that holds a job's input files if there are too many to list in its
// specification. The index comes first, so a task can download only the files that it reads.
package inputarchive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

const (
	magic      = "sheaf archive 1\n"
	headerSize = len(magic) + 4
	maxIndex   = task.MaxArchiveFiles * (task.MaxPathBytes + 16)
)

var errMalformed = errors.New("the archive of input files is malformed")

// File is an entry of an archive.
type File struct {
	Path   string
	Size   int64
	Offset int64 // from the start of the archive; Index ignores it
}

// Index returns the start of an archive. The files must be sorted by path, and their contents must follow in that order.
func Index(files []File) []byte {
	var lines []byte
	for _, f := range files {
		lines = fmt.Appendf(lines, "%d %s\n", f.Size, f.Path)
	}
	return append(binary.BigEndian.AppendUint32([]byte(magic), uint32(len(lines))), lines...)
}

// ReadIndex validates the index of an archive of the given size, and leaves r at the first file's contents.
func ReadIndex(r io.Reader, size int64) (files []File, err error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	length := int64(binary.BigEndian.Uint32(header[len(magic):]))
	if string(header[:len(magic)]) != magic || length > min(maxIndex, size) {
		return nil, fmt.Errorf("%w: invalid header", errMalformed)
	}
	lines := make([]byte, length)
	if _, err := io.ReadFull(r, lines); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	offset, previous := int64(headerSize)+length, ""
	for line := range strings.Lines(string(lines)) {
		number, path, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil || n < 0 || n > size-offset || path <= previous || task.CheckPath(path) != nil || len(files) == task.MaxArchiveFiles {
			return nil, fmt.Errorf("%w: invalid entry %.80q", errMalformed, line)
		}
		files = append(files, File{Path: path, Size: n, Offset: offset})
		offset, previous = offset+n, path
	}
	if offset != size {
		return nil, fmt.Errorf("%w: its index covers %d of %d bytes", errMalformed, offset, size)
	}
	return files, nil
}
