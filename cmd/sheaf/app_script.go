package main

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// scriptFlags say of a script without a job file what packages and runtime say in one.
type scriptFlags struct {
	Package []string `help:"For a script: a package in pure Python, by its name or path. Repeat it for several." sep:"none" placeholder:"NAME"`
	Runtime string   `help:"For a script: your own build of python.wasm." placeholder:"FILE"`
}

// loadedScript is a script with all that it runs with.
type loadedScript struct {
	*cpython.Script
	runtime  *publisher.Program
	packages cpython.Archive
}

// script loads a program if it is a script, and returns nil for others.
func (f *scriptFlags) script(a *app, program string) (*loadedScript, error) {
	if !cpython.IsScript(program) {
		if len(f.Package) > 0 || f.Runtime != "" {
			return nil, terminal.Usagef("--package, --runtime: they are for Python, and %s is no .py file", program)
		}
		return nil, nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	s, tools := &loadedScript{}, pythonTools(a, nil)
	if s.runtime, _, err = loadRuntime(a.Context, tools, f.Runtime); err != nil {
		return nil, err
	}
	if s.packages, err = tools.Pack(a.Context, s.runtime.Module, dir, f.Package); err != nil {
		return nil, err
	}
	if s.Script, err = cpython.ReadScript(a.Context, fsutil.Find(program), s.packages.Modules); err != nil {
		return nil, explainProgram(program, err)
	}
	if s.packages.Zip != nil {
		s.Files[cpython.ArchiveName] = s.packages.Zip
	}
	return s, nil
}

// withFiles adds files to inputs, in place of those with the same paths.
func withFiles(inputs []sandbox.InputFile, files cpython.Files) []sandbox.InputFile {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		inputs = slices.DeleteFunc(inputs, func(in sandbox.InputFile) bool { return in.Path == path })
		inputs = append(inputs, sandbox.InputFile{Path: path, Size: int64(len(files[path])), Content: bytes.NewReader(files[path])})
	}
	return inputs
}

// definesSteps matches a script that the runtime can save. It serves advice alone: the runtime decides.
var definesSteps = regexp.MustCompile(`(?ms)^def\s+steps\s*\(.*\byield\b`)

// howToSaveScript is what a script does that can be saved.
const howToSaveScript = "put the main loop into a function steps() that yields now and then (docs/use/python.md, Long tasks)"

// buildScript is sheaf app build for a script.
func (c *appBuildCommand) buildScript(a *app, s *loadedScript) error {
	if c.Out != "" {
		return terminal.Usagef("--out: a script is shipped as it is; leave that out")
	}
	mistakes, err := pythonTools(a, nil).Check(a.Context, s.runtime.Module, s.Script, s.packages.Modules)
	if err != nil {
		return err
	}
	if mistakes != "" {
		return terminal.WithExit(errors.New(mistakes), terminal.ExitInvalid)
	}
	p, files := s.runtime, slices.Sorted(maps.Keys(s.Files))
	digest := task.Sum(p.Module)
	r := map[string]any{"ok": true, "program": digest, "bytes": len(p.Module), "meter": p.Under(c.Contract).Meter, "contract": p.Under(c.Contract).Contract(), "memory_mb": mebibytes(startMemory(p)), "inputs": files}
	saved := "never, so an interrupted task starts again. If tasks take long, " + howToSaveScript
	if definesSteps.Match(s.Files[s.Name]) {
		r["saved"], saved = "steps", "where steps() yields, so an interrupted task continues"
	}
	a.Print(r)
	a.Say("%s can be run by volunteers.\n", filepath.Base(c.Program))
	a.Item("inputs", "%s. Anybody can read them once a job is submitted.", strings.Join(files, ", "))
	a.Item("runtime", "%s, which each volunteer fetches once", quantity.BytesText(len(p.Module)))
	a.Item("memory", "%s at the start", quantity.BytesText(int64(startMemory(p))))
	a.Item("saved", "%s", saved)
	a.Item("digest", "%s", digest)
	return nil
}

// worthSaving is from how many seconds on a task loses much by an interruption.
const worthSaving = 60

// scriptHints is programHints for a script.
func scriptHints(file *publisher.JobFile, f *fitness) (hints []string) {
	if slices.ContainsFunc(f.Tried, func(t tried) bool { return strings.Contains(t.Stderr, "MemoryError") }) {
		hints = append(hints, "Python ran out of memory. Raise limits.memory, which is "+mibText(f.Volunteer.MemoryMB)+".")
	}
	if slices.ContainsFunc(f.Tried, func(t tried) bool { return strings.Contains(t.Stderr, "FileNotFoundError") }) {
		hints = append(hints, "Tasks see only the files that the job names, as in inputs: [data.csv].")
	}
	path := file.Program
	if !filepath.IsAbs(path) {
		path = filepath.Join(file.Dir, path)
	}
	if source, err := os.ReadFile(path); err == nil && f.Fit && f.Seconds.Most >= worthSaving && !definesSteps.Match(source) {
		hints = append(hints, "An interrupted task starts again. So that it can go on, "+howToSaveScript+".")
	}
	return hints
}
