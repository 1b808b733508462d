package cpython

import (
	"context"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Which files travel with a script must not depend on whether this machine has a Python, and the reader cannot open
// files from within the sandbox. So this file finds import statements without it.

var (
	// prose matches comments, strings, and the ends of lines that go on.
	prose = lazyregexp.New(`(?s)#[^\n]*|"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^\\"\n])*"|'(?:\\.|[^\\'\n])*'|\\\n`)

	// statement matches an import: what precedes it in its line, the dots and the module after "from", and the names.
	statement = lazyregexp.New(`(?m)((?:^|[;:])[ \t]*)(?:from\b[ \t]*(\.*)([\pL\pM\pN_. \t]*?))?\bimport\b[ \t]*(\([^)]*|[^;\n]*)`)
)

// code returns a source without its comments and strings.
func code(source []byte) string {
	return prose.ReplaceAllString(strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(source)), " ")
}

// imports lists what may be modules that a file imports, as paths such as a/b. All of a package is a/*.
// They can be certain only if the file is certain to be loaded.
func (s *Script) imports(name string, loaded bool) (found []Import) {
	for _, m := range statement.FindAllStringSubmatch(code(s.Files[name]), -1) {
		base := "."
		if dots := len(m[2]); dots > 0 {
			base = path.Join(name, strings.Repeat("../", dots))
		}
		for item := range strings.SplitSeq(strings.TrimPrefix(m[4], "("), ",") {
			words := strings.Fields(item)
			if len(words) == 0 || strings.ContainsAny(item, `/\:`) {
				continue
			}
			dotted := strings.Join(strings.Fields(m[3]), "") + "." + words[0]
			if module := path.Join(base, strings.ReplaceAll(dotted, ".", "/")); !strings.HasPrefix(module, ".") {
				found = append(found, Import{module, loaded && m[1] == ""})
			}
		}
	}
	return found
}

// AddModules follows a script's imports, and sets its Facts. Each module that is not provided comes from the first of
// dirs that has it.
func (t Tools) AddModules(ctx context.Context, s *Script, dirs, provided []string) (err error) {
	queue := []Import{{path.Dir(s.Name), true}} // a module's packages are imported before it
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		queue = append(queue, s.imports(name, name == s.Name)...)
	}
	var foreign []Import
	for seen := map[Import]bool{}; len(queue) > 0 && ctx.Err() == nil; queue = queue[1:] {
		next, top := queue[0], TopModule(queue[0].Module)
		if seen[next] || top == "." || top == "*" {
			continue
		}
		seen[next], foreign = true, append(foreign, Import{top, next.Certain})
		i := slices.IndexFunc(dirs, func(dir string) bool { return moduleFiles(dir, next.Module) != nil })
		if i < 0 || slices.Contains(provided, top) {
			continue
		}
		for _, name := range moduleFiles(dirs[i], next.Module) {
			if _, known := s.Files[name]; !known {
				if s.Files[name], err = fsutil.ReadSmall(ctx, filepath.Join(dirs[i], name), maxSource); err != nil {
					return err
				}
				queue = append(queue, s.imports(name, next.Certain && path.Base(next.Module) != "*")...)
			}
		}
	}
	if s.Facts = t.facts(ctx, s.Name, s.Files); s.Unread != nil {
		s.Reached, s.ChangesPath = slices.Sorted(maps.Keys(s.Files)), true
		s.Imports = slices.DeleteFunc(foreign, func(i Import) bool {
			return slices.ContainsFunc(s.Reached, func(name string) bool { return TopModule(name) == i.Module })
		})
	}
	return ctx.Err()
}

// moduleFiles returns the files under dir that Python runs to import a module.
func moduleFiles(dir, module string) (names []string) {
	at := ""
	for part := range strings.SplitSeq(module, "/") {
		if part == "*" && len(names) > 0 {
			entries, _ := os.ReadDir(filepath.Join(dir, at)) // what Python cannot list, it cannot import
			for _, e := range entries {
				if name := path.Join(at, e.Name()); software.IsScript(name) && isFile(filepath.Join(dir, name)) {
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
