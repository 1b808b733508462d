package publisher

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Gathered describes the outcome of Gathering.Write.
type Gathered struct {
	Dir       string   `json:"directory"`
	Written   int      `json:"written"`          // new files
	Unchanged int      `json:"unchanged"`        // files that already existed with the same contents
	Omitted   uint64   `json:"omitted_tasks"`    // tasks that failed or have no final result
	Conflicts []string `json:"conflicts"`        // one for each path that was not written, with the reason
	Shared    []string `json:"shared,omitempty"` // non-empty files that several tasks wrote with the same contents
	Reduced   bool     `json:"from_reduction,omitempty"`
}

// Gathering merges the files that tasks wrote. The zero value is empty.
type Gathering struct {
	// Place, if set, maps a path in a task to the path in the target directory.
	Place func(path string) string

	files   map[string]*mergedFile // by their paths below /out
	omitted uint64
	reduced bool
}

// AddJob adds the Result of the fetched job in dir.
func (g *Gathering) AddJob(dir string) error {
	job, err := ReadJobFolder(dir)
	if err != nil {
		return err
	}
	if job.Spec.Packed() {
		return g.addCalls(job)
	}
	result := job.Result()
	g.omitted += result.Tasks - uint64(len(result.Outputs))
	g.reduced = g.reduced || job.Spec.Reduce != nil
	for _, t := range result.Outputs {
		g.add(job, t.Index, t.Outputs)
	}
	return nil
}

// AddSweep adds the result of each row of a sweep that has no reduction. fetch returns the directory of a fetched job.
func (g *Gathering) AddSweep(rows []table.Row, fetch func(task.JobID) (string, error)) error {
	jobs := map[task.JobID]*JobFolder{}
	for _, row := range rows {
		if jobs[row.Job] == nil {
			dir, err := fetch(row.Job)
			if err != nil {
				return err
			}
			if jobs[row.Job], err = ReadJobFolder(dir); err != nil {
				return err
			}
		}
		if files, found := jobs[row.Job].rowFiles(&row); found {
			g.add(jobs[row.Job], row.Index, files)
		} else {
			g.omitted++
		}
	}
	return nil
}

// addCalls adds the successful calls of a packed job, including those that a local run has repeated.
func (g *Gathering) addCalls(job *JobFolder) error {
	t, _, err := ReadTable(job.Dir, table.Reader{})
	if err != nil {
		return err
	}
	dirs := map[task.JobID]string{job.Manifest.Job: job.Dir}
	for _, dir := range retryDirs(job.Dir, job.Spec) {
		retry, err := ReadJobFolder(dir)
		if err != nil {
			return err
		}
		dirs[retry.Manifest.Job] = dir
	}
	return g.AddSweep(t.Rows, func(id task.JobID) (string, error) { return dirs[id], nil })
}

// GatherPlace returns the Gathering.Place for the job, or nil. A task has a single directory, whereas a script in a
// subdirectory can write both to the current directory and beside itself.
func (f *JobFile) GatherPlace(ctx context.Context) func(string) string {
	return scriptsOf(f.job()).Outputs(ctx).Place
}

// GatherWarning returns a warning if GatherPlace cannot tell where some files belong, and otherwise "".
func (f *JobFile) GatherWarning(ctx context.Context) string {
	return scriptsOf(f.job()).Outputs(ctx).Warning
}

// pythonCache is the directory from which Python loads compiled modules in place of their source.
const pythonCache = "__pycache__"

// protectedPath matches paths that other programs may act on unnoticed, such as .git/hooks/pre-commit. It includes
// Windows short names, since GIT~1 is another name for .git.
var protectedPath = lazyregexp.New(`(?i)(^|/)(\.|(` + pythonCache + `|[^/]{1,6}~[0-9]+)/)`)

// conflict is the reason why one file cannot be gathered. Other files are not affected.
type conflict string

func (c conflict) Error() string { return string(c) }

// Write copies the files into dir, at the paths that the tasks gave them. It never replaces a file,
// follows a symbolic link below dir, or writes a hidden or executable file. If tasks wrote different contents to one
// path, that path is left out.
func (g *Gathering) Write(ctx context.Context, dir string) (Gathered, error) {
	out := Gathered{Dir: dir, Omitted: g.omitted, Reduced: g.reduced, Conflicts: []string{}}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return out, err
	}
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return out, err
	}
	defer root.Close()
	for _, name := range slices.Sorted(maps.Keys(g.files)) {
		f := g.files[name]
		if g.Place != nil {
			name = g.Place(name)
		}
		written, err := f.job.gatherFile(ctx, root, name, f)
		switch reason, isConflict := errors.AsType[conflict](err); {
		case isConflict:
			out.Conflicts = append(out.Conflicts, name+": "+string(reason))
		case err != nil:
			return out, fmt.Errorf("gathering %s: %w", filepath.Join(dir, name), err)
		case written:
			out.Written++
		default:
			out.Unchanged++
		}
		if err == nil && f.shared {
			out.Shared = append(out.Shared, name)
		}
	}
	return out, nil
}

// mergedFile is a file that at least one task wrote.
type mergedFile struct {
	task.OutputFile
	job      *JobFolder
	shared   bool   // see Gathered.Shared
	first    uint64 // the first task that wrote it
	conflict error  // set if another task wrote different contents
}

// add merges the outputs of one task.
func (g *Gathering) add(job *JobFolder, index uint64, outputs task.OutputList) {
	if g.files == nil {
		g.files = map[string]*mergedFile{}
	}
	for _, f := range outputs {
		name, isFile := strings.CutPrefix(f.Name, task.OutputDir)
		switch known := g.files[name]; {
		case !isFile:
		case known == nil:
			g.files[name] = &mergedFile{OutputFile: f, job: job, first: index}
		case known.Digest == f.Digest:
			known.shared = f.Size > 0
		case known.conflict == nil:
			known.conflict = conflict(fmt.Sprintf("tasks %d and %d wrote different contents; tasks cannot share or append to one file, so put the parameters in its name", known.first, index))
		}
	}
}

func (j *JobFolder) gatherFile(ctx context.Context, root *os.Root, name string, f *mergedFile) (written bool, err error) {
	if err := cmp.Or(ctx.Err(), task.CheckPath(name), f.conflict); err != nil {
		return false, err
	}
	if protectedPath.MatchString(name) {
		return false, conflict("hidden and reserved names are never gathered, because other programs may run such files")
	}
	if err := makeGatherDir(root, path.Dir(name)); err != nil {
		return false, err
	}
	switch info, err := root.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return true, j.copyNew(ctx, root, name, &f.OutputFile)
	case err != nil:
		return false, err
	case !info.Mode().IsRegular():
		return false, conflict(kindOf(info.Mode()) + " has this name; move it, or gather into another directory")
	}
	err = checkFile(ctx, root, name, &f.OutputFile)
	if errors.Is(err, errModified) {
		err = conflict("a different file already exists; move it, or gather into another directory")
	}
	return false, err
}

// makeGatherDir creates a directory and its parents. It refuses symbolic links, and fetched directories, which would no
// longer pass verification.
func makeGatherDir(root *os.Root, dir string) error {
	if dir == "." {
		return nil
	}
	if err := makeGatherDir(root, path.Dir(dir)); err != nil {
		return err
	}
	switch info, err := root.Lstat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return root.Mkdir(dir, 0o755)
	case err != nil:
		return err
	case !info.IsDir():
		return conflict(dir + " is a file or a symbolic link; move it, or gather into another directory")
	case isFetched(filepath.Join(root.Name(), dir)):
		return conflict(dir + " was written by --out and must stay unchanged; rename it, or gather into another directory")
	}
	return nil
}

func isFetched(dir string) bool {
	return fsutil.Exists(filepath.Join(dir, specName)) && fsutil.Exists(filepath.Join(dir, manifestName)) || IsChainFolder(dir)
}

// copyNew creates a file with the contents of an output. The file appears only once it is complete and checked.
func (j *JobFolder) copyNew(ctx context.Context, root *os.Root, name string, f *task.OutputFile) error {
	part := path.Join(path.Dir(name), ".sheaf-"+rand.Text())
	to, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = root.Remove(part) }()
	err = cmp.Or(j.copyOutput(ctx, to, f), to.Close())
	if err != nil {
		return err
	}
	err = root.Link(part, name) // unlike Rename, this fails if the file has appeared in the meantime
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fsutil.RenameIn(root, part, name) // the file system has no hard links
	}
	return err
}

func (j *JobFolder) copyOutput(ctx context.Context, to io.Writer, f *task.OutputFile) error {
	if f.Size == 0 {
		return nil
	}
	blob := j.Blob(task.Input{Path: f.Name, Blob: f.Digest, Size: f.Size})
	from, err := blob.Open(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	_, digest, err := hashing.Read(io.TeeReader(from, to))
	if err == nil && digest != f.Digest {
		return fmt.Errorf("%s: %w; fetch or run the job again with a new directory", blob.File, errModified)
	}
	return err
}

// FinalJobs returns the directories of the jobs that hold a chain's results: the last job of each of its FinalSteps. It
// returns nil unless the chain is done.
func (f *ChainFolder) FinalJobs() (dirs []string) {
	final := FinalSteps(f.Chain)
	for i, s := range f.Manifest.Steps {
		if Done.Is(f.Manifest.State) && slices.Contains(final, s.Name) {
			dirs = append(dirs, f.JobDir(i, uint32(len(s.Rounds))))
		}
	}
	return dirs
}
