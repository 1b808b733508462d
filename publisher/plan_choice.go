package publisher

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

const runtimeVersions = "Python " + cpython.PythonVersion + " and numpy " + cpython.NumpyVersion

// RuntimeOf returns what a job's tasks run in: "environment", "image", "native" or "webassembly".
func RuntimeOf(spec *task.JobSpec) string {
	switch {
	case spec.Lock() != nil:
		return "environment"
	case spec.Image != nil:
		return "image"
	case task.PlatformOf(spec.Meter).Native():
		return "native"
	}
	return "webassembly"
}

// chooseEnvironment returns the requirements of the environment that the job needs, or nil if it runs without one.
func (f *JobFile) chooseEnvironment(ctx context.Context) (*requirements.Spec, error) {
	r, interpreter := f.Requirements, environments.Interpreter(f.Program)
	switch {
	case !r.Given() && interpreter == "python":
		return f.chooseByHeader(ctx)
	case !r.Given() && interpreter == "bash":
		return nil, f.fail("program", "%s %w without an environment. %s", f.Program, ErrProgram, f.environmentRemedy(nil))
	case !r.Given() && interpreter == "":
		return nil, nil
	case f.Image != "":
		return nil, f.fail("requirements", "an image brings its own software; use either the image or the requirements")
	case f.Program != "" && interpreter == "":
		return nil, f.fail("requirements", "they apply to a .py, .R or .sh script, or to a command, but the program is %s", clip(f.Program))
	}
	spec, err := f.readRequirements(ctx)
	if err != nil || !f.fitsWebAssembly(ctx, spec) {
		return spec, err
	}
	f.Environments.say("%s runs in WebAssembly, with %s, so every volunteer can take it. Native code can be many times faster; to use it, %s.", f.Program, runtimeVersions, f.nativeRemedy())
	return nil, nil
}

// chooseStack selects the WebAssembly runtime that all of the job's scripts share.
func (f *JobFile) chooseStack(ctx context.Context) (err error) {
	if !f.hasScripts() || f.Runtime != "" {
		return nil
	}
	var scripts []string
	if f.environment == nil {
		scripts = f.ownScripts()
	}
	if f.Proof != nil {
		scripts = append(scripts, f.Proof.Program)
	}
	if f.Compare != nil {
		scripts = append(scripts, f.Compare.Program)
	}
	scripts = slices.DeleteFunc(scripts, func(name string) bool { return !cpython.IsScript(name) })
	for i, name := range scripts {
		scripts[i] = f.local(name)
	}
	choose := func() (cpython.Tools, error) { return f.Python.For(ctx, scripts, f.Dir, f.Packages) }
	f.Python, err = once(f.memo, choose, "stack", scripts, f.Packages)
	if err != nil || f.Python.Stack == cpython.Numpy {
		return err
	}
	if cpython.IsScript(f.Program) {
		f.allowForLibraries(&f.Limits, "limits", f.ChosenLimits)
	}
	if f.Reduce != nil && cpython.IsScript(f.Reduce.Program) {
		f.Reduce = new(*f.Reduce)
		f.allowForLibraries(&f.Reduce.Limits, "reduce.limits", task.Limits{})
	}
	if f.Proof != nil && cpython.IsScript(f.Proof.Program) {
		f.Proof = new(*f.Proof)
		f.allowForLibraries(&f.Proof.Limits, "check.limits", task.Limits{})
	}
	if f.Compare != nil && cpython.IsScript(f.Compare.Program) {
		f.Compare = new(*f.Compare)
		f.allowForLibraries(&f.Compare.Limits, "compare.limits", task.Limits{})
	}
	return nil
}

// ownScripts returns the scripts that an environment would run. Programs that check results stay in WebAssembly.
func (f *JobFile) ownScripts() []string {
	names := []string{f.Program}
	if f.Reduce != nil {
		names = append(names, f.Reduce.Program)
	}
	return slices.DeleteFunc(names, func(name string) bool { return environments.Interpreter(name) == "" })
}

func (f *JobFile) fitsWebAssembly(ctx context.Context, spec *requirements.Spec) bool {
	insists := f.Requirements.Native || f.Requirements.Python != ""
	commands := len(f.Command) > 0 || f.Reduce != nil && len(f.Reduce.Command) > 0
	if insists || commands || len(f.Packages) > 0 || f.Runtime != "" { // their imports and versions are unknown
		return false
	}
	for _, name := range f.ownScripts() {
		script, err := cpython.ReadScript(ctx, f.local(name), nil)
		if err != nil || !cpython.IsScript(name) || !environments.FitsWebAssembly(spec, script) || f.usesParent(script) {
			return false
		}
	}
	return f.tryWebAssembly(ctx) == nil // it rejects newer syntax, for example
}

// tryWebAssembly returns the error that planning the scripts for the WebAssembly runtime gives.
func (f *JobFile) tryWebAssembly(ctx context.Context) error {
	s, err := f.scripts(ctx, &Plan{Spec: f.spec()})
	if err != nil {
		return err
	}
	return s.attach(ctx)
}

// chooseByHeader uses a script's PEP 723 header only if the WebAssembly runtime rejects the script, so that scripts
// which ran before headers were read keep their results.
func (f *JobFile) chooseByHeader(ctx context.Context) (*requirements.Spec, error) {
	script, _ := cpython.ReadScript(ctx, f.local(f.Program), nil) // planning reports the error
	if script == nil || !requirements.HasHeader(script.Files[script.Name]) {
		return nil, nil
	}
	spec, err := f.readRequirements(ctx)
	if err == nil && (f.needsListedPackage(spec, script) || script.NeedsNumba() && !f.provides("numba.py")) {
		return spec, nil
	}
	rejected := f.tryWebAssembly(ctx)
	switch {
	case errors.Is(rejected, ErrProgram) || errors.Is(rejected, cpython.ErrNoRuntime) || errors.Is(rejected, cpython.ErrCompiled):
		return spec, err
	case rejected != nil:
		return nil, rejected
	case err != nil:
		f.doubtf("the header of %s is ignored: %v", f.Program, err)
	case len(environments.Unmet(spec, script)) > 0:
		f.doubtf("%s runs in WebAssembly, with %s, although its header asks for %s. To follow the header, %s.",
			f.Program, runtimeVersions, strings.Join(environments.Unmet(spec, script), ", "), f.nativeRemedy())
	}
	return nil, nil
}

// needsListedPackage recognizes the usual script that the runtime would reject, without the wait for the runtime.
func (f *JobFile) needsListedPackage(spec *requirements.Spec, script *cpython.Script) bool {
	bringsCode := len(f.OtherInputs) > 0 || slices.ContainsFunc(f.Inputs, func(in InputFile) bool {
		return slices.Contains([]string{".py", ".pyc", ".zip", ".whl"}, path.Ext(in.Path))
	})
	return !bringsCode && len(f.Packages) == 0 && f.Runtime == "" && slices.ContainsFunc(script.Imports(), func(i cpython.Import) bool {
		return i.Certain && i.Module != "numpy" && i.Module != "joblib" && environments.Lists(spec, i.Module)
	})
}

// readRequirements combines the job's file or its script's header, its lists of packages, and its interpreters.
func (f *JobFile) readRequirements(ctx context.Context) (*requirements.Spec, error) {
	r := f.Requirements
	_, named := cpython.SplitPackages(f.Dir, f.Packages)
	if r.Lock != nil {
		named = nil // the lock has them
	}
	from := environments.Sources{Dir: f.Dir, Lock: r.Lock, Packages: slices.Concat(r.Packages, named)}
	if r.File != "" {
		from.File = f.local(r.File)
	}
	for _, name := range f.ownScripts() {
		from.Scripts = append(from.Scripts, f.local(name))
	}
	spec, err := from.Read(ctx)
	return spec, f.requirementsError(ctx, err)
}

func (f *JobFile) requirementsError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil || f.Path == commandLine {
		return cmp.Or(ctx.Err(), err)
	}
	return f.fail("requirements", "%w", err)
}
