package scriptdirs

import (
	"cmp"
	"io/fs"
	"maps"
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

// maxSteps limits how many names are compared with templates.
const maxSteps = 5_000_000

// Search says where to look for a script's directories.
type Search struct {
	Roots   []string              // the current directory and the script's directory
	Parents int                   // how many levels above Roots a task can reach; ../x then counts as x
	Inputs  []string              // the paths of the task's input files
	Named   []string              // directories that the user asked for, with their parents
	Skip    func(dir string) bool // reports whether a local directory cannot be meant
}

// Found is the outcome of a Search.
type Found struct {
	Dirs       []string // including the named directories
	Emptied    []string // those of Dirs that hold local files, and that nothing marks as output
	Unsent     []string // files and directories that the script seems to read, but that tasks do not get
	Missed     []string // directories that it searches, and would find empty
	Skipped    []string // those of Unsent without which it would silently go on
	Outside    []string // paths that the script uses, but that lead out of the working directory
	Incomplete bool     // there are more directories than a task can have
}

// entry is a local file or directory, and its path in the task.
type entry struct{ local, path string }

type finder struct {
	*Script
	Search
	inputs   map[string]bool // true for a directory, false for a file
	starts   []string        // the loose strings, sorted; a path with an unknown start may begin with any of them
	words    []string        // the words in starts, sorted
	dirs     map[string]bool // what tasks need
	emptied  []string
	outputs  map[string]bool // what an earlier run may have written
	listings map[string][]fs.DirEntry
	steps    int
}

func (s *Script) newFinder(search Search) *finder {
	f := &finder{
		Script: s, Search: search, starts: slices.Sorted(maps.Keys(s.loose)),
		inputs: map[string]bool{}, dirs: map[string]bool{}, outputs: map[string]bool{}, listings: map[string][]fs.DirEntry{},
	}
	for _, start := range f.starts {
		f.words = append(f.words, fixedWords(start)...)
	}
	f.words = unique(f.words)
	f.Roots = slices.Compact(slices.Clone(f.Roots))
	for _, file := range search.Inputs {
		f.inputs[file] = false
		for dir := path.Dir(file); dir != path.Dir(dir); dir = path.Dir(dir) {
			f.inputs[dir] = true
		}
	}
	return f
}

// Find returns the directories that the script plausibly writes to, and those that it mentions and that hold no files. It
// leaves out those that the inputs or the script create anyway, so that gathering their files does not change the job.
func (s *Script) Find(search Search) Found {
	f := s.newFinder(search)
	reads := f.reads()
	f.findOutputs(reads)
	found := Found{Dirs: slices.Clone(search.Named), Emptied: unique(f.emptied), Unsent: f.unsent(slices.Concat(reads, f.possibleReads())), Outside: f.outside()}
	found.Missed = f.missed()
	found.Skipped = slices.DeleteFunc(f.unsent(f.Optional), f.isLeftEmpty)
	f.dropCreated()
	shallowFirst := func(a, b string) int { return cmp.Or(strings.Count(a, "/")-strings.Count(b, "/"), cmp.Compare(a, b)) }
	for _, dir := range slices.SortedFunc(maps.Keys(f.dirs), shallowFirst) {
		switch more := task.NewSetup(nil, append(slices.Clone(found.Dirs), dir), ""); {
		case len(more.Dirs) > task.MaxDirs:
			found.Incomplete = true
			return found
		case more.Check() == nil:
			found.Dirs = more.Dirs
		}
	}
	return found
}

// dropCreated removes the directories that the script makes itself from f.dirs.
func (f *finder) dropCreated() {
	for _, template := range f.Created {
		for _, e := range f.match(template) {
			delete(f.dirs, e.path)
		}
	}
}

func startsUnknown(template string) bool {
	_, found := cutUnknown(template)
	return found
}

// listsUnknown reports whether a template lists a directory that is known only at run time.
func listsUnknown(template string) bool {
	return startsUnknown(template) && strings.Contains(template, "*")
}

// likelyStarts returns the starts that look like output, or those that do not. If none of them is a local directory, it
// returns all starts.
func (f *finder) likelyStarts(output bool) []string {
	starts := slices.DeleteFunc(slices.Clone(f.starts), func(s string) bool { return f.loose[s] != output })
	for _, s := range starts {
		if slices.ContainsFunc(f.match(s), func(e entry) bool { return fsutil.IsDir(e.local) }) {
			return starts
		}
	}
	return f.starts
}

// reads returns the templates that the script reads. It guesses which directories are listed only if no input fits.
func (f *finder) reads() []string {
	reads := unique(f.Read)
	if slices.ContainsFunc(f.starts, func(s string) bool { return f.inputs[clean(s)] }) {
		return reads
	}
	starts := f.likelyStarts(false)
	for _, template := range reads {
		if listsUnknown(template) {
			reads = append(reads, f.complete(template, starts)...)
		}
	}
	return reads
}

// possibleReads returns the listings of other directories that the code names, in case it lists more than its inputs. The
// script may just as well write there, so they lead to a warning but do not keep a directory from being created.
func (f *finder) possibleReads() (reads []string) {
	starts := slices.DeleteFunc(slices.Clone(f.literals), func(s string) bool { return f.loose[s] || f.inputs[clean(s)] })
	for _, template := range unique(f.Read) {
		if listsUnknown(template) {
			reads = append(reads, f.complete(template, starts)...)
		}
	}
	return reads
}

// complete returns the templates that result from replacing an unknown start with each of starts, or with a dot.
func (f *finder) complete(template string, starts []string) (all []string) {
	const cost = 50 // of matching a template, in steps
	rest, unknown := cutUnknown(template)
	if !unknown || f.steps > maxSteps/2 {
		return nil
	}
	f.steps += cost * len(starts)
	for _, s := range starts {
		all = append(all, s+rest)
	}
	if rest, ok := strings.CutPrefix(rest, "/"); ok && !strings.Contains(rest, "*") {
		all = append(all, rest)
	}
	return all
}

// findOutputs fills in f.dirs and f.outputs.
func (f *finder) findOutputs(reads []string) {
	isRead := map[string]bool{}
	for _, template := range reads {
		for at := clean(template); at != path.Dir(at); at = path.Dir(at) {
			isRead[at] = true
		}
		f.needDirs(template, false, f.match)
	}
	starts := f.starts
	if slices.ContainsFunc(reads, listsUnknown) {
		starts = f.likelyStarts(true)
	}
	starts = slices.DeleteFunc(slices.Clone(starts), func(s string) bool { return isRead[clean(s)] && !f.loose[s] })
	for _, written := range unique(slices.Concat(f.Written, f.Created)) {
		rest, _ := cutUnknown(written)
		for _, template := range append(f.complete(written, starts), written) {
			match := f.match
			if start := strings.TrimSuffix(template, rest); template != written && !f.loose[start] && !suggestsOutput(firstPart(start)) {
				match = f.matchMentioned
			}
			f.addOutputs(template, match)
			if slices.Contains(f.Unprepared, written) {
				f.needDirs(path.Dir(template), true, match)
			}
		}
	}
	if slices.ContainsFunc(f.Created, startsUnknown) {
		return // the script may create any of the remaining directories
	}
	for _, template := range starts {
		output := f.loose[template] && !isRead[clean(template)]
		if !hasName(path.Base(template)) {
			template = path.Dir(template)
		}
		for _, template := range append(f.complete(template, nil), template) {
			f.needDirs(template, output, f.match)
		}
	}
}

// addOutputs records what an earlier run may have written. A partly fixed file name is evidence enough; otherwise match decides.
func (f *finder) addOutputs(template string, match func(string) []entry) {
	if hasName(path.Base(template)) {
		match = f.match
	}
	for _, e := range match(template) {
		f.outputs[e.path] = true
	}
}

// needDirs adds the directories along a template. Unless the script writes there, they must hold no files, since an empty
// copy would hide a forgotten input.
func (f *finder) needDirs(template string, written bool, match func(string) []entry) {
	for at := clean(template); at != path.Dir(at); at = path.Dir(at) {
		for _, e := range match(at) {
			if _, isInput := f.inputs[e.path]; !isInput && fsutil.IsDir(e.local) && (written || f.isEmpty(e)) {
				f.dirs[e.path] = true
				if !f.loose[e.path] && !f.isEmpty(e) {
					f.emptied = append(f.emptied, e.path)
				}
			}
		}
	}
}

// isEmpty reports whether a directory holds no files, and neither do the parents that would be created with it.
func (f *finder) isEmpty(e entry) bool {
	for dir := path.Dir(e.path); dir != "." && !f.inputs[dir]; dir = path.Dir(dir) {
		e.local = filepath.Dir(e.local)
	}
	return !f.hasFiles(e.local)
}

// unsent returns what the script reads, apart from inputs and its own results. A directory stands for the files in it.
func (f *finder) unsent(reads []string) (names []string) {
	sent := func(e entry) bool { _, ok := f.inputs[e.path]; return ok }
	for _, template := range reads {
		matches := f.matchListed(template)
		if !strings.Contains(template, "*") && (slices.ContainsFunc(matches, sent) || f.fitsInput(template)) {
			continue // the parameters may select only the files that are sent
		}
		for _, e := range matches {
			switch dir, exact := path.Dir(e.path), e.path == clean(template); {
			case sent(e) || f.isOutput(e.path):
			case dir != "." && !exact:
				names = append(names, dir)
			default:
				names = append(names, e.path)
			}
		}
	}
	return unique(names)
}

// missed returns the directories in which the script's globs find files here, if tasks get no directory that they may mean.
func (f *finder) missed() (dirs []string) {
	for _, template := range f.Globbed {
		meanings := append(f.complete(template, f.starts), template)
		if slices.ContainsFunc(meanings, func(meaning string) bool { return f.inputs[searchedDir(meaning)] }) {
			continue
		}
		for _, meaning := range append(f.complete(template, f.arguments(template)), template) {
			dir := searchedDir(meaning)
			isNamed := dir != "." && !strings.ContainsAny(dir, "?[{%")
			if isNamed && !f.isOutput(dir) && len(f.unsent([]string{meaning})) > 0 {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// arguments returns the starts that the script or its functions get as arguments, and the defaults of the variable that
// a template starts with. Other strings are too weak a reason to refuse a job.
func (f *finder) arguments(template string) []string {
	rest, _ := cutUnknown(template)
	variable := strings.Trim(strings.TrimSuffix(template, rest), "{}")
	return unique(slices.Concat(f.values, f.Given, f.Defaults[variable]))
}

// searchedDir returns the directory before a template's first wildcard.
func searchedDir(template string) string {
	start, _, _ := strings.Cut(clean(template), "*")
	return path.Dir(start)
}

// fitsInput reports whether a template with an unknown start, which may include directories, can name an input.
func (f *finder) fitsInput(template string) bool {
	return slices.ContainsFunc(f.complete(template, f.values), func(name string) bool {
		_, isInput := f.inputs[clean(name)]
		return isInput
	})
}

// isLeftEmpty reports whether the user asked for a directory, or a file's directory, without its files.
func (f *finder) isLeftEmpty(name string) bool {
	return slices.Contains(f.Named, name) || slices.Contains(f.Named, path.Dir(name))
}

func (f *finder) isOutput(name string) bool {
	return f.outputs[name] || f.dirs[name] || slices.Contains(f.Named, name)
}

// outside returns the starts of the paths that lead through "..", if they exist.
func (f *finder) outside() (names []string) {
	for _, template := range slices.Concat(f.Written, f.Read, f.values) {
		up := clean(template)
		below := strings.TrimLeft(up, "./")
		top, _, _ := strings.Cut(below, "/")
		name := strings.TrimSuffix(up, below) + top
		exists := func(root string) bool { return fsutil.Exists(filepath.Join(root, name)) }
		if top != "" && strings.HasSuffix(name, "../"+top) && levelsUp(name) > f.Parents && slices.ContainsFunc(f.Roots, exists) {
			names = append(names, name)
		}
	}
	return unique(names)
}

func unique(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
