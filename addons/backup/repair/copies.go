package repair

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// source is a copy of a blob on this machine.
type source struct {
	size int64
	open func(context.Context) (io.ReadCloser, error)
}

func fileSource(path string, size int64) source {
	return source{size, func(context.Context) (io.ReadCloser, error) { return os.Open(path) }}
}

func (s source) copyTo(ctx context.Context, w io.Writer) error {
	body, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	return from(pace.Interruptible(ctx, body))(w)
}

func from(r io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	}
}

func (r *Repair) has(d task.Digest) bool { return r.copies[d].open != nil }

func (r *Repair) isLost(d task.Digest) bool {
	return slices.ContainsFunc(r.lost, func(l protocol.Loss) bool { return l.Digest == d })
}

// save keeps a blob in the scratch directory.
func (r *Repair) save(d task.Digest, write func(io.Writer) error) error {
	f, err := os.CreateTemp(r.Scratch, "")
	if err != nil {
		return err
	}
	err = write(f)
	size, _ := f.Seek(0, io.SeekCurrent) // the coordinator checks it
	if err = cmp.Or(err, f.Close()); err == nil {
		r.copies[d] = fileSource(f.Name(), size)
	}
	return err
}

// add notes a source under the digest of its bytes, if it can be read.
func (r *Repair) add(ctx context.Context, s source) {
	if sum := hashing.New(); s.copyTo(ctx, sum) == nil {
		r.copies[sum.Digest()] = source{sum.Size, s.open}
	}
}

// search looks for copies in a file or a directory tree. It skips whatever it cannot read.
func (r *Repair) search(ctx context.Context, root string) error {
	r.Say("Searching %s.", root)
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			r.Say("Skipped: %v", err)
		case e.IsDir():
			r.searchResults(ctx, path)
		case e.Type().IsRegular() && backupfile.EachBlob(ctx, path, r.offer) != nil:
			r.add(ctx, fileSource(path, 0))
			r.addProgram(path)
		}
		return ctx.Err()
	})
}

// addProgram offers a WebAssembly file in the form that a cluster stores, without its custom sections.
func (r *Repair) addProgram(path string) {
	if filepath.Ext(path) != ".wasm" {
		return
	}
	if p, err := publisher.BuildProgram(path, task.MaxMemory); err == nil {
		_ = r.offer(task.Sum(p.Module), bytes.NewReader(p.Module)) // otherwise the program is reported as still lost
	}
}

func (r *Repair) offer(d task.Digest, body io.Reader) error {
	if !r.isLost(d) {
		return nil
	}
	return r.save(d, from(body))
}

// searchResults finds the blobs that are not files of their own in a fetched directory: lists of outputs, and standard
// outputs that were concatenated.
func (r *Repair) searchResults(ctx context.Context, dir string) {
	offer := func(l *publisher.ResultLine, outputs []publisher.Blob) {
		list := l.Files.Encode()
		r.add(ctx, source{open: func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(list)), nil }})
		for _, b := range outputs {
			r.add(ctx, source{open: b.Open})
		}
	}
	job, err := publisher.ReadJobFolder(dir)
	for level := uint8(0); err == nil && level < job.Spec.Levels(); level++ {
		err = job.EachOriginal(level, offer)
		if err == nil && job.Manifest.Errata != nil {
			err = job.EachResult(level, offer)
		}
	}
}
