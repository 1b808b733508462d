package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// FetchOptions say what to fetch, and how.
type FetchOptions struct {
	// OnlyReduced leaves the outputs of level 0 out. Its results are fetched all the same. It needs a job with a
	// reduction.
	OnlyReduced bool

	// WithoutInputs leaves out the programs and inputs, which only recomputing needs. So does any source that is not
	// a ReviewSource. Those of an earlier fetch stay.
	WithoutInputs bool

	// Statement, if not nil, is stored as what is known about the results. If the directory already says that they are
	// wrong, only a statement that is Checked changes that.
	Statement *protocol.Statement

	// Parallel is how many outputs are fetched at once; 0 or less means 8.
	Parallel int

	// Progress, if not nil, is told how far the fetch is, by one goroutine at a time. It should return soon: downloads
	// wait for it.
	Progress func(Progress)
}

const defaultParallel = 8

// Fetched is what Fetch or FetchChain has brought. sheaf job fetch prints its JSON form.
type Fetched struct {
	Manifest *Manifest    `json:"-"` // nil for a chain
	Folder   *ChainFolder `json:"-"` // nil for an ordinary job

	Counts        // for a chain, those of all its jobs
	Reused uint64 `json:"reused"`           // of Files: were there already, and are right
	Errata uint64 `json:"errata,omitempty"` // results that turned out to be wrong
}

// Fetch writes a job's released results and outputs into a folder, in the layout of the package comment, and checks
// each byte on the way: outputs against the digests that hosts voted on, results against the job's roots. The folder is
// made if it is missing. It must be empty, or hold an earlier fetch of the same job: then what is there and right is
// not fetched again, so an interrupted fetch is simply repeated.
//
// A job that still runs, or was cancelled, is fetched as far as it is released; Manifest.Complete and its Levels tell.
// A ProvisionalSource also gives the results that are not final; Manifest.Provisional counts them.
//
// A folder that holds anything else is ErrFolder; an answer of the coordinator that cannot be right is ErrAnswer. An
// error leaves the folder as it was, or with a manifest that says that the fetch is not finished; then the same call
// goes on from there. If the cluster has lost some outputs, Fetch gets all others, and its error has protocol.CodeDamaged.
func Fetch(ctx context.Context, source Source, job task.JobID, dir string, options FetchOptions) (*Fetched, error) {
	f, err := newFetcher(ctx, source, job, options)
	if err == nil {
		f.dir, err = openFolder(dir, f.inspect)
	}
	if err != nil {
		return nil, fmt.Errorf("fetch job %s: %w", job, err)
	}
	defer f.dir.close()
	if err := f.run(ctx); err != nil {
		return nil, fmt.Errorf("fetch job %s into %s: %w", job, dir, err)
	}
	f.counts.add(Counts{Files: f.meter.now.Files, Bytes: f.meter.now.Bytes})
	return &Fetched{Manifest: f.manifest, Counts: f.counts, Reused: f.meter.now.Reused, Errata: uint64(len(f.errata))}, nil
}

type fetcher struct {
	source   Source
	job      task.JobID
	view     protocol.JobView
	spec     *task.JobSpec
	specRaw  []byte
	dir      *folder
	manifest *Manifest
	parallel int
	meter    meter
	lost     losses
	errata   errata
	inputs   inputFetcher
	counts   Counts // without Files and Bytes, which the meter has
}

func newFetcher(ctx context.Context, source Source, job task.JobID, o FetchOptions) (*fetcher, error) {
	f := &fetcher{source: source, job: job, parallel: cmp.Or(max(o.Parallel, 0), defaultParallel), meter: meter{tell: o.Progress}}
	if err := checkStatement(o.Statement); err != nil {
		return nil, err
	}
	cluster, err := source.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	if f.view, err = source.Job(ctx, job); err != nil {
		return nil, err
	}
	if f.specRaw, err = source.Spec(ctx, job); err != nil {
		return nil, err
	}
	if f.spec, err = protocol.DecodeSpec(f.specRaw); err != nil {
		return nil, wrongAnswer("%v", err)
	}
	if err := checkView(&f.view, job, f.spec); err != nil {
		return nil, err
	}
	if o.OnlyReduced && f.spec.Reduce == nil {
		return nil, errors.New("only the reduced outputs were requested, but the job has no reduction")
	}
	f.manifest = &Manifest{
		Format: ManifestFormat, Cluster: cluster, Job: job, Name: f.spec.Name, Project: f.view.Project, Publisher: f.view.Publisher,
		State: cleanText(f.view.State), Outputs: OutputsAll, SpecDigest: task.Sum(f.specRaw), Spec: newSpecText(f.spec),
	}
	if f.manifest.Salt, err = saltOf(&f.view, f.specRaw); err != nil {
		return nil, err
	}
	f.inputs, f.manifest.Inputs = newInputFetcher(source, o, &f.meter)
	f.manifest.Statement = o.Statement
	f.manifest.Refuted = o.Statement.Is(protocol.SampleRefuted) || f.view.Refuted() && !o.Statement.Checked()
	if o.OnlyReduced {
		f.manifest.Outputs = OutputsReduced
	}
	return f, nil
}

// mayWrite refuses a folder that holds something else than this job.
func (f *fetcher) mayWrite(old *Manifest) error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: it %s; fetch into a new directory", ErrFolder, fmt.Sprintf(format, args...))
	}
	// A local job has no roots until it is done, even if an earlier run finished some of its levels.
	compareRoots := old.Finished && (!old.Cluster.IsZero() || Done.Is(f.view.State))
	switch {
	case old.Cluster != f.manifest.Cluster || old.Job != f.job:
		return bad("contains job %s (%q) from cluster %s", old.Job, clip(old.Name), old.Cluster)
	case old.SpecDigest != f.manifest.SpecDigest:
		return bad("contains this job, but the coordinator now reports a different specification")
	case compareRoots && !old.ResultRoot.IsZero() && old.ResultRoot != f.view.ResultRoot,
		compareRoots && !old.ReduceRoot.IsZero() && old.ReduceRoot != f.view.ReduceRoot:
		return bad("contains this job with result root %s, but the coordinator now reports %s; compare the two roots", old.ResultRoot, f.view.ResultRoot)
	case old.Errata != nil && f.view.Errata == 0:
		return bad("contains corrections that the coordinator no longer reports")
	case !old.onlyReduced() && f.manifest.onlyReduced():
		return bad("contains the outputs of all tasks, not just the reduced outputs")
	}
	return nil
}

func (f *fetcher) run(ctx context.Context) error {
	if err := f.claim(); err != nil {
		return err
	}
	m := f.manifest
	// Before the results: so there are results of every task that has evidence.
	var err error
	m.Evidence, err = f.evidence(ctx)
	if err := f.lost.skip(err, "the spot-check evidence"); err != nil {
		return fmt.Errorf("spot-check evidence: %w", err)
	}
	tallies := make([]*tally, f.spec.Levels())
	for level := range f.spec.Levels() {
		l, t, err := f.results(ctx, level)
		if err != nil {
			return fmt.Errorf("results of level %d: %w", level, err)
		}
		m.Levels, tallies[level] = append(m.Levels, *l), t
	}
	if f.lost.none() { // otherwise results may be missing, and the fetch will not finish
		if err := f.checkRoots(m); err != nil {
			return err
		}
		if m.Sites, err = f.sites(ctx, tallies); err != nil {
			return err
		}
	}
	if err := f.fetchErrata(ctx); err != nil {
		return cmp.Or(f.lost.err(), fmt.Errorf("corrected results: %w", err))
	}
	if err := f.allOutputs(ctx, tallies); err != nil {
		return err
	}
	if m.Provisional, err = f.provisional(ctx); err != nil {
		return cmp.Or(f.lost.err(), fmt.Errorf("provisional results: %w", err))
	}
	if err := f.lost.err(); err != nil {
		return err
	}
	if err := f.saveLock(ctx); err != nil {
		return fmt.Errorf("the environment's lock: %w", err)
	}
	if err := f.table(ctx, m); err != nil {
		return fmt.Errorf("results table: %w", err)
	}
	if err := f.saveCommitment(ctx); err != nil {
		return err
	}
	if err := f.inputs.run(ctx, f.dir, func(l *inputList) { l.addJobFolder(f.spec) }, m.Inputs); err != nil {
		return err
	}
	m.Finished = true
	return f.dir.writeManifest(manifestName, f.manifest.encode)
}

// allOutputs downloads the outputs of the final results, given the tallies of their originals.
func (f *fetcher) allOutputs(ctx context.Context, tallies []*tally) (err error) {
	for level := range f.spec.Levels() {
		if tallies[level], err = f.errata.recount(f.dir.root, level, tallies[level]); err != nil {
			return err
		}
		f.counts.addResults(level, tallies[level])
	}
	if last := len(tallies) - 1; last > 0 {
		f.counts.Reduced = tallies[last].files
	}
	all := f.manifest.outputs()
	for _, o := range all {
		f.meter.add(Progress{AllFiles: tallies[o.level].files})
	}
	for _, o := range all {
		if err := f.outputs(ctx, o, tallies[o.level]); err != nil {
			return err
		}
	}
	return nil
}

// claim marks the folder as this job's, and as not finished.
func (f *fetcher) claim() error {
	if err := f.dir.writeManifest(manifestName, f.manifest.encode); err != nil {
		return err
	}
	return f.dir.write(specName, true, f.specRaw)
}

// saveBlob returns a small blob, which it first downloads under the given name unless the directory has it.
func (f *fetcher) saveBlob(ctx context.Context, name string, want task.Digest, limit int64) ([]byte, error) {
	b, err := readRegular(f.dir.root, name, limit)
	if err == nil && task.Sum(b) == want {
		return b, nil
	}
	if b, err = f.source.Blob(ctx, want, limit); err != nil {
		return nil, err
	}
	if got := task.Sum(b); got != want {
		return nil, wrongAnswer("%s: expected digest %s, got %s", name, want, got)
	}
	return b, f.dir.write(name, false, b)
}

// checkRoots compares the roots that the results give with those that the coordinator states.
func (f *fetcher) checkRoots(m *Manifest) error {
	for i, l := range m.Levels {
		if f.view.State == stateDone && l.Released != l.Tasks {
			return wrongAnswer("the job is done, but level %d has %d results for %d tasks", i, l.Released, l.Tasks)
		}
	}
	last := m.Levels[len(m.Levels)-1]
	m.ResultRoot = m.Levels[0].Root
	if err := sameRoot("the result root", f.view.ResultRoot, m.ResultRoot); err != nil {
		return err
	}
	if last.Level > 0 {
		m.ReduceRoot = last.Root
	}
	if err := sameRoot("the reduce root", f.view.ReduceRoot, m.ReduceRoot); err != nil {
		return err
	}
	for i, l := range f.view.Levels {
		if err := sameRoot(fmt.Sprintf("the root of level %d", i), l.Root, m.Levels[i].Root); err != nil {
			return err
		}
	}
	return nil
}

// sameRoot compares a root that the coordinator states, if it does, with what the results give.
func sameRoot(what string, stated, got task.Digest) error {
	switch {
	case stated.IsZero() || stated == got:
		return nil
	case got.IsZero():
		return wrongAnswer("it reports %s as %s, but some results are missing", what, stated)
	}
	return wrongAnswer("it reports %s as %s, but the results hash to %s", what, stated, got)
}

// hashRange is the digest of a part of a file. A part that ends early is io.ErrUnexpectedEOF.
func hashRange(ctx context.Context, r io.ReaderAt, offset, size int64) (task.Digest, error) {
	sum := hashing.New()
	n, err := io.CopyBuffer(sum, pace.Interruptible(ctx, io.NewSectionReader(r, offset, size)), make([]byte, min(copyBuffer, max(1, size))))
	if err == nil && n != size {
		err = io.ErrUnexpectedEOF
	}
	return sum.Digest(), err
}

// Progress is how far a fetch has come. For a chain it counts jobs, and otherwise outputs.
type Progress struct {
	Jobs, AllJobs   uint64
	Files, AllFiles uint64
	Bytes           int64  // of Files, and of the outputs that are being downloaded
	Reused          uint64 // of Files: were there already
	InputBytes      int64  // of the programs and inputs that were downloaded, which come last
}

// meter counts for one caller at a time.
type meter struct {
	mu   sync.Mutex
	now  Progress
	tell func(Progress)
}

func (m *meter) add(more Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.Jobs += more.Jobs
	m.now.AllJobs += more.AllJobs
	m.now.Files += more.Files
	m.now.AllFiles += more.AllFiles
	m.now.Bytes += more.Bytes
	m.now.Reused += more.Reused
	m.now.InputBytes += more.InputBytes
	if m.tell != nil {
		m.tell(m.now)
	}
}
