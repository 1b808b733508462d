// Package scripts tells the publisher's planner what a job's scripts need. It chooses between WebAssembly and a native
// environment, bundles each script with its modules, predicts the arguments, paths and variables that it uses, and gives
// advice on missing software. Scripts in R and bash get only an environment and a bundle.
package scripts

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Job implements software.Scripts. It is not safe for concurrent use.
type Job struct{ software.Job }

// New returns the add-on's view of a job.
func New(job *software.Job) *Job {
	j := &Job{*job}
	if j.Memo == nil {
		j.Memo = software.Memo{}
	}
	return j
}

// tools returns the job's tools for Python.
func (j *Job) tools() cpython.Tools { return cpython.Tools(j.Python) }

// reader returns the tools that read and check scripts. They are quiet, and use the smallest runtime.
func (j *Job) reader() cpython.Tools {
	return cpython.Tools{Cache: j.Python.Cache, Fetch: j.Python.Fetch, Run: j.Python.Run}
}

// RuntimePath implements software.Scripts.
func (j *Job) RuntimePath(ctx context.Context) (string, error) { return j.tools().Runtime(ctx) }

// InPackage implements software.Scripts.
func (j *Job) InPackage(file string) bool { return cpython.InPackage(j.Dir, j.Packages, file) }

// readScript reads a program with its modules, except the provided ones. In an environment, those include the modules in
// the directories that it adds to sys.path. Callers share the result, and must not change it.
func (j *Job) readScript(ctx context.Context, p software.Program, provided []string) (*cpython.Script, error) {
	reader := j.reader()
	read := func() (*cpython.Script, error) {
		if p.Module != "" {
			return reader.Read(ctx, j.Local(p.Root()), p.ModuleFile(), provided)
		}
		return reader.ReadScript(ctx, j.Local(p.Name), provided)
	}
	script, err := software.Once(j.Memo, read, "source", j.Local(p.Name), p.Module, provided)
	if err != nil || !j.IsNative() || !slices.Contains(j.OwnScripts(), p.Name) || !script.ChangesPath || len(script.Paths.Searched) == 0 {
		return script, err
	}
	provided = slices.Concat(provided, cpython.Portable)
	if j.Environment != nil {
		provided = append(provided, j.Environment.Modules...)
	}
	for _, in := range j.Main.Inputs { // a copy would hide the module that lies beside its data
		if software.IsScript(in.Path) {
			provided = append(provided, strings.Split(strings.TrimSuffix(in.Path, ".py"), "/")...)
		}
	}
	return software.Once(j.Memo, func() (*cpython.Script, error) {
		whole := &cpython.Script{Name: script.Name, Files: maps.Clone(script.Files)}
		return whole, reader.AddModules(ctx, whole, j.importDirs(p, script.Paths), provided)
	}, "source with sys.path", j.Local(p.Name), p.Module, provided)
}

// facts describes the job's main script. They are zero if it is not in Python. Errors are left for Bundle to report.
func (j *Job) facts(ctx context.Context) cpython.Facts {
	if info, err := os.Stat(j.Local(j.Main.Name)); err == nil && info.Mode().IsRegular() && software.IsScript(j.Main.Name) {
		if script, err := j.readScript(ctx, j.Main, nil); err == nil {
			return script.Facts
		}
	}
	return cpython.Facts{}
}

// ownPrograms returns the programs of software.Job.OwnScripts.
func (j *Job) ownPrograms() []software.Program {
	return slices.DeleteFunc([]software.Program{j.Main, j.Reduce}, func(p software.Program) bool { return software.Interpreter(p.Name) == "" })
}

// Module implements software.Scripts.
func (j *Job) Module(ctx context.Context) string {
	if filepath.Base(j.Main.Name) != "__main__.py" {
		return ""
	}
	dir := filepath.Dir(j.Local(j.Main.Name))
	parts := []string{filepath.Base(dir)}
	for dir = filepath.Dir(dir); dir != j.Dir && dir != filepath.Dir(dir) && fsutil.Exists(filepath.Join(dir, "__init__.py")); dir = filepath.Dir(dir) {
		parts = slices.Insert(parts, 0, filepath.Base(dir))
	}
	module, facts := *j, j.facts(ctx)
	module.Main.Module = strings.Join(parts, ".")
	named := slices.ContainsFunc(facts.Imports, func(i cpython.Import) bool { return i.Module == parts[0] })
	if facts.InPackage || named && len(module.facts(ctx).Reached) > 1 { // or else the directory only shares a library's name
		return module.Main.Module
	}
	return ""
}
