package scriptdirs

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// maxEntries limits how many entries of one directory are examined.
const maxEntries = 100_000

// maxVisited limits how many directories are read.
const maxVisited = 4096

// Search says where to look for a script's directories.
type Search struct {
	Roots  []string              // the current directory and the script's directory
	Inputs []string              // the paths of the task's input files
	Named  []string              // directories that the user asked for, with their parents
	Skip   func(dir string) bool // reports whether a local directory cannot be meant
}

// Found is the outcome of a Search.
type Found struct {
	Dirs       []string // including the named directories
	Unsent     []string // directories that the script may list, but whose files tasks do not get
	Incomplete bool     // there are more directories than a task can have
}

// candidate is a local directory, and its path in the task.
type candidate struct{ local, path string }

// Find returns the directories that the script mentions, with their subdirectories, shallowest first. It leaves out those
// that the inputs or the script create anyway, so that gathering their files does not change the job.
func (s *Script) Find(search Search) Found {
	f := finder{Script: s, Search: search, Found: Found{Dirs: slices.Clone(search.Named)}, inputs: map[string]bool{}}
	for _, file := range search.Inputs {
		f.inputs[file] = false
		for dir := path.Dir(file); dir != path.Dir(dir); dir = path.Dir(dir) {
			f.inputs[dir] = true
		}
	}
	for _, root := range slices.Compact(slices.Clone(search.Roots)) {
		f.enqueue(candidate{local: root}, readDir(root), false)
	}
	for i := 0; i < len(f.queue) && !f.Incomplete; i++ {
		f.visit(f.queue[i])
	}
	return f.Found
}

type finder struct {
	*Script
	Search
	Found
	inputs map[string]bool // true for a directory, false for a file
	queue  []candidate
}

// enqueue adds the subdirectories of a directory: all of them, or only those that are mentioned.
func (f *finder) enqueue(parent candidate, entries []fs.DirEntry, all bool) {
	for _, e := range entries {
		name := e.Name()
		if e.Type().IsRegular() || isHidden(name) || len(f.queue) == maxVisited {
			continue
		}
		c := candidate{filepath.Join(parent.local, name), path.Join(parent.path, name)}
		isDir, isInput := f.inputs[c.path]
		wanted := all && e.IsDir() || f.mentioned.has(name) && fsutil.IsDir(c.local)
		if wanted && (isDir || !isInput) && task.CheckPath(c.path) == nil && !f.Skip(c.local) {
			f.queue = append(f.queue, c)
		}
	}
}

func (f *finder) visit(c candidate) {
	entries, name := readDir(c.local), path.Base(c.path)
	if f.inputs[c.path] || f.created.has(name) {
		f.enqueue(c, entries, f.inputs[c.path])
		return
	}
	if f.lists && c.path == name && !slices.Contains(f.Dirs, name) && hasFiles(c.local) {
		f.Unsent = append(f.Unsent, name)
		if !f.written.has(name) {
			return // probably a forgotten input: failing is better than computing with an empty list of files
		}
	}
	switch more := task.NewSetup(nil, append(slices.Clone(f.Dirs), c.path), ""); {
	case len(more.Dirs) > task.MaxDirs:
		f.Incomplete = true
	case more.Check() == nil:
		f.Dirs = more.Dirs
		f.enqueue(c, entries, true)
	}
}

func isHidden(name string) bool { return strings.HasPrefix(name, ".") || name == "__pycache__" }

// hasFiles reports whether there is a visible file anywhere under a directory.
func hasFiles(dir string) bool {
	queue := []string{dir}
	for i := 0; i < min(len(queue), maxVisited); i++ {
		for _, e := range readDir(queue[i]) {
			switch {
			case isHidden(e.Name()):
			case e.IsDir():
				queue = append(queue, filepath.Join(queue[i], e.Name()))
			default:
				return true
			}
		}
	}
	return false
}

// readDir returns a directory's entries, sorted by name. An unreadable directory counts as empty.
func readDir(dir string) []fs.DirEntry {
	file, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer file.Close()
	entries, _ := file.ReadDir(maxEntries)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries
}
