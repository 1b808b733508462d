package publisher

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// pythonApp names the runtime in a project. All scripts share it, since it is what is signed.
const pythonApp = "python"

// hasScripts reports whether any of the job's programs needs the WebAssembly runtime for Python.
func (f *JobFile) hasScripts() bool {
	return f.environment == nil && slices.ContainsFunc(f.ownScripts(), cpython.IsScript) ||
		f.Proof != nil && cpython.IsScript(f.Proof.Program) || f.Compare != nil && cpython.IsScript(f.Compare.Program)
}

// python reads the keys that all scripts of a job share.
func (r *yamlReader) python(k map[string]*yaml.Node, f *JobFile) {
	f.Packages = r.Texts("packages", k["packages"], "[./mylib, sympy]")
	f.Runtime = r.file("runtime", k["runtime"], cpython.RuntimeName)
	for _, key := range []string{"packages", "runtime"} {
		if k[key] != nil && (f.Program != "" || f.Requirements.Given()) && !f.hasScripts() {
			r.Fail(k[key], "%s: this key applies only to Python, but none of the job's programs is a .py file", key)
		}
	}
}

// scripts plans a job's programs in Python: each becomes the runtime, with the script as an input and first argument.
type scripts struct {
	file     *JobFile
	plan     *Plan
	runtime  shipped
	packages cpython.Archive
	native   bool // the scripts run in the job's environment, and may be in other languages
}

// scripts returns nil for a job that has none.
func (f *JobFile) scripts(ctx context.Context, p *Plan) (s *scripts, err error) {
	if !f.hasScripts() {
		return nil, nil
	}
	path := f.local(f.Runtime)
	if f.Runtime == "" {
		if path, err = once(f.memo, func() (string, error) { return f.Python.Runtime(ctx) }, "path of the runtime", f.Python.Stack); err != nil {
			return nil, err
		}
	}
	s = &scripts{file: f, plan: p}
	s.runtime, err = once(f.memo, func() (shipped, error) {
		p, err := ReadRuntime(path)
		return ship("the Python runtime", path, p), err
	}, "runtime", path)
	if err != nil {
		return nil, f.fail("runtime", "%s: %w", path, err)
	}
	return s, nil
}

// program is what is signed in a script's place.
func (s *scripts) program(key string, limits task.Limits) (Blob, uint16, error) {
	if need := uint64(s.runtime.Info.Memory.Min) * task.WasmPage; need > limits.Memory {
		return Blob{}, 0, s.file.fail(key, "the script %w: Python needs %s of memory to start, but the limit is %s; raise limits.memory",
			ErrProgram, quantity.BytesText(int64(need)), quantity.BytesText(int64(limits.Memory)))
	}
	return s.runtime.blob, s.runtime.Under(s.file.Contract).Meter, nil
}

// attach gives each script its arguments and inputs.
func (s *scripts) attach(ctx context.Context) (err error) {
	f, spec := s.file, &s.plan.Spec
	pack := func() (cpython.Archive, error) { return f.Python.Pack(ctx, s.runtime.Module, f.Dir, f.Packages) }
	if s.packages, err = once(f.memo, pack, "packages", f.Runtime, f.Python.Stack, f.Packages); err != nil {
		return cmp.Or(ctx.Err(), f.packagesError(err))
	}
	if f.environment == nil {
		err = s.one(ctx, "program", f.Program, &spec.Args, &spec.Inputs, f.Inputs)
	}
	if to := spec.Prove; err == nil && to != nil {
		to.Skip = uint8(len(spec.Args) - len(f.Args)) // the task's script is nothing to its verifier
		err = s.one(ctx, "check.proof", f.Proof.Program, &to.Args, &to.Inputs, f.Inputs)
	}
	if to := spec.Compare; err == nil && to != nil {
		err = s.one(ctx, "compare.program", f.Compare.Program, &to.Args, &to.Inputs, nil)
	}
	if to := spec.Reduce; err == nil && to != nil && f.environment == nil {
		err = s.one(ctx, "reduce.program", f.Reduce.Program, &to.Args, &to.Inputs, f.Reduce.Inputs)
	}
	return err
}

// one attaches a program, if it is a script. named are the inputs that the job file gives it.
func (s *scripts) one(ctx context.Context, key, name string, args *[]string, inputs *[]task.Input, named []InputFile) error {
	if !cpython.IsScript(name) && (!s.native || name == "") {
		return nil
	}
	f := s.file
	script, err := f.readScript(ctx, name, s.packages.Modules)
	if err != nil {
		return f.fileError(key, name, err)
	}
	if err := s.check(ctx, key, f.local(name), script, named); err != nil {
		return err
	}
	for _, module := range slices.Sorted(maps.Keys(script.Files)) {
		s.plan.modules = append(s.plan.modules, filepath.Join(filepath.Dir(fsutil.Follow(f.local(name))), module))
	}
	if s.packages.Zip != nil {
		script.Files[cpython.ArchiveName] = s.packages.Zip
	}
	for _, in := range named { // a module that the job file names stands in for the one beside the script
		own := in.Path == script.Name && f.local(in.File) != f.local(name)
		if own || in.Path == cpython.ArchiveName && s.packages.Zip != nil {
			return f.fail(key, "the script needs the path /in/%s, which an input already uses; give that input a different path", in.Path)
		}
		delete(script.Files, in.Path)
	}
	if key == "program" || key == "check.proof" {
		named, _ = f.splitInputs(len(*inputs) + len(script.Files))
	}
	if n := len(*inputs) + len(script.Files) + len(named); n > task.MaxInputs {
		return f.fail(key, "including imported modules, the script has %d inputs, but the limit is %d; list the directory of the modules under `packages`, as in [./mylib]", n, task.MaxInputs)
	}
	for _, path := range slices.Sorted(maps.Keys(script.Files)) {
		*inputs = append(*inputs, s.plan.memoryInput(path, script.Files[path]))
	}
	*args = append(s.command(script), *args...)
	return nil
}

// command returns the arguments that start a script. In an environment, it is run from the working directory, so that
// it can write files beside itself.
func (s *scripts) command(script *cpython.Script) []string {
	switch {
	case !s.native:
		return []string{script.Path()}
	case strings.HasPrefix(script.Name, "-"):
		return []string{environments.Interpreter(script.Name), "./" + script.Name}
	}
	return []string{environments.Interpreter(script.Name), script.Name}
}

func (s *scripts) check(ctx context.Context, key, path string, script *cpython.Script, named []InputFile) error {
	if s.native {
		s.plan.Warnings = append(s.plan.Warnings, pins.Warnings(script.Files, s.file.Env)...)
	}
	if !cpython.IsScript(path) {
		return nil
	}
	provided := slices.Clone(s.packages.Modules)
	for _, other := range s.file.OtherInputs {
		provided = append(provided, cpython.TopModule(other))
	}
	for _, in := range named {
		provided = append(provided, cpython.TopModule(in.Path))
	}
	if s.native {
		if script.ReliesOnSteps() {
			s.plan.Warnings = append(s.plan.Warnings, script.Name+": steps() is not run automatically in a native environment. "+
				"To run it, end the script with: for _ in steps(): pass")
		}
		if script.Find(`\b(plt|pyplot|pylab)\.show\(`) != "" && script.Find(`\bsavefig\b`) == "" {
			s.plan.Warnings = append(s.plan.Warnings, script.Name+": tasks have no screen, so show() does nothing. To keep a figure, call savefig().")
		}
		return s.file.checkImports(key, script, provided)
	}
	check := func() (string, error) { return s.file.Python.Check(ctx, s.runtime.Module, script, provided) }
	mistakes, err := once(s.file.memo, check, "script", s.file.Runtime, s.file.Python.Stack, path, provided)
	if mistakes == "" {
		if script.Find(`\b(Func|Artist)Animation\(`) != "" && script.Find(`\.(save|to_jshtml)\(`) == "" {
			s.plan.Warnings = append(s.plan.Warnings, script.Name+`: tasks cannot play an animation. To compute its frames, call its save("movie.gif").`)
		}
		if script.NeedsNumba() && !slices.Contains(provided, "numba") {
			s.plan.Warnings = append(s.plan.Warnings, script.Name+": numba's functions run as plain Python in WebAssembly, "+
				"and their random numbers, rounding and overflows may differ. Compiling them is much faster: use --requirements, or --with numba.")
		}
		return err
	}
	wrong := &JobFileError{Path: s.file.Path}
	for text := range strings.SplitSeq(mistakes, "\n") {
		wrong.Mistakes = append(wrong.Mistakes, Mistake{Line: s.file.line(key), Text: text, err: ErrProgram})
	}
	if advice := s.file.ImportAdvice(ctx, mistakes); advice != "" && (key == "program" || key == "reduce.program") {
		wrong.Mistakes[min(len(wrong.Mistakes), yamlfile.MaxMistakes)-1].Text += "\n" + advice
	}
	return wrong
}
