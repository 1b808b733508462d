package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// VerifyOptions are what is known of a job from elsewhere, such as a paper. A zero root is not compared.
type VerifyOptions struct {
	ResultRoot task.Digest
	ReduceRoot task.Digest
	LogKey     string // of the cluster's public log; "": the folder's is believed

	Fingerprint task.Digest // unlike the roots, it also covers the specification and the corrections

	// Progress, if not nil, is called with the size of each file that has been checked.
	Progress func(bytes int64)

	// OpenProof reads a proof of an entry of the public log, and checks it by the log's key. Without it, no lots are
	// drawn, and no commitment is checked.
	OpenProof func(proof []byte, logKey string) (entry []byte, err error)
}

// Verify recomputes everything that a fetched folder says, with nothing but the folder: the digest of every output, of
// every list of outputs, every leaf and the roots, and compares them with the manifest and with options. Of a job with
// a bound on wrong results it also draws every lot again by which results were checked, as far as its key is public. It
// reads all of it and changes nothing.
//
// What is wrong is in the report, and then the error is ErrNotVerified. A folder that holds no manifest, or cannot be
// opened, is ErrManifest. Other errors are those of ctx.
func Verify(ctx context.Context, dir string, options VerifyOptions) (*Report, error) {
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	defer root.Close()
	m, damaged, err := readManifest(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: there is no %s in %s; specify a directory downloaded with: sheaf job fetch ID --out DIR --server URL", ErrManifest, manifestName, dir)
	}
	v := &verifier{root: root, report: &Report{}, progress: options.Progress}
	switch {
	case err != nil:
		v.report.add(manifestName, "%v", err)
	case damaged != nil:
		v.report.add(manifestName, "the file was modified: %v", damaged)
	case !m.Finished:
		v.report.add(manifestName, "the fetch into this directory failed or was interrupted; run the fetch again to resume")
	}
	if err == nil {
		v.report.Manifest, v.report.Statement = m, m.Known()
	}
	if err == nil && m.Finished {
		if err := v.run(ctx, m, options); err != nil {
			return v.report, err
		}
	}
	return v.report, v.report.err()
}

type verifier struct {
	root     *os.Root
	report   *Report
	expected map[string]bool // the names that belong at the top of the directory
	progress func(bytes int64)
}

func (v *verifier) run(ctx context.Context, m *Manifest, options VerifyOptions) error {
	spec := v.specification(m)
	evidence := v.evidenceOf(m, spec, &options)
	v.expected = map[string]bool{
		manifestName: true, specName: true, sheavesName: m.Evidence != nil, keysName: m.Evidence != nil, UncheckedName: m.Cluster.IsZero(),
		errataLinesName: m.Errata != nil, errataName: m.Errata != nil && m.predatesFormat3(), originalsName: m.Errata != nil && !m.predatesFormat3(),
	}
	corrections := v.errata(m, spec)
	v.report.Errata = uint64(len(corrections))
	var tallies []*tally
	for i := range m.Levels {
		l := &m.Levels[i]
		v.expected[l.Results] = true
		var c *outputCheck
		if m.holds(l.Level) {
			c = &outputCheck{verifier: v, outputs: levelOutputs(m.Spec.Collect, l.Level), corrections: corrections}
			defer c.close()
		}
		if l.Level > 0 {
			evidence = nil
		}
		t, whole := v.results(ctx, l, c, evidence)
		if err := ctx.Err(); err != nil {
			return err
		}
		if whole {
			v.compare(l, t)
			tallies = append(tallies, t)
			t, _ = corrections.recount(v.root, l.Level, t) // the file has just been read without an error
		}
		v.report.TakenOver += t.reused
		v.report.addResults(l.Level, t)
	}
	if len(tallies) == len(m.Levels) {
		v.sites(m, tallies)
	}
	if err := v.provisional(ctx, m); err != nil {
		return err
	}
	v.checkLock(ctx, spec)
	if err := v.retries(ctx, m, spec); err != nil {
		return err
	}
	v.known(manifestName, "result", options.ResultRoot, m.ResultRoot)
	v.known(manifestName, "reduce", options.ReduceRoot, m.ReduceRoot)
	v.fingerprint(manifestName, options.Fingerprint, m.Fingerprint())
	if spec == nil { // nobody can tell which other files belong here
		return nil
	}
	v.report.Native = runsNativeCode(spec)
	v.commitment(m, spec, options)
	if err := v.inputs(ctx, m.Inputs, func(l *inputList) { l.addJobFolder(spec) }); err != nil {
		return err
	}
	err := v.table(ctx, m, spec)
	v.extras()
	return err
}

func runsNativeCode(spec *task.JobSpec) bool {
	_, examiner := spec.Examiner()
	meters := []uint16{spec.Meter, spec.MeterOf(spec.Levels() - 1), examiner}
	return slices.ContainsFunc(meters, func(meter uint16) bool { return task.PlatformOf(meter).Native() })
}

// known compares a root with what is known from elsewhere. That the root follows from the results was checked before.
func (v *verifier) known(file, which string, want, got task.Digest) {
	switch {
	case want.IsZero() || want == got:
	case got.IsZero():
		v.report.add(file, "some results are missing, so the %s root cannot be computed; expected %s", which, want)
	default:
		v.report.add(file, "the %s root is %s, expected %s", which, got, want)
	}
}

// specification compares spec.bin with its digest and with the manifest's words; nil: it is of no use.
func (v *verifier) specification(m *Manifest) *task.JobSpec {
	b, ok := v.readChecked(specName, protocol.MaxSpec, m.SpecDigest)
	if !ok {
		return nil
	}
	spec, err := protocol.DecodeSpec(b)
	if err != nil {
		v.report.add(specName, "%v", err)
		return nil
	}
	v.identity(specName, b, m.Job, m.Salt, m.Format)
	text, err := encodeJSON(newSpecText(spec))
	shown, err2 := encodeJSON(&m.Spec)
	if err != nil || err2 != nil || !bytes.Equal(text, shown) || m.Name != spec.Name {
		v.report.add(manifestName, "does not describe the same job as %s", specName)
	}
	if int(spec.Levels()) != len(m.Levels) {
		v.report.add(manifestName, "lists %d levels, but the job has %d", len(m.Levels), spec.Levels())
		return nil
	}
	for _, l := range m.Levels {
		if n := spec.Count(l.Level); n != l.Tasks {
			v.report.add(manifestName, "level %d lists %d tasks, but the job has %d", l.Level, l.Tasks, n)
			return nil
		}
	}
	return spec
}

// results checks one file of results, with c the outputs that it lists, and with e the evidence for them. It
// reports whether the file could be read to its end.
func (v *verifier) results(ctx context.Context, l *ManifestLevel, c *outputCheck, e *evidenceCheck) (t *tally, whole bool) {
	t = &tally{tasks: l.Tasks}
	f, err := openRegular(v.root, l.Results)
	if err != nil {
		v.unreadable(l.Results, err)
		if c != nil {
			c.expectAll()
		}
		return t, false
	}
	defer f.Close()
	sum := hashing.New()
	in := io.TeeReader(pace.Interruptible(ctx, f), sum)
	t, err = tallyResults(in, l.Tasks, func(r *ResultLine) error {
		if e != nil {
			e.result(r)
		}
		if c != nil {
			return c.resultWithErratum(ctx, r)
		}
		return ctx.Err()
	})
	if err == nil && c != nil {
		err = c.finish(ctx)
	}
	if err == nil && e != nil {
		e.finish()
	}
	if ctx.Err() != nil {
		return t, false
	}
	if err != nil {
		v.report.add(l.Results, "%v", err)
		if c != nil {
			c.expectAll()
		}
		_, _ = io.Copy(io.Discard, in)
	}
	if got := sum.Digest(); got != l.Digest {
		v.report.add(l.Results, "the file was modified: its digest is %s, but the manifest says %s", got, l.Digest)
	}
	return t, err == nil
}

// compare checks what the manifest says of a level against its results.
func (v *verifier) compare(l *ManifestLevel, t *tally) {
	if t.released != l.Released || t.failed != l.Failed {
		v.report.add(l.Results, "contains %d results, of which %d failed, but the manifest says %d results and %d failed", t.released, t.failed, l.Released, l.Failed)
	}
	if got := t.root(); got != l.Root {
		v.report.add(l.Results, "the results hash to the root %s, but the manifest says %s", showRoot(got), showRoot(l.Root))
	}
}

func showRoot(d task.Digest) string {
	if d.IsZero() {
		return "none"
	}
	return d.String()
}

// extras names what lies in the folder and does not belong there.
func (v *verifier) extras() {
	entries, err := readFolder(v.root, ".")
	if err != nil {
		v.unreadable(".", err)
		return
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case fsutil.IsLitter(name):
		case !v.expected[name]:
			v.extra(name, e)
		case !e.IsDir() && slices.Contains([]string{tasksName, reducedName, sheavesName, keysName, errataName, originalsName, provisionalName, indexName, inputsName, blobsName, UncheckedName}, name):
			v.report.add(name, "expected a directory, found %s", kindOf(e.Type()))
		}
	}
}

func (v *verifier) extra(name string, e fs.DirEntry) {
	what := "the file"
	if e.IsDir() {
		what = "the directory"
	}
	v.report.add(name, "%s is not part of the fetched results; move it elsewhere", what)
}

// unreadable says of a file that should be there why it cannot be checked.
func (v *verifier) unreadable(name string, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		v.report.add(name, "it is missing")
		return
	}
	v.report.add(name, "it cannot be read: %v", err)
}

// readChecked reads a file whose digest a manifest states. If it is unreadable or altered, it adds that to the report.
func (v *verifier) readChecked(name string, limit int64, want task.Digest) (_ []byte, ok bool) {
	b, err := readRegular(v.root, name, limit)
	if err != nil {
		v.unreadable(name, err)
		return nil, false
	}
	if got := task.Sum(b); got != want {
		v.report.add(name, "the file was modified: its digest is %s, but the manifest says %s", got, want)
		return nil, false
	}
	return b, true
}
