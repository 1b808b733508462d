package publisher

import (
	"context"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// pythonApp names the runtime in a project. All scripts share it, since it is what is signed.
const pythonApp = "python"

// chooseStack selects the WebAssembly runtime that all of the job's scripts share.
func (pl *planner) chooseStack(ctx context.Context) (err error) {
	job := pl.job()
	if len(job.RuntimeScripts()) == 0 || pl.Runtime != "" {
		return nil
	}
	pl.Python.Stack, err = scriptsOf(job).ChooseStack(ctx)
	if err != nil || pl.Python.Stack == software.Numpy {
		return err
	}
	if software.IsScript(job.Main.Name) {
		pl.allowForLibraries(&pl.Limits, "limits", pl.ChosenLimits)
	}
	if software.IsScript(job.Reduce.Name) {
		pl.allowForLibraries(&pl.Reduce.Limits, "reduce.limits", task.Limits{})
	}
	if software.IsScript(job.Proof.Name) {
		pl.allowForLibraries(&pl.Proof.Limits, "check.limits", task.Limits{})
	}
	if software.IsScript(job.Compare.Name) {
		pl.allowForLibraries(&pl.Compare.Limits, "compare.limits", task.Limits{})
	}
	return nil
}

// loadRuntime reads the WebAssembly runtime for Python. It returns the zero value if the job does not need one.
func (pl *planner) loadRuntime(ctx context.Context) (runtime shipped, err error) {
	if len(pl.job().RuntimeScripts()) == 0 {
		return runtime, nil
	}
	path := pl.local(pl.Runtime)
	if pl.Runtime == "" {
		find := func() (string, error) { return scriptsOf(pl.job()).RuntimePath(ctx) }
		path, err = software.Once(pl.memo, find, "path of the runtime", pl.Python.Stack)
		if err != nil {
			return runtime, err
		}
	}
	runtime, err = software.Once(pl.memo, func() (shipped, error) {
		p, err := ReadRuntime(path)
		return ship("the Python runtime", path, p), err
	}, "runtime", path)
	if err != nil {
		return runtime, pl.Fail("runtime", "%s: %w", path, err)
	}
	runtime.blob.Public = pl.Runtime == ""
	return runtime, nil
}

// tryWebAssembly returns the error that planning the scripts for the WebAssembly runtime gives.
func (pl *planner) tryWebAssembly(ctx context.Context) error {
	runtime, err := pl.loadRuntime(ctx)
	if err != nil {
		return err
	}
	return pl.attachToRuntime(ctx, &Plan{Spec: pl.spec()}, runtime)
}

// attachToRuntime attaches the scripts that run in WebAssembly, if there are any.
func (pl *planner) attachToRuntime(ctx context.Context, p *Plan, runtime shipped) (err error) {
	if runtime.Program == nil {
		return nil
	}
	job, spec := pl.job(), &p.Spec
	if pl.environment == nil {
		err = pl.attach(ctx, p, job.Main, runtime.Module, &spec.Args, &spec.Inputs)
	}
	if to := spec.Prove; err == nil && to != nil {
		to.Skip = uint8(len(spec.Args) - len(pl.Args)) // the verifier gets the task's arguments without its script
		err = pl.attach(ctx, p, job.Proof, runtime.Module, &to.Args, &to.Inputs)
	}
	if to := spec.Compare; err == nil && to != nil {
		err = pl.attach(ctx, p, job.Compare, runtime.Module, &to.Args, &to.Inputs)
	}
	if to := spec.Reduce; err == nil && to != nil && pl.environment == nil {
		err = pl.attach(ctx, p, job.Reduce, runtime.Module, &to.Args, &to.Inputs)
	}
	return err
}

// attach adds a script's command to args, and its files to inputs. It does nothing for other programs. A nil runtime
// stands for the job's environment.
func (pl *planner) attach(ctx context.Context, p *Plan, program software.Program, runtime []byte, args *[]string, inputs *[]task.Input) error {
	b, err := scriptsOf(pl.job()).Bundle(ctx, program, runtime)
	if err != nil || b.Command == nil {
		return err
	}
	others, named := len(*inputs)+len(b.Files), len(program.Inputs)
	if program.Key == "program" || program.Key == "check.proof" {
		listed, _ := pl.splitInputs(others)
		named = len(listed)
	}
	if n := others + named; n > task.MaxInputs {
		return pl.Fail(program.Key, "the script and its modules are %d separate inputs, but the limit is %d; "+
			"list a package's directory under `packages` (--package ./mylib), or the directory of loose modules under `inputs` (--input .)", n, task.MaxInputs)
	}
	for _, path := range slices.Sorted(maps.Keys(b.Files)) {
		*inputs = append(*inputs, p.memoryInput(path, b.Files[path]))
	}
	*args = append(b.Command, *args...)
	p.modules, p.Warnings = append(p.modules, b.Sources...), append(p.Warnings, b.Warnings...)
	return nil
}
