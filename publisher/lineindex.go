package publisher

import (
	"context"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// MaxLineRange is the most bytes that the lines of one task may have together.
const MaxLineRange = indexing.MaxLineRange

// ErrLines is wrapped by the error about a file that cannot be split by lines.
var ErrLines = indexing.ErrLines

// LineIndex is a file cut into groups of PerTask lines, one a task. Pages, which are blobs, say where they are.
type LineIndex struct {
	Blob    task.Digest // of the whole file
	Size    int64       // bytes of the whole file
	PerTask uint32
	Lines   uint64 // of the whole file; a last one without a newline counts
	Tasks   uint64
	Pages   []task.Digest
}

// List is the blob that lists the pages. Its digest names the index.
func (x *LineIndex) List() []byte { return task.EncodeIndex(x.Pages) }

// Split is the index as a job's specification names it; path is where tasks find their lines under /in.
func (x *LineIndex) Split(path string) task.Split {
	return task.Split{Kind: task.SplitLines, Lines: task.Lines{
		Path: path, Blob: x.Blob, Size: x.Size, PerTask: x.PerTask, Tasks: x.Tasks, Index: task.Sum(x.List()),
	}}
}

// BuildLineIndex cuts what r delivers after every perTask lines. A line ends behind its newline, whatever stands before
// that (a carriage return is part of the line); the last one may lack it. Each page, of task.LinesPerPage groups, is
// given to page as soon as it is complete, in order; the bytes are only valid during the call, and an error of page
// ends the work.
//
// It reads r once, to its end, and keeps no more of it than a buffer. A file that is empty, too large, or has a group
// of more than MaxLineRange bytes is ErrLines.
func BuildLineIndex(ctx context.Context, r io.Reader, perTask uint32, page func([]byte) error) (*LineIndex, error) {
	if perTask == 0 {
		return nil, fmt.Errorf("%w: the number of lines per task must be at least 1", ErrLines)
	}
	x, err := indexing.NewIndexer(perTask, 0, page).Index(ctx, r)
	return (*LineIndex)(x), err
}

// CheckLineIndex reads a whole file and makes sure that the index which a job names is the one that its lines give:
// that the groups of PerTask lines follow one another, cover the file exactly and are cut behind newlines, and that all
// digests are right, of each group, each page, the list of pages and the file. pages gives it page n as it was
// uploaded; it is called in order, once for each page, and the bytes are not kept.
//
// What is wrong with the index wraps task.ErrBadIndex, what is wrong with the file ErrLines; other errors are those of
// file and pages.
func CheckLineIndex(ctx context.Context, lines *task.Lines, file io.Reader, pages func(n uint64) ([]byte, error)) error {
	return indexing.CheckLines(ctx, lines, file, pages)
}

// CheckPieces reads a whole file of so many bytes and makes sure that a list of its pieces is the one that it gives.
// What is wrong wraps task.ErrBadPieces; other errors are those of file.
func CheckPieces(ctx context.Context, list task.PieceList, file io.Reader, size int64) error {
	return indexing.CheckPieces(ctx, list, file, size)
}

// lineFile is a file that is split by its lines, as `split.lines` names it.
func (r *yamlReader) lineFile(n *yaml.Node) LinesFile {
	const example = "{file: data.txt, per_task: 100}"
	k := r.keys("split.lines", n, example, "file", "per_task", "path", "header")
	if n.Kind != yaml.MappingNode {
		return LinesFile{}
	}
	for _, must := range []string{"file", "per_task"} {
		if k[must] == nil {
			r.Fail(n, "split.lines: %s is missing; expected something like %s", must, example)
		}
	}
	l := LinesFile{
		File:    r.file("split.lines.file", k["file"], "data.txt"),
		Path:    r.Text("split.lines.path", k["path"], "data.txt"),
		PerTask: uint32(r.unsigned("split.lines.per_task", k["per_task"], 1, 1, 1<<32-1, "100")),
		Header:  uint32(r.unsigned("split.lines.header", k["header"], 0, 0, 1000, "1")),
	}
	if k["path"] == nil {
		l.Path = r.inPath("split.lines", n, l.File)
	}
	return l
}
