package scripts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Bundle implements software.Scripts.
func (j *Job) Bundle(ctx context.Context, p software.Program, runtime []byte) (b software.Bundle, err error) {
	native := runtime == nil
	packages, err := software.Once(j.Memo, func() (cpython.Archive, error) {
		if native {
			return j.localPackages(ctx)
		}
		return j.tools().Pack(ctx, runtime, j.Dir, j.Packages)
	}, "packages", native, j.Runtime, j.Python.Stack, j.Dir, j.Packages)
	if err != nil {
		return b, cmp.Or(ctx.Err(), j.packagesError(err))
	}
	if software.IsScript(p.Name) || native && p.Name != "" {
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
	script, err := j.readScript(ctx, p, packages.Modules)
	if err != nil {
		return b, j.Unreadable(p.Key, p.Name, err)
	}
	if at, found := script.Hazards["budget"]; found && (runtime != nil || !j.Sets("SHEAF_CLOCK_STEP")) {
		return b, j.Fail(p.Key, "line %d of %s ends a loop by elapsed time, but a task has no real clock; count iterations instead", at.Line, at.File)
	}
	if at, found := script.Hazards["date"]; found {
		return b, j.Fail(p.Key, "line %d of %s computes with today's date, but a task's clock starts in the year 2000; replace the date with a parameter", at.Line, at.File)
	}
	provided := slices.Clone(packages.Modules)
	for _, other := range j.OtherInputs {
		provided = append(provided, cpython.TopModule(other))
	}
	for _, in := range p.Inputs {
		provided = append(provided, cpython.TopModule(in.Path))
	}
	if runtime == nil {
		b.Warnings, err = append(pins.Warnings(script, j.Env), script.Warnings.Native...), j.checkImports(p, script, provided)
	} else {
		b.Warnings, err = j.checkWebAssembly(ctx, p, runtime, script, provided)
	}
	if err != nil {
		return b, err
	}
	b.Command = command(p, script, runtime == nil)
	b.Files = cpython.Files{}
	b.Warnings = append(readingWarnings(script), b.Warnings...)
	for _, module := range slices.Sorted(maps.Keys(script.Files)) {
		if p.Module == "" || !slices.Contains(packages.Modules, cpython.TopModule(module)) { // a part would hide the whole package
			b.Files[module] = script.Files[module]
		}
		b.Sources = append(b.Sources, filepath.Join(j.home(p), module))
	}
	if packages.Zip != nil {
		b.Files[software.ArchiveName] = packages.Zip
	}
	for _, in := range p.Inputs { // a module that the job file names stands in for the one beside the script
		own := in.Path == script.Name && j.Local(in.File) != j.Local(p.Name)
		if own || in.Path == software.ArchiveName && packages.Zip != nil {
			return b, j.Fail(p.Key, "the script needs the path /in/%s, which an input already uses; give that input a different path", in.Path)
		}
		delete(b.Files, in.Path)
	}
	return b, nil
}

// command starts a script. In an environment it does so from the working directory, so that the script can write files
// beside itself.
func command(p software.Program, script *cpython.Script, native bool) []string {
	switch {
	case p.Module != "" && native:
		return []string{"python", "-m", p.Module}
	case p.Module != "": // the runtime has no -m, so this calls the function behind that option
		return []string{"-c", fmt.Sprintf("%s%q)", software.RunModule, p.Module)}
	case !native:
		return []string{script.Path()}
	case strings.HasPrefix(script.Name, "-"):
		return []string{software.Interpreter(script.Name), "./" + script.Name}
	}
	return []string{software.Interpreter(script.Name), script.Name}
}

// readingWarnings says what is unknown about a script.
func readingWarnings(script *cpython.Script) []string {
	const remedy = "Name its directories with --mkdir, and its options after --"
	switch {
	case script.Unread != nil:
		return []string{fmt.Sprintf("%v, so Sheaf knows only what it imports. %s, or install python3.", script.Unread, remedy)}
	case len(script.Gaps) > 0:
		return []string{fmt.Sprintf("%s has syntax that Sheaf cannot read, or the file is over 4 MiB. If it is valid, Sheaf may miss what that code needs. %s.", script.Gaps[0], remedy)}
	}
	return nil
}

// checkWebAssembly has the runtime check a script. provided are the modules that tasks get in other ways.
func (j *Job) checkWebAssembly(ctx context.Context, p software.Program, runtime []byte, script *cpython.Script, provided []string) (warnings []string, err error) {
	check := func() (string, error) { return j.reader().Check(ctx, runtime, script, provided) }
	mistakes, err := software.Once(j.Memo, check, "script", j.Runtime, j.Python.Stack, j.Local(p.Name), p.Module, provided)
	if mistakes != "" {
		texts := strings.Split(mistakes, "\n")
		advice := j.ImportAdvice(ctx, mistakes)
		if advice == "" && strings.Contains(mistakes, "SyntaxError in Python") {
			advice = "If the code is written for a newer Python, " + j.nativeRemedy() + "."
		}
		if advice != "" && (p.Key == j.Main.Key || p.Key == j.Reduce.Key) {
			texts[min(len(texts), yamlfile.MaxMistakes)-1] += "\n" + advice
		}
		return nil, j.Reject(p.Key, software.ErrProgram, texts...)
	}
	warnings = slices.Clip(script.Warnings.WebAssembly)
	if script.Needs("numba") && !slices.Contains(provided, "numba") {
		warnings = append(warnings, script.Name+": numba's functions run as plain Python in WebAssembly, "+
			"and their random numbers and rounding may differ. Compiling them is much faster: use --requirements, or --with numba.")
	}
	return warnings, err
}

func (j *Job) checkInstalled(key, command string) error {
	if strings.ContainsAny(command, "/{") || j.Sets("PATH") || slices.Contains(j.Environment.Commands, command) {
		return nil
	}
	return j.Fail(key, "the environment has no command %s; add its package to the requirements, or write ./%[1]s if it is an input", software.Clip(command))
}

// checkImports rejects a script that is certain to import a module which neither the environment nor the job provides.
func (j *Job) checkImports(p software.Program, script *cpython.Script, provided []string) error {
	searches := script.ChangesPath || j.Sets("PYTHONPATH")
	if searches || j.Environment.ExtendsPath || j.InheritsInputs || slices.Contains(provided, software.ArchiveName) {
		return nil
	}
	var missing []string
	known := slices.Concat(provided, j.Environment.Modules, []string{"distutils"}) // setuptools provides it through a hook
	for _, i := range script.Imports {
		if i.Certain && environments.Distribution(i.Module) != "" && !slices.Contains(known, i.Module) {
			if advice := j.localAdvice(i.Module, p, script.Paths); advice != "" {
				return j.Reject(p.Key, software.ErrProgram, script.Name+" needs "+i.Module+". "+advice)
			}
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
	return j.Reject(p.Key, software.ErrProgram, text)
}
