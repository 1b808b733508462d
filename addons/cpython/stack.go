package cpython

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/publisher/software"
)

// Library is a package that is built into the large runtimes.
type Library struct {
	Name    string // on PyPI, in lower case and with underscores
	Version string
	Stack   software.Stack // the smallest that has it
	Modules []string       // that only a large runtime can provide; none for pure Python
}

// Libraries must match the pins in deploy/python/science.
var Libraries = []Library{
	{"pandas", "3.0.6", software.Data, []string{"pandas"}},
	{"matplotlib", "3.10.9", software.Data, []string{"matplotlib", "mpl_toolkits", "pylab"}},
	{"pillow", "12.3.0", software.Data, []string{"PIL"}},
	{"contourpy", "1.3.3", software.Data, []string{"contourpy"}},
	{"kiwisolver", "1.4.9", software.Data, []string{"kiwisolver"}},
	{"scipy", "1.17.1", software.Science, []string{"scipy"}},
	{"scikit_learn", "1.8.0", software.Science, []string{"sklearn"}},
	{"cycler", "0.12.1", software.Data, nil},
	{"fonttools", "4.69.1", software.Data, nil},
	{"joblib", "1.5.3", software.Data, nil},
	{"packaging", "26.4", software.Data, nil},
	{"pyparsing", "3.3.4", software.Data, nil},
	{"python_dateutil", "2.9.0.post0", software.Data, nil},
	{"six", "1.17.0", software.Data, nil},
	{"threadpoolctl", "3.6.0", software.Data, nil},
	{"tzdata", "2026.6", software.Data, nil},
}

// StackOf returns the smallest stack that can provide a top-level module or a package.
func StackOf(name string) software.Stack {
	for _, l := range Libraries {
		if slices.Contains(l.Modules, name) || l.Name == name && l.Modules != nil {
			return l.Stack
		}
	}
	return software.Numpy
}

// builtIn returns the versions of the stack's packages, by their names and by those of their modules.
func builtIn(s software.Stack) map[string]string {
	versions := map[string]string{"numpy": ""} // any version is accepted
	for _, l := range Libraries {
		if l.Stack <= s {
			for _, name := range append(slices.Clip(l.Modules), l.Name) {
				versions[name] = l.Version
			}
		}
	}
	return versions
}

// For returns the tools with the smallest available stack that the scripts and packages need. Without such a stack it
// chooses Numpy, and Pack or Check reports what is missing. It also does if all imports of the libraries are optional,
// so that such jobs keep their results and their volunteers. The arguments are as for Pack.
func (t Tools) For(ctx context.Context, scripts []*Script, dir string, packages []string) (Tools, error) {
	paths, _ := SplitPackages(dir, packages)
	needed, own := t.stackOfPackages(ctx, dir, packages), t.ownModules(ctx, dir, paths)
	wanted := needed
	for _, script := range scripts {
		for _, i := range script.Imports {
			wanted = max(wanted, StackOf(i.Module))
		}
		needed = max(needed, t.neededStack(ctx, script, own))
	}
	if needed != software.Numpy {
		for _, t.Stack = range slices.Compact([]software.Stack{max(wanted, needed), software.Science, needed}) {
			_, err := t.Runtime(ctx)
			if !errors.Is(err, software.ErrNoRuntime) {
				return t, err
			}
		}
	}
	t.Stack = software.Numpy
	return t, nil
}

// wantedFile is where Sheaf's Python package lists the libraries that its pickled functions import.
const wantedFile = "_sheaf_wanted.py"

// neededStack returns the smallest stack that has what a script imports without any condition, also through modules.
func (t Tools) neededStack(ctx context.Context, s *Script, modules Files) (need software.Stack) {
	if len(modules) > 0 {
		var roots []string
		if _, ok := modules[wantedFile]; ok {
			roots = []string{wantedFile}
		}
		modules = maps.Clone(modules)
		maps.Copy(modules, s.Files)
		s = &Script{Facts: t.facts(ctx, s.Name, modules, roots...)}
	}
	for _, i := range s.Imports {
		if s.Needs(i.Module) {
			need = max(need, StackOf(i.Module))
		}
	}
	return need
}

// stackOfPackages goes by the dependencies that published packages declare.
func (t Tools) stackOfPackages(ctx context.Context, dir string, packages []string) (need software.Stack) {
	t.Stack = software.Science
	located, _ := t.sources(ctx, dir, packages) // Pack reports errors
	for _, s := range located {
		need = max(need, StackOf(s.BuiltIn))
	}
	return need
}

// ownModules returns the Python sources of the packages that are given by their paths, except for Sheaf's own.
func (t Tools) ownModules(ctx context.Context, dir string, paths []string) Files {
	modules := Files{}
	own, _ := t.sources(ctx, dir, paths) // Pack reports errors
	for _, s := range own {
		files, _ := s.read()
		maps.Copy(modules, files)
	}
	maps.DeleteFunc(modules, func(name string, _ []byte) bool { return !software.IsScript(name) || TopModule(name) == "sheaf" })
	return modules
}
