// Package lockcheck finds code that can block while it holds a given mutex.
//
// It follows every call that can be made while the mutex is held, through closures, function values and interfaces,
// and reports each path that ends in taking the mutex again, I/O, logging, sleeping, a channel operation or a wait.
// When a path takes another mutex, it can wait for anybody who holds that mutex, so all of its critical sections are
// followed as well. That finds inverted lock orders, and locks that are held across I/O elsewhere.
//
// Mutexes are identified by the field or variable that declares them, not by instance. Code outside of the
// module is not read: a call into it counts as blocking unless it is known not to be (external.go). The analysis
// does not see through reflection, and does not look for endless loops.
package lockcheck

import (
	"errors"
	"fmt"
	"go/token"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/callgraph"
	"golang.org/x/tools/go/callgraph/vta"
	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

// Program is a set of packages, ready to be checked.
type Program struct {
	root   string // of the module
	files  *token.FileSet
	graph  *callgraph.Graph
	locks  map[string][]*ssa.Call // where each mutex is taken
	stores map[any][]ssa.Value    // the functions stored in each variable or field
	makers map[*ssa.Function][]*ssa.MakeClosure
}

// Load reads the package in dir and everything that it imports from the same module, without tests.
func Load(dir string) (*Program, error) {
	root, paths, err := ownImports(dir)
	if err != nil {
		return nil, err
	}
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.LoadSyntax}, paths...)
	if err != nil {
		return nil, err
	}
	for _, pkg := range loaded {
		for _, e := range pkg.Errors {
			err = errors.Join(err, e)
		}
	}
	if err != nil {
		return nil, err
	}
	prog, _ := ssautil.Packages(loaded, ssa.InstantiateGenerics)
	prog.Build()
	functions := ssautil.AllFunctions(prog)
	p := &Program{
		root: root, files: prog.Fset, graph: vta.CallGraph(functions, nil),
		locks: map[string][]*ssa.Call{}, stores: map[any][]ssa.Value{}, makers: map[*ssa.Function][]*ssa.MakeClosure{},
	}
	p.index(functions)
	return p, nil
}

// ownImports returns the module's directory, and the import paths of the module's packages that dir needs.
func ownImports(dir string) (root string, paths []string, err error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedModule}, ".")
	packages.Visit(all, nil, func(pkg *packages.Package) {
		if pkg.Module != nil && pkg.Module.Main {
			root, paths = pkg.Module.Dir, append(paths, pkg.PkgPath)
		}
	})
	return root, paths, err
}

// Finding is a way to block while the mutex is held.
type Finding struct {
	Problem string   // such as "calls time.Sleep"
	Path    []string // from taking the mutex to the problem, each step as "file:line: what happens there"
}

// String returns the problem and its path, one step on each line.
func (f Finding) String() string { return f.Problem + "\n\t" + strings.Join(f.Path, "\n\t") }

// Report is the result of a check.
type Report struct {
	Findings []Finding
	Reached  []string // the functions that can run while the mutex is held, sorted
}

// Check follows everything that can run while a mutex is held. A field is named "package.Type.field", and a
// package-level variable "package.name". Each place that can block is reported once, with a shortest path.
func (p *Program) Check(mutex string) (Report, error) {
	if len(p.locks[mutex]) == 0 {
		return Report{}, fmt.Errorf("nothing locks a mutex named %s", mutex)
	}
	w := &walk{Program: p, mutex: mutex, entered: map[frame]bool{}, held: map[string]bool{}, reported: map[ssa.Instruction]bool{}}
	w.hold(mutex, nil)
	for i := 0; i < len(w.queue); i++ { // the queue grows meanwhile
		w.follow(w.queue[i])
	}
	r := Report{Findings: w.findings}
	for f := range w.entered {
		r.Reached = append(r.Reached, f.fn.String())
	}
	slices.Sort(r.Reached)
	r.Reached = slices.Compact(r.Reached)
	return r, nil
}

// step is the last step of a path.
type step struct {
	before *step
	at     ssa.Instruction
	what   string
}

// describe returns the steps of a path, first to last.
func (p *Program) describe(last *step) (path []string) {
	for s := last; s != nil; s = s.before {
		pos := s.at.Pos()
		if !pos.IsValid() {
			pos = s.at.Parent().Pos()
		}
		at := p.files.Position(pos)
		path = append(path, fmt.Sprintf("%s:%d: %s", strings.TrimPrefix(at.Filename, p.root+string(filepath.Separator)), at.Line, s.what))
	}
	slices.Reverse(path)
	return path
}
