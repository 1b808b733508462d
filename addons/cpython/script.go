package cpython

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// maxSource bounds a script, and each of its modules, in bytes.
const maxSource = 16 << 20

// Script is a program in Python, as its tasks find it under /in.
type Script struct {
	Name  string // of the script itself
	Files Files  // the script, and the modules beside it that it imports
}

// Path is the argument that makes the runtime run the script.
func (s *Script) Path() string { return "/in/" + s.Name }

// ReadScript reads a script and follows its import statements through the folder that it is in. Inputs are public, so
// no other file is taken. Neither are the top-level modules that are provided already. A script in another language is
// read alone.
func ReadScript(ctx context.Context, file string, provided []string) (*Script, error) {
	source, err := fsutil.ReadSmall(ctx, file, maxSource)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(source, 0) >= 0 {
		return nil, errors.New("it is not a text file that Python can read; save it as UTF-8")
	}
	s := &Script{Name: filepath.Base(file)}
	if task.CheckPath(s.Name) != nil || strings.ContainsAny(s.Name, "{}") { // braces would be placeholders
		s.Name = "__main__" + strings.ToLower(filepath.Ext(file))
	}
	s.Files = Files{s.Name: source}
	if IsScript(file) {
		err = s.AddModules(ctx, []string{filepath.Dir(fsutil.Follow(file))}, provided)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// AddModules follows the script's imports. Each module that is not provided comes from the first of dirs that has it.
func (s *Script) AddModules(ctx context.Context, dirs, provided []string) (err error) {
	for queue := slices.Sorted(maps.Keys(s.Files)); len(queue) > 0; queue = queue[1:] {
		for _, module := range imports(s.Files[queue[0]], path.Dir(queue[0])) {
			i := slices.IndexFunc(dirs, func(dir string) bool { return moduleFiles(dir, module) != nil })
			if i < 0 || slices.Contains(provided, TopModule(module)) {
				continue
			}
			for _, name := range moduleFiles(dirs[i], module) {
				if _, known := s.Files[name]; known {
					continue
				}
				s.Files[name], err = fsutil.ReadSmall(ctx, filepath.Join(dirs[i], name), maxSource)
				if err != nil {
					return err
				}
				queue = append(queue, name)
			}
		}
	}
	return nil
}

// Sources returns the text of the script, and that of its modules in the order of their names.
func (s *Script) Sources() (main []byte, modules [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		if name != s.Name {
			modules = append(modules, s.Files[name])
		}
	}
	return s.Files[s.Name], modules
}

// moduleFiles are the files under dir that Python runs to import a module, such as a/b, or all of a package: a/*.
func moduleFiles(dir, module string) (names []string) {
	at := ""
	for part := range strings.SplitSeq(module, "/") {
		if part == "*" && len(names) > 0 {
			entries, _ := os.ReadDir(filepath.Join(dir, at)) // what Python cannot list, it cannot import
			for _, e := range entries {
				if name := path.Join(at, e.Name()); IsScript(name) && isFile(filepath.Join(dir, name)) {
					names = append(names, name)
				}
			}
		}
		at = path.Join(at, part)
		switch {
		case isFile(filepath.Join(dir, at, "__init__.py")):
			names = append(names, at+"/__init__.py")
		case isFile(filepath.Join(dir, at+".py")):
			return append(names, at+".py")
		}
	}
	return names
}

var (
	// noCode matches comments, strings, and the ends of lines that go on.
	noCode = lazyregexp.New(`(?s)#[^\n]*|"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^\\"\n])*"|'(?:\\.|[^\\'\n])*'|\\\n`)

	// statement matches an import: the dots and the module after "from", and the list of names.
	statement = lazyregexp.New(`(?m)(?:^|[;:])[ \t]*(?:from\b[ \t]*(\.*)[ \t]*([\pL\pN_.]*?)[ \t]*)?\bimport\b[ \t]*(\([^)]*|[^;\n]*)`)

	dottedName = lazyregexp.New(`[\pL\pN_.]+|\*`)
)

// imports lists what may be modules that a source in the folder pkg imports, as paths that stay below the script's folder.
func imports(source []byte, pkg string) (modules []string) {
	for _, m := range statement.FindAllStringSubmatch(code(source), -1) {
		base := "."
		if dots := len(m[1]); dots > 0 {
			base = path.Join(pkg, strings.Repeat("../", dots-1))
		}
		for item := range strings.SplitSeq(m[3], ",") {
			name := dottedName.FindString(item)
			module := path.Join(base, strings.ReplaceAll(m[2]+"."+name, ".", "/"))
			if name != "" && !strings.HasPrefix(module, ".") {
				modules = append(modules, module)
			}
		}
	}
	return modules
}

//go:embed check.py
var checkSource string

// Check returns what would stop every task of a script, or "": a syntax error, or the import of a module that is neither
// in the runtime nor provided.
func (t Tools) Check(ctx context.Context, runtime []byte, s *Script, provided []string) (string, error) {
	if t.Run == nil {
		return "", nil
	}
	in := Files{"provided": []byte(strings.Join(provided, "\n"))}
	for name, source := range s.Files {
		in["to-check/"+name] = source // where no import finds it
	}
	sources, err := stored(in)
	if err != nil {
		return "", err
	}
	key := task.Sum(fmt.Append(nil, task.Sum(runtime), task.Sum(sources), s.Name, checkSource)).String()
	if t.cached(key) != nil { // the Python package submits the same script with every job
		return "", nil
	}
	out, err := t.Run(ctx, runtime, []string{"-c", checkSource, s.Name}, in)
	if err != nil {
		return "", fmt.Errorf("checking %s: %w", s.Name, err)
	}
	problem := strings.TrimSpace(string(out))
	if problem == "" {
		t.keep(key, nil)
	}
	return problem, nil
}

// TopModule is the name by which a file, or the package that it is in, is imported.
func TopModule(file string) string {
	top, _, _ := strings.Cut(file, "/")
	return strings.TrimSuffix(strings.TrimSuffix(top, ".pyc"), ".py")
}
