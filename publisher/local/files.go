package local

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Files makes tasks as a coordinator does, with what a client would fetch, from the publisher's own files. Several
// goroutines may use it.
type Files struct {
	// Elsewhere, if it is set, opens the files that are not among the plan's blobs.
	Elsewhere func(context.Context, task.Digest) (io.ReadCloser, error)

	plan     *publisher.Plan
	programs *sync.Map // see Share

	mu    sync.Mutex
	blobs map[task.Digest]io.ReaderAt // those that were needed so far
	open  []io.Closer
}

// inMemory is a blob that is handed out without a copy: a program has megabytes, and each task needs it.
type inMemory struct {
	*bytes.Reader
	all []byte
}

// NewFiles reads the files of a plan when they are needed.
func NewFiles(p *publisher.Plan) *Files {
	return &Files{plan: p, programs: &sync.Map{}, blobs: map[task.Digest]io.ReaderAt{}}
}

// Share makes f keep programs in a map that other Files use too, so that each program is read only once.
func (f *Files) Share(programs *sync.Map) { f.programs = programs }

// Close closes the input files. Pages of an index are held in memory, and can still be read.
func (f *Files) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range f.open {
		_ = file.Close() // it was only read
	}
}

// Add keeps what is no part of the plan: an output that another task reads.
func (f *Files) Add(d task.Digest, content io.ReaderAt) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.blobs[d] == nil {
		f.blobs[d] = content
	}
}

// Task makes task i of a level. For a reduction, page says what it reads.
func (f *Files) Task(ctx context.Context, level uint8, i uint64, page []byte) (t task.Task, err error) {
	if level == 0 {
		if page, err = f.Blobs(ctx).Page(&f.plan.Spec, i); err != nil {
			return t, err
		}
	}
	return f.plan.Spec.Task(task.JobID{}, level, i, page)
}

// Request lays a task out for the sandbox.
func (f *Files) Request(ctx context.Context, t *task.Task) (q sandbox.Request, err error) {
	module, ok := f.programs.Load(t.Program)
	if !ok {
		if module, err = f.Blobs(ctx)(t.Program); err != nil {
			return q, err
		}
		f.programs.Store(t.Program, module)
	}
	q = sandbox.ForTask(t, module.([]byte))
	q.Layers = func(l imagedir.Layer) (io.ReadCloser, error) { return f.openBlob(ctx, l.Blob) }
	for k, in := range t.Inputs {
		blob, err := f.blob(ctx, in.Blob)
		if err != nil {
			return q, err
		}
		switch file := &q.Inputs[k]; {
		case in.Digest == in.Blob && sandbox.StaysOnDisk(t.Setup, in.Path, in.Length) && pathOf(blob) != "":
			file.File = pathOf(blob)
		case in.Pieces.IsZero() || t.Setup.HasWorkspace():
			file.Content = io.NewSectionReader(blob, in.Offset, in.Length)
		default:
			file.Content, file.Piece = nil, func(_ context.Context, n int64, b []byte) error {
				_, err := blob.ReadAt(b, n*task.PieceSize)
				return err
			}
		}
	}
	return q, nil
}

// pathOf returns the absolute path of a blob that is a file, or "" if it is none or has been replaced since.
func pathOf(blob io.ReaderAt) string {
	if path, ok := blob.(ClosedFile); ok {
		return string(path)
	}
	file, ok := blob.(*os.File)
	if !ok {
		return ""
	}
	path, err := filepath.Abs(file.Name())
	opened, err2 := file.Stat()
	named, err3 := os.Stat(path)
	if cmp.Or(err, err2, err3) != nil || !os.SameFile(opened, named) {
		return ""
	}
	return path
}

func (f *Files) run(ctx context.Context, runner sandbox.Runner, t *task.Task) (sandbox.Outcome, error) {
	q, err := f.Request(ctx, t)
	if err != nil {
		return sandbox.Outcome{}, err
	}
	o, err := runner.Run(ctx, q, nil)
	if err != nil {
		return o, f.ExplainMemory(t.Program, err)
	}
	return o, nil
}

// Exam lays out a run of the program that checks or compares results. The outputs that it reads must have been added.
func (f *Files) Exam(ctx context.Context, e task.Exam) (sandbox.Request, error) {
	t, err := f.plan.Spec.Examine(0, task.Exams{Count: 1}).Task(task.JobID{}, 0, 0, task.EncodeExams([]task.Exam{e}))
	if err != nil {
		return sandbox.Request{}, err
	}
	return f.Request(ctx, &t)
}

// Blobs reads programs and pages of an index. Nobody may change the bytes.
func (f *Files) Blobs(ctx context.Context) table.Blobs {
	return func(d task.Digest) ([]byte, error) {
		blob, err := f.blob(ctx, d)
		if m, ok := blob.(inMemory); ok || err != nil {
			return m.all, err
		}
		b, err := io.ReadAll(io.NewSectionReader(blob, 0, wasm.MaxLargeBytes))
		if err == nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.blobs[d] = inMemory{bytes.NewReader(b), b} // a page may be read again after Close
		}
		return b, err
	}
}

func (f *Files) blob(ctx context.Context, d task.Digest) (io.ReaderAt, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if b := f.blobs[d]; b != nil {
		return b, nil
	}
	file, err := f.openBlob(ctx, d)
	if err != nil {
		return nil, err
	}
	at, ok := file.(io.ReaderAt) // a file, of any size
	if path := pathOf(at); path != "" && len(f.open) >= maxOpen {
		return ClosedFile(path), file.Close()
	}
	f.open = append(f.open, file)
	if !ok {
		b, err := io.ReadAll(file)
		if err != nil {
			return nil, err
		}
		at = inMemory{bytes.NewReader(b), b}
	}
	f.blobs[d] = at
	return at, nil
}

// maxOpen bounds the files that stay open, since input columns can name thousands.
const maxOpen = 128

// ClosedFile is the path of a file that is opened for each read, because a task can have more inputs than a process can
// keep open.
type ClosedFile string

// ReadAt implements io.ReaderAt.
func (path ClosedFile) ReadAt(b []byte, offset int64) (int, error) {
	file, err := os.Open(string(path))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.ReadAt(b, offset)
}

func (f *Files) openBlob(ctx context.Context, d task.Digest) (io.ReadCloser, error) {
	i := slices.IndexFunc(f.plan.Blobs, func(b publisher.Blob) bool { return b.Digest == d })
	if i < 0 && f.Elsewhere != nil {
		return f.Elsewhere(ctx, d)
	}
	if i < 0 {
		return nil, fmt.Errorf("the job needs the file with the digest %s, which is not on this machine", d)
	}
	return f.plan.Blobs[i].Open(ctx)
}
