package publisher

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// planSetup gives the job its variables and directories. The inputs must have been planned.
func (pl *planner) planSetup(ctx context.Context, p *Plan, archive string, largeInputs bool) error {
	inputs := pl.splitPaths()
	for _, in := range pl.Inputs {
		inputs = append(inputs, in.Path)
	}
	for _, in := range p.Spec.Inputs {
		inputs = append(inputs, in.Path)
	}
	named := pl.setup(pl.Env, pl.Mkdir, archive, largeInputs)
	for _, dir := range named.OrZero().Dirs {
		if slices.Contains(inputs, dir) {
			return pl.Fail("mkdir", "%q is the path of an input file; rename one of them", dir)
		}
	}
	if pl.readsResults() { // a local copy must not pass for the results of an earlier job
		inputs = append(inputs, task.ResultsDir)
	}
	script := scriptsOf(pl.job())
	dirs, warnings, err := pl.outputDirs(ctx, script, inputs)
	if err != nil {
		return err
	}
	p.Spec.Setup = pl.setup(script.TaskEnv(ctx, inputs), dirs, archive, largeInputs)
	p.Warnings = slices.Concat(p.Warnings, SecretWarnings(pl.Env), warnings, script.SetupWarnings(ctx, &p.Spec))
	if w := pl.Workspace; w.Checkpoint && (w.Counts(task.OutputStdout) || w.Counts(task.OutputStderr)) {
		p.Warnings = append(p.Warnings, "What a task prints counts as its result, but an interrupted task loses what it had printed. "+
			"Unless the program prints only at its end, write to files instead, and list just those under results.")
	}
	return nil
}

// readsResults reports whether task.ResultsDir is reserved for the results of earlier jobs.
func (pl *planner) readsResults() bool {
	return pl.Step != nil && (pl.Step.Rounds > 0 || len(pl.Step.After) > 0)
}

// OutputDirs returns the directories that tasks start with: those of f.Mkdir, and for a script, the local directories
// that it writes to. inputs are the paths of the tasks' input files.
func (f *JobFile) OutputDirs(ctx context.Context, inputs []string) (dirs, warnings []string) {
	dirs, warnings, _ = f.outputDirs(ctx, scriptsOf(f.job()), inputs) // a warning names the same files
	return dirs, warnings
}

func (f *JobFile) outputDirs(ctx context.Context, script software.Scripts, inputs []string) (dirs, warnings []string, err error) {
	dirs, warnings, err = script.OutputDirs(ctx, inputs, isFetched)
	return dirs, append(backslashWarnings(append(f.values(), script.Literals(ctx)...), inputs), warnings...), err
}

// TaskEnv returns the variables of the job's tasks, given the paths of their inputs. For a script in an environment that
// reaches inputs through "..", it adds the variable that makes them appear there.
func (f *JobFile) TaskEnv(ctx context.Context, inputs []string) []string {
	return scriptsOf(f.job()).TaskEnv(ctx, inputs)
}

// WithLayout returns a copy of an old job, in which the script of f can reach the inputs through "..".
func (f *JobFile) WithLayout(ctx context.Context, old task.JobSpec) *task.JobSpec {
	var inputs []string
	for _, in := range old.Inputs {
		inputs = append(inputs, in.Path)
	}
	own, setup := *f, old.Setup.OrZero()
	own.Env, own.Requirements.Native = setup.Env, true
	old.Setup = task.NewSetup(own.TaskEnv(ctx, inputs), setup.Dirs, setup.Archive).WithWorkspace(setup.Workspace)
	return &old
}

// maxScannedValues limits how many of a table's values are compared with the names of directories.
const maxScannedValues = 10_000

// firstValues returns the cells of a table's first pages.
func (t *TableFile) firstValues() (values []string) {
	for digest := range slices.Chunk(t.read.Blobs[t.read.Index], len(task.Digest{})) {
		if len(values) < maxScannedValues {
			values = append(values, strings.FieldsFunc(string(t.read.Blobs[task.Digest(digest)]), unicode.IsControl)...)
		}
	}
	return values
}

// values returns the job's arguments, variables and parameter values.
func (f *JobFile) values() []string {
	values := slices.Concat(f.Args, f.Env)
	for _, axis := range f.Split.Grid {
		values = append(values, axis.Values...)
	}
	if t := f.Split.Table; t != nil {
		values = append(values, t.firstValues()...)
	}
	return values
}

// taskWords yields the arguments and variables of each task. Of a large job, it yields a sample, and then f.values.
func (f *JobFile) taskWords(yield func([]string) bool) {
	spec := f.spec()
	if f.Split.Table == nil && f.Split.Grid == nil && f.Split.Range.Step == 0 {
		yield(slices.Concat(spec.Args, f.Env))
		return
	}
	pages := table.Blobs(func(d task.Digest) ([]byte, error) { return f.Split.Table.read.Blobs[d], nil })
	count := spec.Count(0)
	stride := 1 + count/maxScannedValues
	for i := uint64(0); i < count; i += stride {
		page, _ := pages.Page(&spec, i) // Task fails without it
		t, err := spec.Task(task.JobID{}, 0, i, page)
		if err != nil || !yield(slices.Concat(t.Args, t.Setup.OrZero().Env)) {
			return
		}
	}
	if stride > 1 {
		yield(f.values())
	}
}

// KeepDirsOf gives an ordinary job the directories of the run saved in out, if that run had no failures and differs in
// nothing else. Gathering creates directories, which would otherwise turn a repeated command into another job.
func (p *ChainPlan) KeepDirsOf(out string) {
	if !p.single || p.steps[0].Spec.Setup == nil {
		return
	}
	earlier, err := ReadJobFolder(out)
	if err != nil || earlier.Failure != "" {
		return
	}
	spec, old := p.steps[0].Spec, earlier.Spec
	spec.Check, spec.Compare = old.Check, old.Compare // local runs ignore them
	spec.Setup = task.NewSetup(spec.Setup.Env, old.Setup.OrZero().Dirs, spec.Setup.Archive).WithWorkspace(spec.Setup.Workspace)
	if bytes.Equal(protocol.EncodeSpec(&spec), protocol.EncodeSpec(old)) {
		p.steps[0].Spec.Setup, p.Chain.Steps[0].Job.Setup = spec.Setup, spec.Setup
	}
}
