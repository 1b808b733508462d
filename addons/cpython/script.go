package cpython

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// maxSource bounds a script, and each of its modules, in bytes.
const maxSource = 16 << 20

// Script is a program in Python, as its tasks find it under /in.
type Script struct {
	Name  string // of the script itself; a module in a package has a path, such as pkg/__main__.py
	Files Files  // the script, and the modules beside it that it imports
	Facts
}

// Path is the argument that makes the runtime run the script.
func (s *Script) Path() string { return "/in/" + s.Name }

// ReadScript reads a script and follows its import statements through the folder that it is in. Inputs are public, so
// no other file is taken. Neither are the top-level modules that are provided already. A script in another language is
// read alone.
func (t Tools) ReadScript(ctx context.Context, file string, provided []string) (*Script, error) {
	name := filepath.Base(file)
	if task.CheckPath(name) != nil || strings.ContainsAny(name, "{}") { // braces would be placeholders
		name = "__main__" + strings.ToLower(filepath.Ext(file))
	}
	return t.read(ctx, file, filepath.Dir(fsutil.Follow(file)), name, provided)
}

// Read is like ReadScript for a module that python -m would start in the directory root. name is its path from there.
func (t Tools) Read(ctx context.Context, root, name string, provided []string) (*Script, error) {
	provided = slices.DeleteFunc(slices.Clone(provided), func(module string) bool { return module == TopModule(name) })
	return t.read(ctx, filepath.Join(root, name), root, name, provided)
}

func (t Tools) read(ctx context.Context, file, root, name string, provided []string) (*Script, error) {
	source, err := fsutil.ReadSmall(ctx, file, maxSource)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(source, 0) >= 0 {
		return nil, errors.New("it is not a text file that Python can read; save it as UTF-8")
	}
	s := &Script{Name: name, Files: Files{name: source}}
	if software.IsScript(file) {
		err = t.AddModules(ctx, s, []string{root}, provided)
	}
	return s, err
}

// Needs reports whether the script imports a module without any condition.
func (s *Script) Needs(module string) bool {
	return slices.Contains(s.Imports, Import{module, true}) || slices.Contains(s.Needed, module)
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
