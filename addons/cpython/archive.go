package cpython

import (
	"archive/zip"
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// maxEntries is what a zip file holds without the extensions that Python 3.11 cannot import from.
const maxEntries = 1<<16 - 2

// Archive is all packages of a job.
type Archive struct {
	Zip     []byte   // nil without packages
	Modules []string // the top-level ones in it
}

// Pack makes one archive of packages: folders, .py files and wheels by paths that begin at the absolute path dir, and
// others by their names, with what they depend on.
func (t Tools) Pack(ctx context.Context, runtime []byte, dir string, packages []string) (Archive, error) {
	sources, err := t.sources(ctx, dir, packages)
	sources = slices.DeleteFunc(sources, func(s source) bool { return s.BuiltIn != "" })
	if err != nil || len(sources) == 0 {
		return Archive{}, err
	}
	all := make([]Files, len(sources))
	for i, s := range sources { // a refusal comes before the wait for the compiler
		if all[i], err = s.read(); err != nil {
			return Archive{}, fmt.Errorf("%s cannot be used: %w", s.Name, err)
		}
	}
	digest := task.Sum(runtime)
	entries := map[string]*zip.File{}
	for i, s := range sources {
		b, err := t.compile(ctx, runtime, digest, s.Name, all[i])
		if err != nil {
			return Archive{}, fmt.Errorf("compiling %s: %w", s.Name, err)
		}
		compiled, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return Archive{}, fmt.Errorf("compiling %s: %w", s.Name, err)
		}
		for _, f := range compiled.File {
			if other := entries[f.Name]; other != nil && other.CRC32 != f.CRC32 && software.IsScript(f.Name) {
				return Archive{}, fmt.Errorf("%s and another package both contain the file %s; remove one of the packages", s.Name, f.Name)
			}
			entries[f.Name] = f
		}
	}
	return merge(entries)
}

// merge writes entries in the order of their names, as they were compressed.
func merge(entries map[string]*zip.File) (a Archive, err error) {
	for _, name := range slices.Collect(maps.Keys(entries)) {
		for dir := path.Dir(name); dir != path.Dir(dir); dir = path.Dir(dir) {
			entries[dir+"/"] = nil // Python finds a package without __init__.py by its folder's entry
		}
	}
	if len(entries) > maxEntries {
		return a, fmt.Errorf("the compiled packages contain %d files, but Python can read at most %d; remove some packages", len(entries), maxEntries)
	}
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if f := entries[name]; f != nil {
			err = w.Copy(f)
		} else {
			_, err = w.CreateHeader(&zip.FileHeader{Name: name})
		}
		if err != nil {
			return a, err
		}
		a.Modules = append(a.Modules, TopModule(name))
	}
	err = w.Close()
	return Archive{b.Bytes(), slices.Compact(a.Modules)}, err
}

// stored is a zip file without compression or times.
func stored(files Files) ([]byte, error) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := w.CreateHeader(&zip.FileHeader{Name: name})
		if err != nil {
			return nil, err
		}
		if _, err := f.Write(files[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return b.Bytes(), err
}

//go:embed precompile.py
var precompileSource string

// slowToCompile is from how many bytes on a package takes seconds.
const slowToCompile = 1 << 20

// compile returns a package as a zip file, with bytecode for the runtime that has the given digest. Each is cached by itself, so a
// change to one's own code does not compile the libraries again.
func (t Tools) compile(ctx context.Context, runtime []byte, digest task.Digest, name string, files Files) ([]byte, error) {
	b, err := stored(files)
	if err != nil || t.Run == nil {
		return b, err
	}
	key := task.Sum(fmt.Append(nil, digest, task.Sum(b), precompileSource)).String()
	if kept := t.cached(key); kept != nil {
		return kept, nil
	}
	if len(b) >= slowToCompile && t.Say != nil {
		t.Say("compiling %s for the sandbox (first time only)", name)
	}
	if b, err = t.Run(ctx, runtime, []string{"-c", precompileSource}, Files{"sources.zip": b}); err != nil {
		return nil, err
	}
	t.keep(key, b)
	return b, nil
}

// keptFor is how long a compiled package stays in the cache.
const keptFor = 90 * 24 * time.Hour

// cached returns what keep was given, or nil where that is gone or damaged.
func (t Tools) cached(key string) []byte {
	const sum = len(task.Digest{})
	if t.Cache == "" {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(t.Cache, "packages", key))
	if err != nil || len(b) < sum || task.Sum(b[sum:]) != task.Digest(b) {
		return nil
	}
	return b[sum:]
}

// keep caches bytes behind their digest, and removes old entries. If it cannot, the work is repeated next time.
func (t Tools) keep(key string, b []byte) {
	dir := filepath.Join(t.Cache, "packages")
	if t.Cache == "" || os.MkdirAll(dir, 0o700) != nil {
		return
	}
	userdir.Prune(dir, "*", 0, keptFor)
	sum := task.Sum(b)
	_ = fsutil.WriteFileAtomic(filepath.Join(dir, key), append(sum[:], b...), 0o600)
}
