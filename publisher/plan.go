package publisher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

// Plan is a submission before anything was sent: first the blobs are uploaded, then the versions are signed and
// published, then the specification is submitted.
type Plan struct {
	Project  string
	Spec     task.JobSpec // valid
	Keep     task.Millis  // protocol.Submit.Keep
	Versions []Version
	Blobs    []Blob   // none twice; what volunteers and everybody else may read
	Header   uint32   // of the lines that each task of a list gets, those that all have
	Strict   bool     // the job file chose a bound; see protocol.Refereeing
	Warnings []string // what its author should know of the job file and the others, for people

	Environment *Environment // nil unless one was built

	image         *imageChoice // nil unless the job has its own image
	publish       []string     // the private packages that may be uploaded
	unpacked      *Plan        // of a packed plan
	optionalSetup bool         // see NeedsSetup
	modules       []string     // the paths of the modules that its scripts import
}

// Version is a build of an app that must be published before the job is submitted (protocol.Publish).
type Version struct {
	App     string
	Program task.Digest
	Meter   uint16
	Asked   bool // somebody asked for the contract that Meter names

	image *imageChoice // see FitOldCluster
}

// maxTaskInputs bounds the inputs of a task together, in bytes: volunteers' sandboxes hold them in memory.
const maxTaskInputs = int64(2) << 30

// Plan reads the files that the job names. Programs are stripped, and checked as volunteers check them; large files are
// read once and never kept. Its errors about the files are *JobFileError and name the path that was looked for.
func (f *JobFile) Plan(ctx context.Context) (*Plan, error) {
	return f.PlanTelling(ctx, func(int64, int64) {})
}

// PlanTelling is Plan for somebody who waits: tell is called after each part of the inputs, and of the file that is
// split by lines, with the bytes that were read and those of all.
func (f *JobFile) PlanTelling(ctx context.Context, tell func(read, all int64)) (*Plan, error) {
	if f.Step != nil {
		return nil, fmt.Errorf("%w: %s has rounds or depends on another job, but only a standalone job can be used here", ErrJobFile, f.Path)
	}
	return f.plan(ctx, tell)
}

func (f *JobFile) plan(ctx context.Context, tell func(read, all int64)) (*Plan, error) {
	own, err := f.prepared(ctx)
	if err != nil {
		return nil, err
	}
	return own.planPrepared(ctx, tell)
}

func (f *JobFile) planPrepared(ctx context.Context, tell func(read, all int64)) (*Plan, error) {
	p := &Plan{Project: f.Project, Spec: f.spec(), Keep: f.Keep, Strict: f.Check.Bound > 0}
	for _, d := range f.doubts {
		if f.Path != commandLine && d.Line > 0 {
			d.Text = fmt.Sprintf("%s:%d: %s", f.Path, d.Line, d.Text)
		}
		p.Warnings = append(p.Warnings, d.Text)
	}
	scripts, err := f.scripts(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := f.planPrograms(ctx, p, scripts, tell); err != nil {
		return nil, err
	}
	p.add(f.Split.blobs()...)
	// What can be told at once comes before files are read, which may take an hour.
	lines, err := f.openLines()
	if err != nil {
		return nil, err
	}
	defer lines.close()
	all, err := f.inputSizes()
	if err != nil {
		return nil, err
	}
	if scripts != nil {
		if err := scripts.attach(ctx); err != nil {
			return nil, err
		}
	}
	read := int64(0)
	count := func(n int) { read += int64(n); tell(read, all+lines.size()) }
	archive, err := f.planTaskInputs(ctx, p, count)
	if err != nil {
		return nil, err
	}
	if err := f.planSetup(ctx, p, archive); err != nil {
		return nil, err
	}
	if f.Reduce != nil {
		if err := f.planInputs(ctx, p, "reduce.inputs", f.Reduce.Inputs, &p.Spec.Reduce.Inputs, func(int) {}); err != nil {
			return nil, err
		}
	}
	if lines != nil {
		if err := f.planLines(ctx, p, lines, count); err != nil {
			return nil, err
		}
	}
	if !f.Checked {
		p.Spec.Check = cheapest(&p.Spec)
	}
	if err := f.lastRound(&p.Spec).Validate(); err != nil {
		return nil, &JobFileError{Path: f.Path, Mistakes: []Mistake{f.mistake(err)}}
	}
	if n := len(protocol.EncodeSpec(&p.Spec)); n > protocol.MaxSpec {
		return nil, fmt.Errorf("%w: %s: the specification is %d bytes, but the limit is %d; move long lists to a file and use split.lines",
			ErrJobFile, f.Path, n, protocol.MaxSpec)
	}
	return f.pack(ctx, p)
}

// add keeps a blob unless its bytes are there already.
func (p *Plan) add(blobs ...Blob) {
	for _, b := range blobs {
		if !slices.ContainsFunc(p.Blobs, func(known Blob) bool { return known.Digest == b.Digest }) {
			p.Blobs = append(p.Blobs, b)
		}
	}
}

func (f *JobFile) planPrograms(ctx context.Context, p *Plan, scripts *scripts, tell func(read, all int64)) (err error) {
	var program Blob
	var meter uint16
	switch {
	case f.environment != nil:
		program, meter, err = f.planEnvironment(ctx, p)
	case f.Image != "":
		program, meter, err = f.planImage(ctx, p, tell)
	default:
		program, meter, err = f.program("program", f.Program, f.Limits, scripts)
	}
	if err != nil {
		return err
	}
	p.add(program)
	p.Spec.Program, p.Spec.Meter = program.Digest, meter
	p.Versions = []Version{{App: f.App, Program: program.Digest, Meter: meter, Asked: f.Contract != "", image: p.image}}
	second := func(key, name, app string, limits task.Limits) (task.Digest, uint16, error) {
		other, meter, err := f.program(key, name, limits, scripts)
		if err != nil {
			return task.Digest{}, 0, err
		}
		p.add(other)
		if !slices.ContainsFunc(p.Versions, func(v Version) bool { return v.Program == other.Digest }) {
			p.Versions = append(p.Versions, Version{App: app, Program: other.Digest, Meter: meter, Asked: f.Contract != ""})
		}
		return other.Digest, meter, nil
	}
	if x := f.Proof; x != nil {
		if p.Spec.Prove.Program, p.Spec.Prove.Meter, err = second("check.proof", x.Program, x.App, x.Limits); err != nil {
			return err
		}
	}
	if err := f.planCompare(p, second); err != nil {
		return err
	}
	if x := f.Reduce; f.reducesInImage() {
		p.Spec.Reduce.Program, p.Spec.Reduce.Meter = program.Digest, meter
	} else if x != nil {
		p.Spec.Reduce.Program, p.Spec.Reduce.Meter, err = second("reduce.program", x.Program, x.App, x.Limits)
	}
	return err
}

// program is a program as it is signed and shipped, and its meter.
func (f *JobFile) program(key, name string, limits task.Limits, scripts *scripts) (Blob, uint16, error) {
	if cpython.IsScript(name) {
		return scripts.program(key, limits)
	}
	path := f.local(name)
	p, err := once(f.memo, func() (shipped, error) {
		p, err := BuildProgram(path, limits.Memory)
		return ship("program "+name, path, p), err
	}, "program", path, limits.Memory)
	switch {
	case errors.Is(err, ErrProgram):
		return Blob{}, 0, f.fail(key, "%q %w", clip(name), err)
	case err != nil:
		return Blob{}, 0, f.fileError(key, name, err)
	}
	return p.blob, p.Under(f.Contract).Meter, nil
}

// shipped is a program with its blob.
type shipped struct {
	*Program
	blob Blob
}

func ship(what, path string, p *Program) shipped {
	if p == nil {
		return shipped{}
	}
	return shipped{p, memoryBlob(what, path, p.Module)}
}

// openLines looks at the file that is split by its lines, if there is one.
func (f *JobFile) openLines() (*list, error) {
	if f.Split.Kind != task.SplitLines {
		return nil, nil
	}
	l := &f.Split.Lines
	text, err := openList(l.File, f.local(l.File), l.PerTask, l.Header)
	if err != nil {
		return nil, f.fileError("split.lines.file", l.File, err)
	}
	return text, nil
}

// inputRoom is what the inputs of a task may have together, in bytes.
func (f *JobFile) inputRoom() int64 {
	if f.Split.Kind == task.SplitLines {
		return maxTaskInputs - MaxLineRange
	}
	return maxTaskInputs
}

// inputSizes makes sure that the inputs are there, each under a name of its own on every system, and not too large, and
// adds them up. (Coordinators refuse names that are the same but for case.)
func (f *JobFile) inputSizes() (all int64, err error) {
	names := map[string]bool{task.FoldName(f.Split.Lines.Path): true}
	for i, in := range f.Inputs {
		name := task.FoldName(in.Path)
		if names[name] {
			return 0, f.fail(fmt.Sprintf("inputs[%d]", i), "the path %q differs from another input's only in case or Unicode normalization; give one of them a different path", clip(in.Path))
		}
		names[name] = true
		file, local, err := openInput(f.local(in.File), f.inputRoom()-all)
		if err != nil {
			return 0, f.fileError(fmt.Sprintf("inputs[%d]", i), in.File, err)
		}
		_ = file.Close() // it was not even read
		all += local.size
	}
	return all, nil
}

// hashed is an input's blob, with the digests of its pieces.
type hashed struct {
	Blob
	pieces task.PieceList
}

func (f *JobFile) planInputs(ctx context.Context, p *Plan, key string, files []InputFile, to *[]task.Input, count counter) error {
	left := f.inputRoom()
	for i, in := range files {
		file, err := once(f.memo, func() (h hashed, err error) {
			h.Blob, h.pieces, err = fileBlob(ctx, "input "+in.File, f.local(in.File), left, count)
			return h, err
		}, "input", f.local(in.File))
		if err == nil && file.Size > left { // an earlier step had more room for it
			_, _, err = openInput(file.File, left)
		}
		if err != nil {
			return f.fileError(fmt.Sprintf("%s[%d]", key, i), in.File, err)
		}
		left -= file.Size
		*to = append(*to, p.input(in.Path, file.Blob, file.pieces))
	}
	return nil
}

// input adds a blob that tasks find at /in/path, with the list of its pieces if it is large.
func (p *Plan) input(path string, blob Blob, pieces task.PieceList) task.Input {
	p.add(blob)
	input := task.Input{Path: path, Blob: blob.Digest, Size: blob.Size}
	if blob.Size >= task.PiecesFrom {
		list := memoryBlob("piece list for "+path, "", pieces)
		p.add(list)
		input.Pieces = list.Digest
	}
	return input
}

// memoryInput is input for bytes in memory.
func (p *Plan) memoryInput(path string, content []byte) task.Input {
	var pieces task.PieceLister
	_, _ = pieces.Write(content) // it only hashes
	return p.input(path, memoryBlob(path, "", content), pieces.List())
}

func (f *JobFile) planLines(ctx context.Context, p *Plan, text *list, count counter) error {
	l := f.Split.Lines
	x, blobs, notes, err := text.blobs(ctx, count)
	if err != nil {
		return f.fileError("split.lines.file", l.File, err)
	}
	p.Blobs = append(p.Blobs, blobs[1:]...) // pages differ from one another: each names its offsets
	p.add(blobs[0])
	p.Spec.Split, p.Header = x.Split(l.Path), l.Header
	p.Warnings = append(p.Warnings, notes...)
	return nil
}

func (f *JobFile) local(name string) string {
	name = filepath.FromSlash(name)
	if !filepath.IsAbs(name) {
		name = filepath.Join(f.Dir, name)
	}
	return fsutil.Find(name)
}

// fileError says of a file that cannot be read where it was looked for.
func (f *JobFile) fileError(key, name string, err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	path := f.local(name)
	if errors.Is(err, fs.ErrNotExist) {
		if filepath.IsAbs(filepath.FromSlash(name)) || f.Path == commandLine {
			return f.fail(key, "cannot find %s (%w)", path, fs.ErrNotExist)
		}
		return f.fail(key, "cannot find %s; the path %q is relative to the job file's directory (%w)", path, clip(name), fs.ErrNotExist)
	}
	return f.fail(key, "%q (%s) cannot be used: %w", clip(name), path, err)
}

// defaultBound is the bound of a job whose file does not say how results are checked, where it lets more than
// worthABound results be wrong. Below that it saves little, and results are final later.
const (
	defaultBound = task.BoundScale / 1000
	worthABound  = 10
)

// cheapest is the check of a job whose file names none: a bound where that costs clearly less than the usual number of
// hosts. Native programs keep the number, as their results are compared within one class of machines; so do jobs with
// reuse, as only confirmed results are taken over.
func cheapest(s *task.JobSpec) task.Check {
	if s.Reuse || task.PlatformOf(s.Meter).Native() || s.Count(0) <= worthABound*task.BoundScale/defaultBound {
		return s.Check
	}
	return task.Check{Replicate: 1, MaxAttempts: s.Check.MaxAttempts, Bound: defaultBound}
}

// HasDefaultBound reports whether a job has the bound that it would get if its file named no check.
func HasDefaultBound(s *task.JobSpec) bool {
	unchecked := *s
	unchecked.Check.Bound = 0
	return s.Check.Bound != 0 && cheapest(&unchecked).Bound == s.Check.Bound
}

// Executions is the forecast of how often honest volunteers compute each task of a level, all checks included. With a
// bound it depends on the share of newcomers, whose results are checked more often; the forecast assumes a hundred hosts.
func Executions(check task.Check, tasks uint64) float64 {
	if check.Bound == 0 {
		return float64(check.Replicate)
	}
	const hosts = 100
	rate := func(streak uint8) float64 {
		return float64(validation.Round(0).CheckRate(streak)) / float64(validation.Always)
	}
	executions, each := 1+rate(validation.Experienced), max(1, float64(tasks)/hosts)
	for streak := range uint8(min(validation.Experienced, each)) {
		executions += (rate(streak) - rate(validation.Experienced)) / each
	}
	return executions
}

// Lots draws the lots of jobs with a bound again: by them it was decided which results others had to confirm.
type Lots struct {
	Drawn   uint64 // lots that were drawn again
	Waiting uint64 // that cannot be, as yet
	Checked uint64 // accepted results that others confirmed, or that were settled

	keys map[uint32]*validation.Lots // of the epochs whose keys are public
}

// Add adds the key of an epoch.
func (l *Lots) Add(epoch uint32, key task.Digest) {
	if l.keys == nil {
		l.keys = map[uint32]*validation.Lots{}
	}
	l.keys[epoch] = validation.NewLots(key[:])
}

// Check draws the lot of one task's result. It is an error if the result should have been confirmed by others, and was
// not. A rate is only ever raised while a result is not final, so the last one, which the sheaf has, says all.
func (l *Lots) Check(s *sheaves.Sheaf, i uint64) error {
	t := s.Task(i)
	if t.Fail != 0 {
		return nil // it has no result
	}
	results, agreed, referee := 0, 0, false
	for _, a := range t.Attempts {
		if a.End.HasResult() {
			results++
		}
		if a.End.Right() {
			agreed++
			referee = referee || a.Vote.Epoch == 0
		}
	}
	x := &t.Audit
	if x.Settled && results > 1 || agreed > 1 {
		l.Checked++
	}
	if x.Settled {
		if results < 2 && !referee {
			return errors.New("the result is marked as settled, but no second host returned a result")
		}
		return nil
	}
	if x.First < 1 || x.First > len(t.Attempts) || !t.Attempts[x.First-1].End.Right() || t.Attempts[x.First-1].Vote.Epoch == 0 {
		return errors.New("no spot-check draw was made for its result")
	}
	rate := validation.Rate(x.Rate)
	if least := validation.LeastRate(x.Stratum); rate < least {
		return fmt.Errorf("the spot-check probability was %s, below the minimum of %s", percent(rate), percent(least))
	}
	first := &t.Attempts[x.First-1]
	key := l.keys[first.Vote.Epoch]
	if key == nil {
		l.Waiting++
		return nil
	}
	l.Drawn++
	lot := key.Draw(&validation.Entry{
		Job: s.Job, Level: s.Level, Index: i, Attempt: first.ID, Host: s.Hosts[first.Host],
		Exit: first.Result.Exit, Output: first.Result.Output, Nonce: first.Vote.Nonce,
	})
	if need := max(2, int(x.Need)); lot.Check < rate && agreed < need {
		return fmt.Errorf("its result was drawn for a spot check (%s, below %s): %d hosts had to agree on it, but only %d did", percent(lot.Check), percent(rate), need, agreed)
	}
	return nil
}

func percent(r validation.Rate) string {
	return fmt.Sprintf("%.2f %%", 100*float64(r)/float64(validation.Always))
}
