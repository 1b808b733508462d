package publisher

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// planSetup gives the job its variables and directories. The inputs must have been planned.
func (f *JobFile) planSetup(ctx context.Context, p *Plan, archive string) error {
	inputs := []string{f.Split.Lines.Path}
	for _, in := range f.Inputs {
		inputs = append(inputs, in.Path)
	}
	for _, in := range p.Spec.Inputs {
		inputs = append(inputs, in.Path)
	}
	named := task.NewSetup(f.Env, f.Mkdir, archive)
	for _, dir := range named.OrZero().Dirs {
		if slices.Contains(inputs, dir) {
			return f.fail("mkdir", "%q is the path of an input file; rename one of them", dir)
		}
	}
	if f.readsResults() { // a local copy must not pass for the results of an earlier job
		inputs = append(inputs, task.ResultsDir)
	}
	code := pysource.Code(f.scriptSources(ctx))
	dirs, warnings := f.outputDirs(code, inputs)
	if !f.InheritsInputs && f.ChunkSize == 0 { // the Python package reports on its own calls
		warnings = append(warnings, f.unsetWarnings(code, p.Spec.Parameters())...)
	}
	p.Spec.Setup, p.optionalSetup = task.NewSetup(f.TaskEnv(ctx, inputs), dirs, archive), named == nil
	p.Warnings = slices.Concat(p.Warnings, secretWarnings(f.Env), warnings, f.layoutWarnings(ctx, p.Spec.Setup.OrZero().Env))
	return nil
}

// readsResults reports whether task.ResultsDir is reserved for the results of earlier jobs.
func (f *JobFile) readsResults() bool {
	return f.Step != nil && (f.Step.Rounds > 0 || len(f.Step.After) > 0)
}

// OutputDirs returns the directories that tasks start with: those of f.Mkdir, and for a script, the local directories
// that it writes to. inputs are the paths of the tasks' input files.
func (f *JobFile) OutputDirs(ctx context.Context, inputs []string) (dirs, warnings []string) {
	return f.outputDirs(pysource.Code(f.scriptSources(ctx)), inputs)
}

func (f *JobFile) outputDirs(code string, inputs []string) (dirs, warnings []string) {
	warnings = f.backslashWarnings(code, inputs)
	if code == "" || f.noDirs {
		return f.Mkdir, warnings
	}
	found := f.pathsIn(code).Find(scriptdirs.Search{
		Roots: f.roots(), Parents: f.isNative(), Inputs: inputs, Named: task.NewSetup(nil, f.Mkdir, "").OrZero().Dirs,
		Skip: func(dir string) bool { return isFetched(dir) || fsutil.Exists(filepath.Join(dir, "__init__.py")) },
	})
	if len(found.Unsent) > 0 && !f.InheritsInputs {
		warnings = append(warnings, fmt.Sprintf("%s seems to read %s, which tasks do not get; if they need %s, %s",
			f.Program, clip(strings.Join(found.Unsent, ", ")), found.Unsent[0], f.inputRemedy(found.Unsent[0])))
	}
	if len(found.Outside) > 0 {
		warning := outsideAdvice(found.Outside[0])
		if !strings.HasPrefix(found.Outside[0], "../../") {
			warning += ". To keep the path, " + f.nativeRemedy()
		}
		warnings = append(warnings, warning)
	}
	if found.Incomplete {
		warnings = append(warnings, fmt.Sprintf("tasks get only %d of the directories that %s may write to; create the others with os.makedirs", len(found.Dirs), f.Program))
	}
	return found.Dirs, warnings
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

// scriptPaths analyzes the job's script, if it has one.
func (f *JobFile) scriptPaths(ctx context.Context) *scriptdirs.Script {
	return f.pathsIn(pysource.Code(f.scriptSources(ctx)))
}

func (f *JobFile) pathsIn(code string) *scriptdirs.Script {
	return scriptdirs.Read(code, f.scriptValues())
}

// scriptValues returns the job's arguments, variables and parameter values.
func (f *JobFile) scriptValues() []string {
	values := slices.Concat(f.Args, f.Env)
	for _, axis := range f.Split.Grid {
		values = append(values, axis.Values...)
	}
	if t := f.Split.Table; t != nil {
		values = append(values, t.firstValues()...)
	}
	return values
}

// scriptSubdir returns the subdirectory of f.Dir that holds the script, or "" if it is not in one.
func (f *JobFile) scriptSubdir() string {
	dir, err := filepath.Rel(f.Dir, filepath.Dir(f.local(f.Program)))
	if err != nil || dir == "." || !filepath.IsLocal(dir) {
		return ""
	}
	return dir
}

// WritesBeside returns the script's subdirectory if it writes files beside itself, and otherwise "". only reports whether
// all of its files go there.
func (f *JobFile) WritesBeside(ctx context.Context) (dir string, only bool) {
	dir = f.scriptSubdir()
	if dir == "" {
		return "", false
	}
	if beside, current := f.scriptPaths(ctx).Destinations(); beside {
		return dir, !current
	}
	return "", false
}

// scriptSources reads the job's script, if it has one, and the modules that it imports. Errors are left for Plan to report.
func (f *JobFile) scriptSources(ctx context.Context) (main []byte, modules [][]byte) {
	file := f.local(f.Program)
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || !cpython.IsScript(f.Program) {
		return nil, nil
	}
	script, err := f.readScript(ctx, f.Program, nil)
	if err != nil {
		return nil, nil
	}
	return script.Sources()
}

// NeedsSetup reports whether the job's task.Setup has more than the directories that were found beside its script. If
// not, the job can be submitted without it to an older cluster.
func (p *Plan) NeedsSetup() bool { return p.Spec.Setup != nil && !p.optionalSetup }

// NeedsSetup reports whether any step needs its task.Setup.
func (p *ChainPlan) NeedsSetup() bool { return slices.ContainsFunc(p.steps, (*Plan).NeedsSetup) }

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
	spec.Setup = task.NewSetup(spec.Setup.Env, old.Setup.OrZero().Dirs, spec.Setup.Archive)
	if bytes.Equal(protocol.EncodeSpec(&spec), protocol.EncodeSpec(old)) {
		p.steps[0].Spec.Setup, p.Chain.Steps[0].Job.Setup = spec.Setup, spec.Setup
	}
}
