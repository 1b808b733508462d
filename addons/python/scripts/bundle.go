package scripts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Bundle implements software.Scripts.
func (j *Job) Bundle(ctx context.Context, p software.Program, runtime []byte) (b software.Bundle, err error) {
	native := runtime == nil
	packages, err := software.Once(j.Memo, func() (cpython.Archive, error) {
		if native {
			return j.localPackages(ctx)
		}
		return j.Python.Pack(ctx, runtime, j.Dir, j.Packages)
	}, "packages", native, j.Runtime, j.Python.Stack, j.Dir, j.Packages)
	if err != nil {
		return b, cmp.Or(ctx.Err(), j.packagesError(err))
	}
	if cpython.IsScript(p.Name) || native && p.Name != "" {
		b, err = j.bundleScript(ctx, p, runtime, packages)
	}
	if err == nil && native {
		err = j.checkInstalled(strings.Replace(p.Key, "program", "command", 1), slices.Concat(b.Command, p.Command, p.Args)[0])
	}
	return b, err
}

// localPackages packs the packages that the job names by path. They stay source code, which suits every Python.
func (j *Job) localPackages(ctx context.Context) (cpython.Archive, error) {
	paths, _ := cpython.SplitPackages(j.Dir, j.Packages)
	return cpython.Tools{}.Pack(ctx, nil, j.Dir, paths)
}

func (j *Job) bundleScript(ctx context.Context, p software.Program, runtime []byte, packages cpython.Archive) (b software.Bundle, err error) {
	script, err := j.readScript(ctx, p.Name, packages.Modules)
	if err != nil {
		return b, j.Unreadable(p.Key, p.Name, err)
	}
	provided := slices.Clone(packages.Modules)
	for _, other := range j.OtherInputs {
		provided = append(provided, cpython.TopModule(other))
	}
	for _, in := range p.Inputs {
		provided = append(provided, cpython.TopModule(in.Path))
	}
	if runtime == nil {
		b.Command = nativeCommand(script.Name)
		b.Warnings, err = j.checkNative(p, script, provided)
	} else {
		b.Command = []string{script.Path()}
		b.Warnings, err = j.checkWebAssembly(ctx, p, runtime, script, provided)
	}
	if err != nil {
		return b, err
	}
	b.Files = script.Files
	for _, module := range slices.Sorted(maps.Keys(b.Files)) {
		b.Sources = append(b.Sources, filepath.Join(filepath.Dir(fsutil.Follow(j.Local(p.Name))), module))
	}
	if packages.Zip != nil {
		b.Files[cpython.ArchiveName] = packages.Zip
	}
	for _, in := range p.Inputs { // a module that the job file names stands in for the one beside the script
		own := in.Path == script.Name && j.Local(in.File) != j.Local(p.Name)
		if own || in.Path == cpython.ArchiveName && packages.Zip != nil {
			return b, j.Fail(p.Key, "the script needs the path /in/%s, which an input already uses; give that input a different path", in.Path)
		}
		delete(b.Files, in.Path)
	}
	return b, nil
}

// nativeCommand starts a script from the working directory, so that it can write files beside itself.
func nativeCommand(name string) []string {
	if strings.HasPrefix(name, "-") {
		name = "./" + name
	}
	return []string{software.Interpreter(name), name}
}

// checkWebAssembly has the runtime check a script. provided are the modules that tasks get in other ways.
func (j *Job) checkWebAssembly(ctx context.Context, p software.Program, runtime []byte, script *cpython.Script, provided []string) (warnings []string, err error) {
	check := func() (string, error) { return j.Python.Check(ctx, runtime, script, provided) }
	mistakes, err := software.Once(j.Memo, check, "script", j.Runtime, j.Python.Stack, j.Local(p.Name), provided)
	if mistakes != "" {
		texts := strings.Split(mistakes, "\n")
		if advice := j.ImportAdvice(ctx, mistakes); advice != "" && (p.Key == j.Main.Key || p.Key == j.Reduce.Key) {
			texts[min(len(texts), yamlfile.MaxMistakes)-1] += "\n" + advice
		}
		return nil, j.Reject(p.Key, software.ErrProgram, texts...)
	}
	if script.Find(`\b(Func|Artist)Animation\(`) != "" && script.Find(`\.(save|to_jshtml)\(`) == "" {
		warnings = append(warnings, script.Name+`: tasks cannot play an animation. To compute its frames, call its save("movie.gif").`)
	}
	if script.NeedsNumba() && !slices.Contains(provided, "numba") {
		warnings = append(warnings, script.Name+": numba's functions run as plain Python in WebAssembly, "+
			"and their random numbers, rounding and overflows may differ. Compiling them is much faster: use --requirements, or --with numba.")
	}
	return warnings, err
}

// checkNative checks a script in any language against the job's environment.
func (j *Job) checkNative(p software.Program, script *cpython.Script, provided []string) ([]string, error) {
	warnings := pins.Warnings(script.Files, j.Env)
	if !cpython.IsScript(p.Name) {
		return warnings, nil
	}
	if script.ReliesOnSteps() {
		warnings = append(warnings, script.Name+": steps() is not run automatically in a native environment. "+
			"To run it, end the script with: for _ in steps(): pass")
	}
	if script.Find(`\b(plt|pyplot|pylab)\.show\(`) != "" && script.Find(`\bsavefig\b`) == "" {
		warnings = append(warnings, script.Name+": tasks have no screen, so show() does nothing. To keep a figure, call savefig().")
	}
	return warnings, j.checkImports(p.Key, script, provided)
}

func (j *Job) checkInstalled(key, command string) error {
	if strings.ContainsAny(command, "/{") || j.Sets("PATH") || slices.Contains(j.Environment.Commands, command) {
		return nil
	}
	return j.Fail(key, "the environment has no command %s; add its package to the requirements, or write ./%[1]s if it is an input", software.Clip(command))
}

// checkImports rejects a script that is certain to import a module which neither the environment nor the job provides.
func (j *Job) checkImports(key string, script *cpython.Script, provided []string) error {
	searches := script.Find(changesImportPath) != "" || j.Sets("PYTHONPATH")
	if searches || j.Environment.ExtendsPath || j.InheritsInputs || slices.Contains(provided, cpython.ArchiveName) {
		return nil
	}
	var missing []string
	known := slices.Concat(provided, j.Environment.Modules, []string{"distutils"}) // setuptools provides it through a hook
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
	if j.OnCommandLine() {
		text += ", or " + j.commandWith(withFlags(packages)...)
	}
	return j.Reject(key, software.ErrProgram, text)
}
