package publisher

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Results that are decided and not final lie apart from the others, since no root covers them and they may be taken
// back. Their list is written before their outputs and replaced after these are removed: wherever a fetch is
// interrupted, the next one knows which files are its own.

// ProvisionalSource is a Source that reads as the job's publisher. From it, Fetch also brings the results of level 0
// that are not final.
type ProvisionalSource interface {
	Source

	// AcceptedResults is Results of level 0, with provisional ones.
	AcceptedResults(ctx context.Context, job task.JobID, from uint64, limit int) (protocol.ResultPage, error)

	// AcceptedOutput is Output for one of them.
	AcceptedOutput(ctx context.Context, job task.JobID, index uint64, file int) (io.ReadCloser, error)
}

// ManifestProvisional says what a folder holds of results that were not final.
type ManifestProvisional struct {
	Count  uint64      `json:"count"`
	Digest task.Digest `json:"digest"` // of provisional.ndjson
}

func provisionalFolder(index uint64) string { return fmt.Sprintf("%s/%010d", provisionalName, index) }

// resultWalk calls fn for some results, in task order.
type resultWalk func(fn func(*ResultLine) error) error

// provisional brings the results that are not final, and removes those of an earlier fetch that have become final or
// were taken back.
func (f *fetcher) provisional(ctx context.Context) (*ManifestProvisional, error) {
	source, ok := f.source.(ProvisionalSource)
	m, err := f.listProvisional(func(fn func(*ResultLine) error) error {
		if !ok || f.counts.Released == f.spec.Count(0) || f.manifest.onlyReduced() {
			return nil
		}
		return f.askProvisional(ctx, source, fn)
	})
	if m == nil || err != nil {
		return nil, err
	}
	gone, err := f.provisionalOutputs(ctx)
	if len(gone) == 0 || err != nil {
		return m, err
	}
	return f.listProvisional(func(fn func(*ResultLine) error) error {
		return f.eachProvisional(func(l *ResultLine) error {
			if gone.has(l.Index) {
				return nil
			}
			return fn(l)
		})
	})
}

func (f *fetcher) eachProvisional(fn func(*ResultLine) error) error {
	return readResults(f.dir.root, provisionalLinesName, f.spec.Count(0), fn)
}

// askProvisional reads the results of the tasks that have no final one in the folder.
func (f *fetcher) askProvisional(ctx context.Context, source ProvisionalSource, fn func(*ResultLine) error) error {
	var final taskSet
	if err := f.eachResult(0, func(l *ResultLine) error { final.add(l.Index); return nil }); err != nil {
		return err
	}
	ask := func(from uint64) (protocol.ResultPage, error) {
		for final.has(from) {
			from++
		}
		return source.AcceptedResults(ctx, f.job, from, protocol.MaxPage)
	}
	return readPages(ask, &tally{tasks: f.spec.Count(0)}, func(l *ResultLine) error {
		if final.has(l.Index) {
			return nil
		}
		f.meter.add(Progress{AllFiles: uint64(len(l.Files))})
		return fn(l)
	})
}

// listProvisional replaces the list, and removes the outputs that only the old one names. It leaves no empty list.
func (f *fetcher) listProvisional(results resultWalk) (*ManifestProvisional, error) {
	listed, sum := map[uint64]task.Digest{}, hashing.New()
	err := f.dir.replace(provisionalLinesName, true, func(w io.Writer) error {
		out := bufio.NewWriterSize(io.MultiWriter(w, sum), copyBuffer)
		err := results(func(l *ResultLine) error {
			listed[l.Index] = l.Output
			return encodeLine(out, l)
		})
		if err := cmp.Or(err, out.Flush()); err != nil {
			return err
		}
		return f.removeUnlisted(listed)
	})
	switch {
	case err != nil:
		return nil, err
	case len(listed) == 0:
		return nil, f.dir.root.Remove(provisionalLinesName)
	}
	return &ManifestProvisional{Count: uint64(len(listed)), Digest: sum.Digest()}, nil
}

// removeUnlisted removes the outputs of the results in the folder's list, but for some, and the folders that are empty
// then. A list that is missing or damaged is no reason to fail: Verify names what it leaves behind.
func (f *fetcher) removeUnlisted(keep map[uint64]task.Digest) (failed error) {
	_ = f.eachProvisional(func(l *ResultLine) error {
		if keep[l.Index] == l.Output {
			return nil
		}
		for _, file := range l.Files {
			name := provisionalFolder(l.Index) + "/" + file.Name
			if err := f.dir.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				failed = err
			}
			f.dir.removeEmpty(path.Dir(name))
		}
		return failed
	})
	return failed
}

// provisionalOutputs brings the outputs that the list names, and returns the tasks whose results were taken back since.
func (f *fetcher) provisionalOutputs(ctx context.Context) (gone taskSet, err error) {
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(f.parallel)
	err = f.eachProvisional(func(l *ResultLine) error {
		g.Go(func() error {
			err := f.files(ctx, provisionalFolder(l.Index), l.Files, wanted{job: f.job, index: l.Index, provisional: true})
			if !f.takenBack(err) {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			gone.add(l.Index)
			return nil
		})
		return ctx.Err()
	})
	if first := g.Wait(); first != nil {
		return nil, first
	}
	return gone, err
}

// takenBack reports whether a download failed as it does when the task has no result any more, or another one. An old
// job takes results back only if it has a bound.
func (f *fetcher) takenBack(err error) bool {
	return (f.spec.Check.Bound > 0 || f.view.Sample != nil) && (errors.Is(err, ErrAnswer) || protocol.HasCode(err, protocol.CodeNotFound))
}

// open opens an output: at the source, unless an earlier fetch brought it before it was final.
func (f *fetcher) open(ctx context.Context, w wanted) (io.ReadCloser, error) {
	if w.provisional {
		return f.source.(ProvisionalSource).AcceptedOutput(ctx, w.job, w.index, w.place)
	}
	if name := provisionalFolder(w.index) + "/" + w.file.Name; checkFile(ctx, f.dir.root, name, &w.file) == nil {
		f.meter.add(Progress{Reused: 1})
		return openRegular(f.dir.root, name)
	}
	return f.source.Output(ctx, w.job, w.level, w.index, w.place)
}

// provisional checks the results that were not final against the manifest, and their outputs against them.
func (v *verifier) provisional(ctx context.Context, m *Manifest) error {
	if m.Provisional == nil {
		return nil
	}
	v.expected[provisionalLinesName] = true
	final := v.report.Counts
	c := &outputCheck{verifier: v, outputs: outputs{folder: provisionalFolder}}
	t, whole := v.results(ctx, &ManifestLevel{Tasks: m.Levels[0].Tasks, Results: provisionalLinesName, Digest: m.Provisional.Digest}, c, nil)
	if whole && t.released != m.Provisional.Count {
		v.report.add(provisionalLinesName, "contains %d results, but the manifest says %d", t.released, m.Provisional.Count)
	}
	v.report.Counts = final
	v.report.Provisional = t.released
	return ctx.Err()
}
