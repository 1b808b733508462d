package scripts

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/software"
)

const runtimeVersions = "Python " + cpython.PythonVersion + " and numpy " + cpython.NumpyVersion

// BuildEnvironment implements software.Scripts.
func (j *Job) BuildEnvironment(ctx context.Context, tryWebAssembly func(context.Context) error) (*software.Environment, error) {
	spec, err := j.chooseEnvironment(ctx, tryWebAssembly)
	if err != nil || spec == nil {
		return nil, err
	}
	return environments.BuildFor(ctx, &j.Job, spec)
}

// ChooseStack implements software.Scripts.
func (j *Job) ChooseStack(ctx context.Context) (software.Stack, error) {
	var scripts []*cpython.Script
	for _, p := range []software.Program{j.Main, j.Reduce, j.Proof, j.Compare} {
		if !slices.Contains(j.RuntimeScripts(), p.Name) {
			continue
		}
		if script, err := j.readScript(ctx, p, nil); err == nil { // Bundle reports the error
			scripts = append(scripts, script)
		}
	}
	choose := func() (cpython.Tools, error) { return j.reader().For(ctx, scripts, j.Dir, j.Packages) }
	chosen, err := software.Once(j.Memo, choose, "stack", scripts, j.Packages)
	return chosen.Stack, err
}

// chooseEnvironment returns the requirements of the environment that the job needs, or nil if it runs without one.
func (j *Job) chooseEnvironment(ctx context.Context, tryWebAssembly func(context.Context) error) (*requirements.Spec, error) {
	r, interpreter := j.Requirements, software.Interpreter(j.Main.Name)
	switch {
	case !r.Given() && interpreter == "python":
		return j.chooseByHeader(ctx, tryWebAssembly)
	case !r.Given() && interpreter == "bash":
		return nil, j.Fail("program", "%s %w without an environment. %s", j.Main.Name, software.ErrProgram, j.environmentRemedy(nil))
	case !r.Given() && interpreter == "":
		return nil, nil
	case j.Image != "":
		return nil, j.Fail("requirements", "an image brings its own software; use either the image or the requirements")
	case j.Main.Name != "" && interpreter == "":
		return nil, j.Fail("requirements", "they apply to a .py, .R or .sh script, or to a command, but the program is %s", software.Clip(j.Main.Name))
	}
	spec, err := environments.RequirementsOf(ctx, &j.Job)
	if err != nil || !j.fitsWebAssembly(ctx, spec) || tryWebAssembly(ctx) != nil { // it rejects newer syntax, for example
		return spec, err
	}
	j.Say("%s runs in WebAssembly, with %s, so every volunteer can take it. Native code can be many times faster; to use it, %s.", j.Main.Name, runtimeVersions, j.nativeRemedy())
	return nil, nil
}

func (j *Job) fitsWebAssembly(ctx context.Context, spec *requirements.Spec) bool {
	insists := j.Requirements.Native || j.Requirements.Python != ""
	commands := len(j.Main.Command) > 0 || len(j.Reduce.Command) > 0
	if insists || commands || len(j.Packages) > 0 || j.Runtime != "" { // their imports and versions are unknown
		return false
	}
	for _, p := range j.ownPrograms() {
		script, err := j.readScript(ctx, p, nil)
		if err != nil || !software.IsScript(p.Name) || !environments.FitsWebAssembly(spec, script) || j.usesParent(script) {
			return false
		}
	}
	return true
}

// chooseByHeader uses a script's PEP 723 header only if the WebAssembly runtime rejects the script, so that scripts
// which ran before headers were read keep their results.
func (j *Job) chooseByHeader(ctx context.Context, tryWebAssembly func(context.Context) error) (*requirements.Spec, error) {
	script, unreadable := j.readScript(ctx, j.Main, nil) // planning reports the error
	if unreadable != nil || !requirements.HasHeader(script.Files[script.Name]) {
		return nil, nil
	}
	spec, err := environments.RequirementsOf(ctx, &j.Job)
	if err == nil && (j.needsListedPackage(spec, script) || script.Needs("numba") && !j.Provides("numba.py")) {
		return spec, nil
	}
	rejected := tryWebAssembly(ctx)
	switch {
	case errors.Is(rejected, software.ErrProgram) || errors.Is(rejected, cpython.ErrCompiled):
		return spec, err
	case rejected != nil:
		return nil, rejected
	case err != nil:
		j.Doubt("the header of %s is ignored: %v", j.Main.Name, err)
	case len(environments.Unmet(spec, script)) > 0:
		j.Doubt("%s runs in WebAssembly, with %s, although its header asks for %s. To follow the header, %s.",
			j.Main.Name, runtimeVersions, strings.Join(environments.Unmet(spec, script), ", "), j.nativeRemedy())
	}
	return nil, nil
}

// needsListedPackage recognizes the usual script that the runtime would reject, without the wait for the runtime.
func (j *Job) needsListedPackage(spec *requirements.Spec, script *cpython.Script) bool {
	bringsCode := len(j.OtherInputs) > 0 || slices.ContainsFunc(j.Main.Inputs, func(in software.Input) bool {
		return slices.Contains([]string{".py", ".pyc", ".zip", ".whl"}, path.Ext(in.Path))
	})
	return !bringsCode && len(j.Packages) == 0 && j.Runtime == "" && slices.ContainsFunc(script.Imports, func(i cpython.Import) bool {
		return i.Certain && i.Module != "numpy" && i.Module != "joblib" && environments.Lists(spec, i.Module)
	})
}
