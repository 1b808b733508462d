package slurm

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxInputs     = 4096
	maxCandidates = 100_000 // files that are considered as inputs
	maxValues     = 10_000  // how many arguments are compared with the names of local files
	maxParents    = 8       // how many levels above its directory a program's paths are followed
)

// projectOf returns the Git work tree that holds a directory, or else the directory itself. A home directory under
// version control is not a project.
func projectOf(dir string) string {
	home, _ := os.UserHomeDir()
	for at := dir; at != home && at != filepath.Dir(at); at = filepath.Dir(at) {
		if fsutil.Exists(filepath.Join(at, ".git")) {
			return at
		}
	}
	return dir
}

// reach moves the tasks' directory upwards until it holds a path.
func (t *translator) reach(m *Import, name string) {
	for strings.HasPrefix(t.relative(m.command.dir, name)+"/", "../") {
		m.command.dir = path.Join(m.command.dir, "..")
	}
}

// addArguments prepares the tasks for the paths that their calls name.
func (t *translator) addArguments(m *Import, calls []call) {
	seen := map[string]bool{}
	for i := range calls {
		c := &calls[i]
		t.reach(m, c.dir)
		if !fsutil.IsDir(t.local(c.dir)) {
			c.made = append(slices.Clip(c.made), c.dir)
			t.notes.addf(c.line, "the program runs in %s, which starts empty", show(c.dir))
		}
		for k, value := range c.values {
			_, name := cutFlag(value)
			file := path.Join(c.dir, name)
			if strings.HasPrefix(file, clusterDir) && strings.Contains(name, "/") {
				c.made = append(slices.Clip(c.made), path.Dir(file))
				at := topic{c.line, fmt.Sprint(k)}
				t.notes[at] = cmp.Or(t.notes[at], file+" stands in for a path on the Slurm cluster; if the program expects it to exist, copy it there and import again")
			}
			if !seen[file] && !slices.Contains(c.made, file) && file != c.program && file != c.dir {
				t.reach(m, file)
				t.addInput(m, file)
			}
			seen[file] = true
		}
	}
}

// followPaths gives tasks the files that a program seems to read, and the directories that it seems to write to.
func (t *translator) followPaths(ctx context.Context, m *Import, p *program, calls []call) {
	if p.Unread != nil {
		t.notes.addf(p.line, "cannot tell which files and directories the program uses, so check inputs: and mkdir: in the job file: %v", p.Unread)
	}
	var values []string
	for i := 0; i < len(calls) && len(values) < maxValues; i++ {
		values = append(values, calls[i].values...)
	}
	needs := scriptdirs.New(p.Paths, values).Needs(scriptdirs.Search{
		Roots: []string{t.local(p.dir), t.local(p.home)}, Parents: maxParents, Inputs: slices.Collect(maps.Keys(p.Files)),
	})
	p.plain = p.plain && !needs.Moved && needs.Up == 0
	start := p.dir
	if needs.Up > 0 && strings.Contains(p.Names, "__file__") { // a template does not tell where its ../ starts
		start = p.home
	}
	t.reach(m, path.Join(start, strings.Repeat("../", needs.Up)))
	for _, dir := range needs.Dirs {
		m.dirs = append(m.dirs, t.fromLocal(dir))
		t.reach(m, t.fromLocal(dir))
	}
	for _, file := range t.shareable(ctx, p.line, needs.Read) {
		t.addInput(m, file)
	}
	for _, local := range needs.Perhaps {
		t.omit(t.fromLocal(local))
	}
}

// shareable returns the files at or below local paths that may become public, relative to Source.Dir. It omits the others.
func (t *translator) shareable(ctx context.Context, line uint, roots []string) (shared []string) {
	files := t.filesBelow(roots)
	ignored, err := t.ignoredByGit(ctx, slices.Collect(maps.Values(files)))
	if err != nil {
		t.notes.addf(line, "the files that the program reads were not made inputs, because git check-ignore failed: %v", err)
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if err != nil || ignored[files[file]] {
			t.omit(file)
		} else {
			shared = append(shared, file)
		}
	}
	return shared
}

// filesBelow returns the visible files at or below local paths. It maps their paths from Source.Dir to those in the project.
func (t *translator) filesBelow(roots []string) map[string]string {
	files := map[string]string{}
	for _, root := range roots {
		_ = filepath.WalkDir(root, func(local string, e fs.DirEntry, err error) error {
			switch name := t.publicName(local); {
			case err != nil || len(files) == maxCandidates:
				t.omit(t.fromLocal(root))
				return fs.SkipAll
			case e.Name()[0] == '.' || e.Name() == "__pycache__":
			case name == "":
				t.omit(t.fromLocal(local))
			case e.IsDir():
				return nil
			default:
				files[t.fromLocal(local)] = name
			}
			if e.IsDir() {
				return fs.SkipDir
			}
			return nil
		})
	}
	return files
}

// ignoredByGit returns those of the project's files that its owner has chosen not to share.
func (t *translator) ignoredByGit(ctx context.Context, names []string) (map[string]bool, error) {
	if len(names) == 0 || !fsutil.Exists(filepath.Join(t.project, ".git")) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	git := exec.CommandContext(ctx, "git", "check-ignore", "--no-index", "--stdin", "-z") // reading the index could start a hook
	git.Dir, git.Stdin, git.WaitDelay = t.project, strings.NewReader("./"+strings.Join(names, "\x00./")), time.Second
	out, err := git.Output()
	if err != nil && git.ProcessState.ExitCode() != 1 { // 1 means that none is ignored
		return nil, err
	}
	ignored := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		ignored[path.Clean(name)] = true
	}
	return ignored, nil
}

// omit records a path that tasks may need, but that is left for the user to add.
func (t *translator) omit(name string) { t.omitted[name] = true }

// addInput makes an existing file an input. Inputs are public, so it leaves directories, symbolic links, hidden files
// and files outside the project for the user to add.
func (t *translator) addInput(m *Import, file string) {
	switch info, err := os.Lstat(t.local(file)); {
	case err != nil || len(m.inputs) >= maxInputs || slices.Contains(m.inputs, file):
	case info.Mode().IsRegular() && t.publicName(t.local(file)) != "":
		m.inputs, t.inputBytes = append(m.inputs, file), t.inputBytes+uint64(info.Size())
		t.reach(m, file)
	default:
		t.omit(file)
	}
}

// publicName returns a file's path in the project, after following links. It returns "" if that is hidden or elsewhere.
func (t *translator) publicName(local string) string {
	name, inside := fsutil.Within(t.project, local)
	if name = filepath.ToSlash(name); !inside || strings.Contains("/"+name, "/.") || task.CheckPath(name) != nil {
		return ""
	}
	return name
}

// noteInputs says what becomes public, and what tasks may lack.
func (t *translator) noteInputs(m *Import) {
	if len(m.inputs) > 0 {
		t.notes.addf(0, "Inputs are public on a cluster, so remove any that are private or are old results. The command or the program seems to read %s (%s): %s.",
			terminal.Plural(len(m.inputs), "file"), quantity.BytesText(t.inputBytes), showSome(m.inputs))
	}
	for _, name := range slices.Concat(m.inputs, m.dirs, []string{"."}) {
		delete(t.omitted, name)
	}
	text := "Tasks can read only what is listed under inputs: in the job file. Add anything else that the program needs"
	if len(t.omitted) > 0 {
		text += ", perhaps " + showSome(slices.Sorted(maps.Keys(t.omitted)))
	}
	t.notes.addf(0, "%s.", text)
	if len(m.inputs) >= maxInputs {
		t.notes.addf(0, "The importer lists at most %d files, so some may be missing. List their directories under inputs: instead.", maxInputs)
	}
}

// showSome prepares a list of paths for a message.
func showSome(names []string) string {
	const most = 8
	var shown []string
	for _, name := range names[:min(most, len(names))] {
		shown = append(shown, show(name))
	}
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-most)
	}
	return strings.Join(shown, ", ")
}

// limitDirs drops the directories that the inputs create anyway, if a job cannot list all, and then any that still do not fit.
func (t *translator) limitDirs(m *Import) {
	tooMany := func() bool { return len(task.NewSetup(nil, m.dirs, "").OrZero().Dirs) > task.MaxDirs }
	if tooMany() {
		m.dirs = slices.DeleteFunc(m.dirs, func(dir string) bool {
			return slices.ContainsFunc(m.inputs, func(file string) bool { return strings.HasPrefix(file, dir+"/") })
		})
	}
	for tooMany() {
		m.dirs = m.dirs[:min(len(m.dirs)-1, task.MaxDirs)]
		t.notes.addf(0, "A job can create at most %d directories, so the program must create the others that it writes to.", task.MaxDirs)
	}
}
