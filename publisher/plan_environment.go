package publisher

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// environmentApp names all environments of a project.
const environmentApp = "environment"

// EnvironmentTools connects the building of an environment to its caller. Any field may be nil.
type EnvironmentTools struct {
	Check    func(context.Context) error        // is called first; an error prevents the build
	Progress func(step string, done, total int) // total is 0 for a step that cannot be counted
	Say      func(format string, args ...any)   // is told where the job runs
}

func (t EnvironmentTools) say(format string, args ...any) {
	if t.Say != nil {
		t.Say(format, args...)
	}
}

func (t EnvironmentTools) progress(step string, done, total int) {
	if t.Progress != nil {
		t.Progress(step, done, total)
	}
}

// Environment describes the image that was built from a job's requirements.
type Environment struct {
	Python   string   // the full version, or ""
	Modules  []string // the top-level names that Python can import
	Packages []Package
}

// Package is a package in an Environment.
type Package struct {
	Name, Version string
	Private       string // the private index or local path that it comes from, or ""
}

// prepared returns a copy of f. If the job needs an environment, the copy has it, with limits that suit native code.
func (f *JobFile) prepared(ctx context.Context) (*JobFile, error) {
	own := *f
	own.doubts = slices.Clip(f.doubts)
	if own.memo == nil {
		own.memo = memo{}
	}
	spec, err := own.chooseEnvironment(ctx)
	if err != nil {
		return &own, err
	}
	if spec == nil {
		return &own, own.chooseStack(ctx)
	}
	r, tools := f.Requirements, f.Environments
	key, _ := json.Marshal(spec) // it has only strings and integers
	own.environment, err = once(own.memo, func() (*environments.Environment, error) {
		return tools.build(ctx, spec, r)
	}, "environment", string(key), r.Python, r.Prefer)
	own.App = environmentApp
	if f.lines["app"] > 0 {
		own.App = f.App
	}
	own.useNativeLimits()
	if err != nil {
		return &own, f.requirementsError(ctx, err)
	}
	return &own, own.chooseStack(ctx) // for the scripts that check results
}

func (t EnvironmentTools) build(ctx context.Context, spec *requirements.Spec, r Requirements) (*environments.Environment, error) {
	if t.Check != nil {
		if err := t.Check(ctx); err != nil {
			return nil, err
		}
	}
	e, err := environments.Build(ctx, spec, environments.Options{Python: r.Python, Prefer: r.Prefer, Upgrade: r.Upgrade, Progress: t.progress})
	if err == nil {
		t.say("using a native environment with %s", e.Summary())
	}
	return e, err
}

// useNativeLimits replaces the defaults for WebAssembly.
func (f *JobFile) useNativeLimits() {
	adjust := func(l *task.Limits, key, program string, fixed task.Limits) {
		f.allowForLibraries(l, key, fixed)
		if f.limitIsDefault(key, "work") && fixed.Work == 0 && (l.Work == DefaultWork(program) || l.Work == DefaultWork(f.Program)) {
			l.Work = nativeWork(l.Wall)
		}
	}
	adjust(&f.Limits, "limits", f.Program, f.ChosenLimits)
	if f.reducesInImage() {
		f.Reduce = new(*f.Reduce)
		adjust(&f.Reduce.Limits, "reduce.limits", f.Reduce.Program, task.Limits{})
	}
}

func (f *JobFile) limitIsDefault(key, name string) bool {
	return f.lines["limits."+name]+f.lines[key+"."+name] == 0
}

// allowForLibraries raises the memory limit, unless the user chose it.
func (f *JobFile) allowForLibraries(l *task.Limits, key string, fixed task.Limits) {
	if f.limitIsDefault(key, "memory") && fixed.Memory == 0 && l.Memory == DefaultMemory {
		l.Memory = imageMemory
	}
}

// nativeWork returns the work limit for a given time. Native work is CPU time in nanoseconds.
func nativeWork(wall task.Millis) uint64 {
	return min(uint64(time.Duration(wall)*time.Millisecond), task.MaxWork)
}

// inEnvironment reports whether a program is a script that the job's environment would run.
func (f *JobFile) inEnvironment(program string) bool {
	return f.environment != nil && environments.Interpreter(program) != ""
}

func (f *JobFile) reducesInImage() bool {
	return f.Reduce != nil && (len(f.Reduce.Command) > 0 || f.inEnvironment(f.Reduce.Program))
}

// PlanEnvironment is like Plan for a job that needs an environment, and returns nil for any other job.
func (f *JobFile) PlanEnvironment(ctx context.Context) (*Plan, error) {
	own, err := f.prepared(ctx)
	if err != nil {
		return nil, err
	}
	if own.environment != nil {
		return own.planPrepared(ctx, func(int64, int64) {})
	}
	for _, doubt := range own.doubts[len(f.doubts):] {
		f.Environments.say("%s", doubt.Text)
	}
	return nil, nil
}

// planEnvironment makes the environment the job's program, and adds the lock and the scripts as inputs.
func (f *JobFile) planEnvironment(ctx context.Context, p *Plan) (Blob, uint16, error) {
	e := f.environment
	for _, l := range e.Layers {
		p.add(Blob{Digest: l.Blob, Size: l.Size, What: "the layer with " + e.Describe(l), open: func(context.Context) (io.ReadCloser, error) {
			return e.Open(l)
		}})
	}
	p.Spec.Image = e.Needs()
	p.Warnings, e.Notes = append(p.Warnings, e.Notes...), nil // other steps need not repeat them
	p.Spec.Inputs = append(p.Spec.Inputs, p.memoryInput(task.LockInput, e.Lock.Encode()))
	p.Environment = &Environment{Python: e.Lock.Python, Modules: e.Modules}
	for _, locked := range slices.Concat(e.Lock.Conda, e.Lock.Wheels) {
		p.Environment.Packages = append(p.Environment.Packages, Package{locked.Name, locked.Version, locked.Private})
	}
	p.publish = slices.Clip(f.Requirements.Publish)
	return memoryBlob("the environment", "", e.Encode()), e.Meter(), f.attachToEnvironment(ctx, p)
}

func (f *JobFile) attachToEnvironment(ctx context.Context, p *Plan) (err error) {
	s := scripts{file: f, plan: p, native: true}
	paths, _ := cpython.SplitPackages(f.Dir, f.Packages)
	s.packages, err = cpython.Tools{}.Pack(ctx, nil, f.Dir, paths) // as source, which suits every Python
	if err != nil {
		return cmp.Or(ctx.Err(), f.packagesError(err))
	}
	spec := &p.Spec
	err = s.one(ctx, "program", f.Program, &spec.Args, &spec.Inputs, f.Inputs)
	if err == nil {
		err = f.checkInstalled("command", spec.Args[0])
	}
	if err != nil || !f.reducesInImage() {
		return err
	}
	err = s.one(ctx, "reduce.program", f.Reduce.Program, &spec.Reduce.Args, &spec.Reduce.Inputs, f.Reduce.Inputs)
	if err != nil {
		return err
	}
	return f.checkInstalled("reduce.command", spec.Reduce.Args[0])
}

func (f *JobFile) checkInstalled(key, command string) error {
	if strings.ContainsAny(command, "/{") || task.NewSetup(f.Env, nil, "").Sets("PATH") || slices.Contains(f.environment.Commands, command) {
		return nil
	}
	return f.fail(key, "the environment has no command %s; add its package to the requirements, or write ./%[1]s if it is an input", clip(command))
}

// checkImports rejects a script that is certain to import a module which neither the environment nor the job provides.
func (f *JobFile) checkImports(key string, script *cpython.Script, provided []string) error {
	searches := script.Find(changesImportPath) != "" || task.NewSetup(f.Env, nil, "").Sets("PYTHONPATH")
	if searches || f.environment.ExtendsPath || f.InheritsInputs || slices.Contains(provided, cpython.ArchiveName) {
		return nil
	}
	var missing []string
	known := slices.Concat(provided, f.environment.Modules, []string{"distutils"}) // setuptools provides it through a hook
	for _, i := range script.Imports() {
		if i.Certain && environments.Distribution(i.Module) != "" && !slices.Contains(known, i.Module) && !slices.Contains(missing, i.Module) {
			missing = append(missing, i.Module)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	packages := environments.Distributions(missing)
	text := fmt.Sprintf("%s needs %s, which the environment does not have. Add %s to the requirements", script.Name, strings.Join(missing, ", "), strings.Join(packages, ", "))
	if f.Path == commandLine {
		text += ", or " + f.commandWith(withFlags(packages)...)
	}
	return &JobFileError{Path: f.Path, Mistakes: []Mistake{{Line: f.line(key), Text: text, err: ErrProgram}}}
}
