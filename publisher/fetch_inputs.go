package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// inputFetcher downloads what recomputing a job or a chain needs. The zero value leaves all of that out.
type inputFetcher struct {
	source ReviewSource
	meter  *meter
	dir    *folder
}

// newInputFetcher also returns the entry with which a manifest claims the inputs' names, or nil.
func newInputFetcher(source Source, o FetchOptions, m *meter) (inputFetcher, *ManifestInputs) {
	review, ok := source.(ReviewSource)
	if !ok || o.WithoutInputs {
		return inputFetcher{}, nil
	}
	return inputFetcher{source: review, meter: m}, &ManifestInputs{}
}

// run writes the job file and the listed files into dir, and counts them in m.
func (f *inputFetcher) run(ctx context.Context, dir *folder, list func(*inputList), m *ManifestInputs) error {
	if f.source == nil {
		return nil
	}
	f.dir = dir
	l := newInputList(dir.root)
	l.fetchPage = func(page task.OutputFile) { _ = f.fetch(ctx, page) } // any error recurs below
	list(l)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(defaultParallel)
	for _, file := range l.files {
		g.Go(func() error { return f.fetch(ctx, file) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	held, missing := l.held()
	m.Files, m.Missing = len(held), missing
	return cmp.Or(dir.root.RemoveAll(inputPartsName), dir.write(JobFileName, false, []byte(repeatFile)))
}

// fetch downloads a file, unless the directory has it already or the cluster has it no longer.
func (f *inputFetcher) fetch(ctx context.Context, file task.OutputFile) error {
	if f.check(ctx, file.Name, file.Digest) == nil {
		return nil
	}
	err := f.replace(ctx, file)
	if err == nil || protocol.HasCode(err, protocol.CodeNotFound) || protocol.HasCode(err, protocol.CodeDamaged) {
		return nil
	}
	return fmt.Errorf("%s: %w", file.Name, f.dir.explain(err))
}

// check is checkFile for a file of unknown size.
func (f *inputFetcher) check(ctx context.Context, name string, want task.Digest) error {
	info, err := f.dir.root.Lstat(name)
	if err != nil {
		return err
	}
	return checkFile(ctx, f.dir.root, name, &task.OutputFile{Size: info.Size(), Digest: want})
}

// replace gives a file its name once it is complete and checked.
func (f *inputFetcher) replace(ctx context.Context, file task.OutputFile) error {
	part := inputPartsName + "/" + task.Sum([]byte(file.Name)).String()
	if err := cmp.Or(ctx.Err(), f.dir.mkdirs(part)); err != nil {
		return err
	}
	if err := f.download(ctx, part, file); err != nil {
		return err
	}
	err := f.check(ctx, part, file.Digest)
	if errors.Is(err, errModified) {
		_ = f.dir.root.Remove(part) // so that the next fetch starts afresh
		return wrongAnswer("the download does not match its digest; run the same command again")
	}
	if err := cmp.Or(err, f.dir.mkdirs(file.Name)); err != nil {
		return err
	}
	return fsutil.RenameIn(f.dir.root, part, file.Name)
}

// download completes the file called part. It repeats the last byte, since a cluster refuses an empty range.
func (f *inputFetcher) download(ctx context.Context, part string, file task.OutputFile) error {
	var offset int64
	flags := os.O_WRONLY | os.O_CREATE | os.O_EXCL
	if info, err := f.dir.root.Lstat(part); err == nil && info.Mode().IsRegular() {
		offset, flags = max(0, min(info.Size(), file.Size)-1), os.O_WRONLY
	}
	body, err := f.source.Input(ctx, file.Digest, offset)
	if err != nil {
		return err
	}
	defer body.Close()
	to, err := f.dir.root.OpenFile(part, flags, 0o644)
	if err != nil {
		return err
	}
	count := counter(func(n int) { f.meter.add(Progress{InputBytes: int64(n)}) })
	_, err = io.Copy(io.MultiWriter(io.NewOffsetWriter(to, offset), count), io.LimitReader(body, file.Size-offset))
	return cmp.Or(err, to.Close())
}
