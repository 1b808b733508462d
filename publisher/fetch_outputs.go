package publisher

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (f *fetcher) outputs(ctx context.Context, o outputs, t *tally) error {
	var all stdoutFile
	if o.concat {
		var err error
		if all, err = f.openStdout(t.stdout); err != nil {
			return err
		}
		defer all.file.Close() // after an error, what is there is left for the next fetch
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(f.parallel)
	err := f.eachResult(o.level, func(l *ResultLine) error {
		for k, file := range l.Files {
			if err := ctx.Err(); err != nil {
				return err
			}
			w := wanted{job: f.job, level: o.level, index: l.Index, place: k, file: file}
			if e := f.errata[taskAt{o.level, l.Index}]; e != nil {
				w.job, w.level, w.index = e.By.Job, 0, e.By.Task
			}
			at := o.next(l.Index, &file)
			if o.inStdout(&file) {
				g.Go(func() error { return f.segment(ctx, all, at.offset, w) })
				continue
			}
			if err := f.dir.mkdirs(at.name); err != nil {
				return err
			}
			g.Go(func() error { return f.file(ctx, at.name, w) })
		}
		return nil
	})
	if e := g.Wait(); e != nil {
		return e // the first fault; err is at most the end that it put to the loop
	}
	if err != nil || !o.concat || !f.lost.none() {
		return err
	}
	err = cmp.Or(all.file.Sync(), all.file.Close())
	if err == nil {
		err = fsutil.RenameIn(f.dir.root, stdoutPartName, stdoutName)
	}
	return f.dir.explain(err)
}

type wanted struct {
	job   task.JobID
	level uint8
	index uint64
	place int
	file  task.OutputFile

	provisional bool
}

// files brings all outputs of the task that w names into dir.
func (f *fetcher) files(ctx context.Context, dir string, files task.OutputList, w wanted) error {
	for w.place, w.file = range files {
		name := dir + "/" + w.file.Name
		if err := f.dir.mkdirs(name); err != nil {
			return err
		}
		if err := f.file(ctx, name, w); err != nil {
			return err
		}
	}
	return nil
}

// file brings one output into a file of its own.
func (f *fetcher) file(ctx context.Context, name string, w wanted) error {
	if checkFile(ctx, f.dir.root, name, &w.file) == nil {
		f.meter.add(Progress{Files: 1, Reused: 1, Bytes: w.file.Size})
		return nil
	}
	return f.skipLost(w, f.dir.replace(name, false, func(to io.Writer) error { return f.download(ctx, to, w) }))
}

func (f *fetcher) skipLost(w wanted, err error) error {
	return f.lost.skip(err, "%s of task %d%s", w.file.Name, w.index, ofLevel(w.level))
}

// segment brings one standard output into the file of all.
func (f *fetcher) segment(ctx context.Context, all stdoutFile, offset int64, w wanted) error {
	if !all.fresh {
		got, err := hashRange(ctx, all.file, offset, w.file.Size)
		if err == nil && got == w.file.Digest {
			f.meter.add(Progress{Files: 1, Reused: 1, Bytes: w.file.Size})
			return nil
		}
	}
	if err := f.skipLost(w, f.download(ctx, io.NewOffsetWriter(all.file, offset), w)); err != nil {
		return fmt.Errorf("%s: %w", stdoutPartName, f.dir.explain(err))
	}
	return nil
}

var errOtherOutput = wrongAnswer("the downloaded data does not have the listed size and digest")

func (f *fetcher) download(ctx context.Context, to io.Writer, w wanted) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	body, err := f.open(ctx, w)
	if err != nil {
		return err
	}
	defer body.Close()
	count := counter(func(n int) { f.meter.add(Progress{Bytes: int64(n)}) })
	from := pace.Interruptible(ctx, CheckedOutput(body, w.file, errOtherOutput))
	n, err := io.CopyBuffer(io.MultiWriter(to, count), from, make([]byte, min(copyBuffer, w.file.Size+1)))
	if err != nil {
		f.meter.add(Progress{Bytes: -n})
		return fmt.Errorf("%s of task %d of level %d: %w", w.file.Name, w.index, w.level, err)
	}
	f.meter.add(Progress{Files: 1})
	return nil
}

// stdoutFile is the file of all standard outputs. It is filled in any order, under another name.
type stdoutFile struct {
	file  *os.File
	fresh bool // nothing of an earlier fetch is in it
}

// openStdout prepares the file. If an earlier fetch has left one, it will be repaired.
func (f *fetcher) openStdout(size int64) (s stdoutFile, err error) {
	root := f.dir.root
	if _, err := root.Lstat(stdoutName); err == nil {
		if err := fsutil.RenameIn(root, stdoutName, stdoutPartName); err != nil {
			return s, err
		}
	}
	info, err := root.Lstat(stdoutPartName)
	s.fresh = errors.Is(err, fs.ErrNotExist)
	if err == nil && !info.Mode().IsRegular() {
		s.fresh, err = true, root.Remove(stdoutPartName)
	}
	if err != nil && !s.fresh {
		return s, err
	}
	if s.file, err = root.OpenFile(stdoutPartName, os.O_RDWR|os.O_CREATE, 0o644); err != nil {
		return s, f.dir.explain(err)
	}
	if err = s.file.Truncate(size); err != nil {
		_ = s.file.Close()
	}
	return s, f.dir.explain(err)
}

func (f *fetcher) results(ctx context.Context, level uint8) (*ManifestLevel, *tally, error) {
	if l, t := f.earlierResults(level); t != nil {
		return l, t, nil
	}
	t := &tally{tasks: f.spec.Count(level)}
	sum := hashing.New()
	err := f.dir.replace(resultsName(level), true, func(w io.Writer) error {
		return f.pages(ctx, level, t, io.MultiWriter(w, sum))
	})
	return t.manifestLevel(level, sum), t, err
}

// earlierResults takes what an earlier fetch left, if it gives the root that the coordinator states.
func (f *fetcher) earlierResults(level uint8) (*ManifestLevel, *tally) {
	if int(level) >= len(f.view.Levels) || f.view.Levels[level].Root.IsZero() {
		return nil, nil
	}
	file, err := openRegular(f.dir.root, resultsName(level))
	if err != nil {
		return nil, nil
	}
	defer file.Close()
	sum := hashing.New()
	t, err := tallyResults(io.TeeReader(file, sum), f.spec.Count(level), nil)
	if err != nil || t.root() != f.view.Levels[level].Root {
		return nil, nil
	}
	return t.manifestLevel(level, sum), t
}

// manifestLevel returns the manifest's entry for the tallied level. sum has hashed the level's results file.
func (t *tally) manifestLevel(level uint8, sum *hashing.Hasher) *ManifestLevel {
	return &ManifestLevel{
		Level: level, Tasks: t.tasks, Released: t.released, Failed: t.failed, Root: t.root(),
		Results: resultsName(level), Digest: sum.Digest(), Bytes: sum.Size,
	}
}

// pages writes all released results of a level, one a line.
func (f *fetcher) pages(ctx context.Context, level uint8, t *tally, w io.Writer) error {
	if int(level) >= len(f.view.Levels) {
		return nil // not opened yet
	}
	ask := func(from uint64) (protocol.ResultPage, error) {
		page, err := f.source.Results(ctx, f.job, level, from, protocol.MaxPage)
		if protocol.HasCode(err, protocol.CodeDamaged) {
			return f.salvage(ctx, level, from, min(from+protocol.MaxPage, t.tasks))
		}
		return page, err
	}
	out := bufio.NewWriterSize(w, copyBuffer)
	err := readPages(ask, t, func(l *ResultLine) error { return encodeLine(out, l) })
	return cmp.Or(err, out.Flush())
}

// readPages asks for all pages of a level. It checks and counts each result before fn gets it.
func readPages(ask func(from uint64) (protocol.ResultPage, error), t *tally, fn func(*ResultLine) error) error {
	for from := uint64(0); from < t.tasks; {
		page, err := ask(from)
		if err != nil {
			return err
		}
		if len(page.Results) > protocol.MaxPage {
			return wrongAnswer("received a page of %d results, but requested at most %d", len(page.Results), protocol.MaxPage)
		}
		for i := range page.Results {
			l := newResultLine(page.Results[i])
			if l.Index < from {
				return wrongAnswer("task %d appears in the page starting at task %d", l.Index, from)
			}
			if err := t.add(&l); err != nil {
				return wrongAnswer("%v", err)
			}
			if err := fn(&l); err != nil {
				return err
			}
		}
		if page.Done {
			return nil
		}
		if page.Next <= from || page.Next < t.next {
			return wrongAnswer("the page starting at task %d ends at task %d, but the next page starts at task %d", from, t.next, page.Next)
		}
		from = page.Next
	}
	return nil
}

// eachResult reads the results of a level that are in the folder, with errata applied.
func (f *fetcher) eachResult(level uint8, fn func(*ResultLine) error) error {
	return readResults(f.dir.root, resultsName(level), f.spec.Count(level), func(l *ResultLine) error {
		return fn(f.errata.apply(level, l))
	})
}

// readResults reads a file of results of a level with so many tasks.
func readResults(root *os.Root, name string, tasks uint64, fn func(*ResultLine) error) error {
	file, err := openRegular(root, name)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := tallyResults(file, tasks, fn); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
