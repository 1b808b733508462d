//go:build linux

package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

const module = "github.com/sheafgrid/sheaf"

// tree is the checkout as it was at one moment, including files that are not committed yet.
type tree struct {
	commit   string
	digests  map[string]string // of each file's mode and contents
	modified map[string]time.Time
	sources  map[string][]source // the Go files of each directory
	resolved map[string][]string // by input
}

// source is a Go file. Build constraints are ignored, so a package's inputs are the same for every system.
type source struct {
	name    string
	imports []string // directories of this module
	embeds  []string // patterns, from the root
	tests   []string
}

var (
	embedLine = regexp.MustCompile(`^\s*//go:embed (.*)`)
	testLine  = regexp.MustCompile(`^func (Test\w*)\(\w* ?\*testing\.T\)`)
)

func listFiles(pathspec string) ([]string, error) {
	out, err := output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", pathspec)
	names := strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
	return slices.DeleteFunc(names, func(name string) bool { return path.Dir(name) == committedDir }), err
}

func readTree() (*tree, error) {
	commit, err := output("git", "rev-parse", "--short=8", "HEAD")
	changes, statusErr := output("git", "--no-optional-locks", "status", "--porcelain", "--", ":!"+committedDir)
	names, listErr := listFiles(".")
	if err := errors.Join(err, statusErr, listErr); err != nil {
		return nil, err
	}
	t := &tree{strings.TrimSpace(commit), map[string]string{}, map[string]time.Time{}, map[string][]source{}, map[string][]string{}}
	if changes != "" {
		t.commit += " with uncommitted changes"
	}
	for _, name := range names {
		if err := t.add(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // git also lists deleted files
			return nil, err
		}
	}
	return t, nil
}

func (t *tree) add(name string) error {
	info, err := os.Stat(name)
	if err != nil || info.IsDir() {
		return err
	}
	text, err := os.ReadFile(name)
	t.digests[name] = fmt.Sprintf("%o %x", info.Mode()&0o100, sha256.Sum256(text))
	t.modified[name] = info.ModTime()
	if path.Ext(name) == ".go" {
		t.sources[path.Dir(name)] = append(t.sources[path.Dir(name)], parseSource(name, string(text)))
	}
	return err
}

// touched returns a file that has been written or removed since the tree was read, or "". Even an edit that was undone
// may have gone into a program that the checks share.
func (t *tree) touched() string {
	for name, modified := range t.modified {
		if info, err := os.Stat(name); err != nil || !info.ModTime().Equal(modified) {
			return name
		}
	}
	return ""
}

func parseSource(name, text string) source {
	s := source{name: name}
	file, _ := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly) // the checks report syntax errors
	for _, spec := range file.Imports {
		if dir, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module); ok {
			s.imports = append(s.imports, path.Join(".", dir))
		}
	}
	for line := range strings.Lines(text) {
		if m := embedLine.FindStringSubmatch(line); m != nil {
			for pattern := range strings.FieldsSeq(m[1]) {
				s.embeds = append(s.embeds, path.Join(path.Dir(name), strings.TrimPrefix(strings.Trim(pattern, `"`), "all:")))
			}
		} else if m := testLine.FindStringSubmatch(line); m != nil {
			s.tests = append(s.tests, m[1])
		}
	}
	return s
}

// files returns the digests of the files that some inputs name. The prefix "except:" removes an input's files.
func (t *tree) files(inputs []string) (map[string]string, error) {
	files := map[string]string{}
	for _, input := range inputs {
		input, excluded := strings.CutPrefix(input, "except:")
		names, err := t.resolve(input)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if digest, ok := t.digests[name]; ok && !excluded {
				files[name] = digest
			} else {
				delete(files, name)
			}
		}
	}
	return files, nil
}

// key returns one hash of those files.
func (t *tree) key(inputs []string) (string, error) {
	files, err := t.files(inputs)
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(sum, "%q %s\n", name, files[name])
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil)), err
}

// resolve returns the files of one input, which has one of these forms:
//
//	go:DIR      a package, with all that it imports and embeds
//	test:DIR    also its tests, their imports and its testdata
//	PATHSPEC    as in git ls-files
//
// An input without files is an error, so that renaming a directory cannot make a check blind to it.
func (t *tree) resolve(input string) (names []string, err error) {
	if names, ok := t.resolved[input]; ok {
		return names, nil
	}
	if kind, dir, _ := strings.Cut(input, ":"); kind == "go" || kind == "test" {
		names = t.packageFiles(dir, kind == "test")
	} else if names, err = listFiles(input); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("the input %s matches no file; correct it in .ci/parts or .ci/subjects.sh", input)
	}
	t.resolved[input] = names
	return names, nil
}

func (t *tree) packageFiles(root string, withTests bool) []string {
	if t.sources[root] == nil {
		return nil
	}
	names, dirs := []string{"go.mod", "go.sum"}, []string{root}
	var patterns []string
	if withTests {
		patterns = append(patterns, path.Join(root, "testdata"))
	}
	for i := 0; i < len(dirs); i++ {
		for _, s := range t.sources[dirs[i]] {
			if strings.HasSuffix(s.name, "_test.go") && (i > 0 || !withTests) {
				continue
			}
			names, patterns = append(names, s.name), append(patterns, s.embeds...)
			for _, dir := range s.imports {
				if !slices.Contains(dirs, dir) {
					dirs = append(dirs, dir)
				}
			}
		}
	}
	for name := range t.digests {
		compiled := slices.Contains([]string{".s", ".c", ".h"}, path.Ext(name)) && slices.Contains(dirs, path.Dir(name))
		if compiled || slices.ContainsFunc(patterns, func(pattern string) bool { return covers(pattern, name) }) {
			names = append(names, name)
		}
	}
	return names
}

// covers reports whether a pattern matches a file, or a directory above it.
func covers(pattern, name string) bool {
	if wild := strings.IndexAny(pattern+"*", `*?[\`); !strings.HasPrefix(name, pattern[:wild]) {
		return false
	}
	for ; name != "."; name = path.Dir(name) {
		if ok, _ := path.Match(pattern, name); ok {
			return true
		}
	}
	return false
}
