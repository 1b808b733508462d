package publisher

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
	"github.com/sheafgrid/sheaf/validation"
)

// Plan is a submission before anything was sent: first the blobs are uploaded, then the versions are signed and
// published, then the specification is submitted.
type Plan struct {
	Project  string
	Spec     task.JobSpec // valid
	Keep     task.Millis  // protocol.Submit.Keep
	Versions []Version
	Blobs    []Blob   // none twice
	Header   uint32   // of the lines that each task of a list gets, those that all have
	Public   bool     // its owner wants everyone to be able to read it; see Protect
	Strict   bool     // the job file chose a bound; see protocol.Refereeing
	Warnings []string // what its author should know of the job file and the others, for people

	Requests      uint64 // the lines of a file of requests for a model
	WantsContents bool   // it is a trial, and the planner needs Trial.Contents

	Environment *software.Environment // nil unless one was built
	Models      []software.Package    // with the start of each one's commit as its version

	publish []string           // the private packages that may be uploaded
	quoted  map[parameter]bool // see JobFile
	earlier []Blob             // see EarlierPrograms
	fetched bool               // it repeats a fetched job, and has no Versions to publish
	modules []string           // the paths of the modules that its scripts import
}

// Version is a build of an app that must be published before the job is submitted (protocol.Publish).
type Version struct {
	App     string
	Program task.Digest
	Meter   uint16
}

const maxTaskInputs = software.MaxInputBytes

// Plan reads the files that the job names. Programs are stripped, and checked as volunteers check them; large files are
// read once and never kept. Its errors about the files are *JobFileError and name the path that was looked for.
func (f *JobFile) Plan(ctx context.Context) (*Plan, error) {
	if f.Step != nil {
		return nil, fmt.Errorf("%w: %s has rounds or depends on another job, but only a standalone job can be used here", ErrJobFile, f.Path)
	}
	return f.planner(software.Memo{}, PlanOptions{}).plan(ctx)
}

// planner turns a job file into a Plan. It works on a copy, whose limits and tools it adapts to the job's software.
type planner struct {
	JobFile
	memo     software.Memo
	try      TryTask // this and the next two are those of PlanOptions
	results  func() (Source, error)
	progress func(read, all int64)

	environment *software.Environment // set by chooseSoftware, if the job needs one
	models      software.Models       // also set by chooseSoftware
	stockEngine bool                  // models.Engine is Sheaf's, and not the user's own build
	needs       *modelNeeds           // set by checkRequests, if the model runs on tensors
	cells       []Blob                // the files in its input columns
}

func (f *JobFile) planner(memo software.Memo, o PlanOptions) *planner {
	pl := &planner{JobFile: *f, memo: memo, try: o.Try, results: o.Results, progress: o.Progress}
	pl.Reduce = clone(f.Reduce)
	pl.Proof = clone(f.Proof)
	pl.Compare = clone(f.Compare)
	pl.doubts = slices.Clip(f.doubts)
	if reflect.ValueOf(pl.Python).IsZero() {
		pl.Python = o.Python
	}
	if reflect.ValueOf(pl.Environments).IsZero() {
		pl.Environments = o.Environments
	}
	if pl.progress == nil {
		pl.progress = func(int64, int64) {}
	}
	return pl
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}

func (pl *planner) plan(ctx context.Context) (*Plan, error) {
	if err := pl.readCells(ctx); err != nil {
		return nil, err
	}
	if err := pl.chooseSoftware(ctx); err != nil {
		return nil, err
	}
	return pl.assemble(ctx)
}

// assemble reads the job's programs and inputs, once its software has been chosen.
func (pl *planner) assemble(ctx context.Context) (*Plan, error) {
	p := &Plan{Project: pl.Project, Spec: pl.spec(), Keep: pl.Keep, Public: pl.Public, Strict: pl.Check.Bound > 0, quoted: pl.quoted}
	p.publish = slices.Clip(pl.Requirements.Publish)
	p.Models = pl.models.Pinned
	for _, d := range pl.doubts {
		if pl.Path != commandLine && d.Line > 0 {
			d.Text = fmt.Sprintf("%s:%d: %s", pl.Path, d.Line, d.Text)
		}
		p.Warnings = append(p.Warnings, d.Text)
	}
	runtime, err := pl.loadRuntime(ctx)
	if err != nil {
		return nil, err
	}
	if err := pl.planPrograms(ctx, p, runtime); err != nil {
		return nil, err
	}
	if p.Spec.Setup.HasWorkspace() && pl.choosesWork() {
		p.Spec.Limits.Work = max(p.Spec.Limits.Work, pl.nativeWork())
	}
	if t := pl.Split.Table; t != nil {
		p.addPages(t.File, &t.read)
		p.add(pl.cells...)
	}
	// What can be told at once comes before files are read, which may take an hour.
	lines, err := pl.openLines()
	if err != nil {
		return nil, err
	}
	defer lines.close()
	native := task.PlatformOf(p.Spec.Meter).Native()
	unlimited := (native || task.UsesTensors(p.Spec.Meter)) && pl.Proof == nil // a proof program reads the inputs too
	all, err := pl.inputSize("inputs", pl.Inputs, pl.Split.Lines.Path, unlimited && !pl.needsArchive())
	if err == nil && pl.Reduce != nil {
		_, err = pl.inputSize("reduce.inputs", pl.Reduce.Inputs, "", false)
	}
	if err != nil {
		return nil, err
	}
	if err := pl.attachToRuntime(ctx, p, runtime); err != nil {
		return nil, err
	}
	count := pl.counting(all + lines.size())
	archive, err := pl.planTaskInputs(ctx, p, count)
	if err != nil {
		return nil, err
	}
	if err := pl.planSetup(ctx, p, archive, native && all > pl.inputRoom()); err != nil {
		return nil, err
	}
	if pl.Reduce != nil {
		if err := pl.planInputs(ctx, p, "reduce.inputs", pl.Reduce.Inputs, &p.Spec.Reduce.Inputs, func(int) {}); err != nil {
			return nil, err
		}
	}
	if pl.whole != nil {
		err = pl.planParts(ctx, p, lines)
	} else if lines != nil {
		pl.warnOfCells(ctx, p, lines)
		err = pl.planLines(ctx, p, lines, count)
	}
	if err != nil {
		return nil, err
	}
	if !pl.Checked {
		p.Spec.Check = cheapest(p)
	}
	if err := pl.lastRound(&p.Spec).Validate(); err != nil {
		return nil, pl.invalid(err)
	}
	if n := len(protocol.EncodeSpec(&p.Spec)); n > protocol.MaxSpec {
		return nil, fmt.Errorf("%w: %s: the specification is %d bytes, but the limit is %d; move long lists to a file and use split.lines",
			ErrJobFile, pl.Path, n, protocol.MaxSpec)
	}
	return pl.pack(ctx, p)
}

// add keeps a blob unless its bytes are there already.
func (p *Plan) add(blobs ...Blob) { p.Blobs = withBlobs(p.Blobs, blobs) }

// withBlobs appends the blobs that a list lacks. A file replaces an equal result, which would not be uploaded.
func withBlobs(list, blobs []Blob) []Blob {
	places := map[task.Digest]int{}
	for i, b := range list {
		places[b.Digest] = i
	}
	for _, b := range blobs {
		if i, known := places[b.Digest]; !known {
			places[b.Digest], list = len(list), append(list, b)
		} else if list[i].Result {
			list[i] = b
		}
	}
	return list
}

// planPrograms adds everything that the publisher signs, starting with the main program.
func (pl *planner) planPrograms(ctx context.Context, p *Plan, runtime shipped) (err error) {
	spec := &p.Spec
	add := func(key, name, app string, limits task.Limits) (task.Digest, uint16, error) {
		program, err := pl.program(key, name, limits, runtime)
		if err != nil {
			return task.Digest{}, 0, err
		}
		pl.addVersion(p, app, program.blob, program.Meter)
		return program.blob.Digest, program.Meter, nil
	}
	switch {
	case pl.environment != nil:
		err = pl.planEnvironment(ctx, p)
	case pl.Image != "":
		err = pl.planImage(ctx, p)
	default:
		err = pl.planProgram(ctx, p, runtime)
	}
	if err != nil {
		return err
	}
	spec.Program, spec.Meter = p.Versions[0].Program, p.Versions[0].Meter
	if x := pl.Proof; x != nil {
		spec.Prove.Program, spec.Prove.Meter, err = add("check.proof", x.Program, x.App, x.Limits)
	}
	switch x := pl.Compare; {
	case x == nil || err != nil:
	case x.Numeric:
		err = pl.planNumeric(p)
	default:
		spec.Compare.Program, spec.Compare.Meter, err = add("compare.program", x.Program, x.App, x.Limits)
	}
	switch x := pl.Reduce; {
	case x == nil || err != nil:
	case pl.reducesInImage():
		spec.Reduce.Program, spec.Reduce.Meter = spec.Program, spec.Meter
	default:
		spec.Reduce.Program, spec.Reduce.Meter, err = add("reduce.program", x.Program, x.App, x.Limits)
		if task.PlatformOf(spec.Reduce.Meter).Native() { // it would need an image, and a job can have only one
			return pl.Fail("reduce.program", "a static executable can reduce only the results of another one for the same architecture; "+
				"build it for WebAssembly with sheaf cc, or put it into the job's image and run it with reduce.command")
		}
	}
	return err
}

// addVersion adds a program to upload and publish, unless the plan has it already.
func (pl *planner) addVersion(p *Plan, app string, program Blob, meter uint16) {
	p.add(program)
	if !slices.ContainsFunc(p.Versions, func(v Version) bool { return v.Program == program.Digest }) {
		p.Versions = append(p.Versions, Version{App: app, Program: program.Digest, Meter: meter})
	}
}

// planNumeric adds the built-in program that compares numbers.
func (pl *planner) planNumeric(p *Plan) error {
	c, to := pl.Compare, p.Spec.Compare
	built, err := buildProgram(numeric.Program(), wasm.ProgramRules(uint32(c.Limits.Memory/task.WasmPage)))
	if err != nil {
		return pl.Fail("compare.limits.memory", "the numeric comparison program cannot run with this limit: %w", err)
	}
	blob := memoryBlob("numeric comparison program", "", built.Module)
	to.Program, to.Meter = blob.Digest, built.Meter
	pl.addVersion(p, c.App, blob, built.Meter)
	return nil
}

// program returns a program under the job's contract. For a script, that is the runtime.
func (pl *planner) program(key, name string, limits task.Limits, runtime shipped) (shipped, error) {
	if software.IsScript(name) {
		if need := uint64(runtime.Info.Memory.Min) * task.WasmPage; need > limits.Memory {
			return shipped{}, pl.Fail(key, "the script %w: Python needs %s of memory to start, but the limit is %s; raise limits.memory",
				ErrProgram, quantity.BytesText(int64(need)), quantity.BytesText(int64(limits.Memory)))
		}
		return shipped{runtime.Under(pl.Contract), runtime.blob}, nil
	}
	path := pl.local(name)
	p, err := software.Once(pl.memo, func() (shipped, error) {
		p, err := BuildProgram(path, limits.Memory)
		return ship("program "+name, path, p), err
	}, "program", path, limits.Memory)
	switch {
	case errors.Is(err, ErrProgram):
		return shipped{}, pl.Fail(key, "%q %w", clip(name), err)
	case err != nil:
		return shipped{}, pl.Unreadable(key, name, err)
	}
	p.blob.Public = pl.stockEngine && name == pl.models.Engine
	return shipped{p.Under(pl.Contract), p.blob}, nil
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
func (pl *planner) openLines() (*list, error) {
	if pl.Split.Kind != task.SplitLines || pl.whole != nil && pl.models.Engine == "" { // see planRecords
		return nil, nil
	}
	l := &pl.Split.Lines
	text, err := openList(l.File, pl.local(l.File), l.PerTask, l.Header, false)
	if err != nil {
		return nil, pl.Unreadable("split.lines.file", l.File, err)
	}
	return text, nil
}

// inputRoom is what the inputs of a task may have together, in bytes.
func (pl *planner) inputRoom() int64 {
	if pl.Split.Kind == task.SplitLines {
		return maxTaskInputs - indexing.MaxLineRange
	}
	return maxTaskInputs
}

// inputSize returns the total size of some inputs. It makes sure that they exist, that they fit into a task, and that their
// paths differ from each other and from taken on every system, as coordinators require. With onDisk, they need not
// fit into memory.
func (pl *planner) inputSize(key string, files []InputFile, taken string, onDisk bool) (all int64, err error) {
	names := map[string]bool{task.FoldName(taken): true}
	for i, in := range files {
		at, name := fmt.Sprintf("%s[%d]", key, i), task.FoldName(in.Path)
		if names[name] {
			return 0, pl.Fail(at, "the path %q differs from another input's only in case or Unicode normalization; give one of them a different path", clip(in.Path))
		}
		names[name] = true
		file, local, err := openLocal(pl.local(in.File))
		if err != nil {
			return 0, pl.Unreadable(at, in.File, err)
		}
		_ = file.Close() // it was not even read
		all += local.size
		if all > pl.inputRoom() && !onDisk {
			return 0, pl.Fail(at, "with %q, the inputs total %s, because volunteers hold them in memory; use smaller files, or split.lines",
				clip(in.File), quantity.Excess(all, pl.inputRoom()))
		}
	}
	return all, nil
}

// hashed is an input's blob, with the digests of its pieces.
type hashed struct {
	Blob
	pieces task.PieceList
}

func (pl *planner) planInputs(ctx context.Context, p *Plan, key string, files []InputFile, to *[]task.Input, count counter) error {
	for i, in := range files {
		file, err := software.Once(pl.memo, func() (hashed, error) {
			return fileBlob(ctx, "input "+in.File, pl.local(in.File), count)
		}, "input", pl.local(in.File))
		if err != nil {
			return pl.Unreadable(fmt.Sprintf("%s[%d]", key, i), in.File, err)
		}
		file.Public = slices.Contains(pl.models.Public, file.Digest.String())
		file.OnHub = pl.models.OnHub[file.Digest]
		*to = append(*to, p.input(in.Path, file))
	}
	return nil
}

// input adds a blob that tasks find at /in/path, with the list of its pieces if it is large.
func (p *Plan) input(path string, blob hashed) task.Input {
	p.add(blob.Blob)
	input := task.Input{Path: path, Blob: blob.Digest, Size: blob.Size}
	if blob.Size >= task.PiecesFrom {
		list := memoryBlob("piece list for "+path, "", blob.pieces)
		p.add(list)
		input.Pieces = list.Digest
	}
	return input
}

// memoryInput is input for bytes in memory.
func (p *Plan) memoryInput(path string, content []byte) task.Input {
	var pieces task.PieceLister
	_, _ = pieces.Write(content) // it only hashes
	return p.input(path, hashed{memoryBlob(path, "", content), pieces.List()})
}

func (pl *planner) planLines(ctx context.Context, p *Plan, text *list, count counter) error {
	l := pl.Split.Lines
	x, blobs, notes, err := text.blobs(ctx, count)
	if err != nil {
		return pl.Unreadable("split.lines.file", l.File, err)
	}
	p.Blobs = append(p.Blobs, blobs[1:]...) // pages differ from one another: each names its offsets
	p.add(blobs[0])
	p.Spec.Split, p.Header = x.Split(l.Path), l.Header
	p.Warnings = append(p.Warnings, notes...)
	return nil
}

// DefaultBound is the bound of a large job whose file does not say how results are checked.
const DefaultBound = task.BoundScale / 1000

// OnlyFiltered reports whether a job has the default bound for the sake of its spot checks, but is too small to show it.
func OnlyFiltered(bound uint32, strict bool, tasks uint64) bool {
	return bound == DefaultBound && !strict && !validation.FloorShows(tasks, bound)
}

// cheapest returns the check of a job whose file names none. Spot checks replace the replicas only if the default sample
// is large enough to show their bound, or to certify a model's answers. Native programs keep their replicas, since their
// results are compared within one class of machines. So do jobs with reuse, which take over only confirmed results.
func cheapest(p *Plan) task.Check {
	s := &p.Spec
	const certifying = protocol.CertifiedPercent * task.BoundScale / 100
	large := validation.FloorShows(s.Count(0), DefaultBound) || table.CheckedByRequest(s) && validation.FloorShows(p.Requests, certifying)
	if s.Reuse || task.PlatformOf(s.Meter).Native() || !large {
		return s.Check
	}
	return task.Check{Replicate: 1, MaxAttempts: s.Check.MaxAttempts, Bound: DefaultBound}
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
