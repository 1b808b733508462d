package publisher

import (
	"bytes"
	"cmp"
	"compress/gzip"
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
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Gathered describes the outcome of Gathering.Write.
type Gathered struct {
	Dir       string   `json:"directory"`
	Written   int      `json:"written"`          // new files
	Unchanged int      `json:"unchanged"`        // files that already existed with the same contents
	Omitted   uint64   `json:"omitted_tasks"`    // tasks that failed or have no result to gather
	Conflicts []string `json:"conflicts"`        // one for each path that was not written, with the reason
	Shared    []string `json:"shared,omitempty"` // non-empty files that several tasks wrote with the same contents
	Joined    []string `json:"joined,omitempty"` // files that consist of the parts that tasks wrote
	Reduced   bool     `json:"from_reduction,omitempty"`

	// Provisional counts the gathered tasks whose results are not final, because their job was cancelled.
	Provisional uint64 `json:"provisional_tasks,omitempty"`
}

// Gathering merges the files that tasks wrote. The zero value is empty.
type Gathering struct {
	// Place, if set, maps a path in a task to the path in the target directory.
	Place func(path string) string

	files       map[string]*mergedFile // by their paths below /out
	omitted     uint64
	provisional uint64
	reduced     bool
}

// AddJob adds the Result of the fetched job in dir. For a cancelled job, it adds all tasks that have succeeded.
func (g *Gathering) AddJob(dir string) error {
	job, err := readJobFolder(dir, true)
	if err != nil {
		return err
	}
	if job.Spec.Packed() || retryDirs(dir, job.Spec) != nil {
		return g.addCalls(job)
	}
	result := job.Result()
	g.omitted += result.Tasks - uint64(len(result.Outputs))
	g.reduced = g.reduced || job.lastLevel() > 0
	for _, t := range result.Outputs {
		g.add(job, t.Index, t.Index, t.Outputs)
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
			if jobs[row.Job], err = readJobFolder(dir, true); err != nil {
				return err
			}
		}
		if files, found := jobs[row.Job].rowFiles(&row); found {
			g.add(jobs[row.Job], row.Task, row.Index, files)
		} else {
			g.omitted++
		}
	}
	return nil
}

// addCalls adds the successful rows of a job, including those that a local run has repeated.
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

// Outputs says where the job's files belong when they are gathered. A task has a single directory, whereas a script in a
// subdirectory can write both to the current directory and beside itself.
func (f *JobFile) Outputs(ctx context.Context) software.Outputs {
	return scriptsOf(f.job()).Outputs(ctx)
}

// pythonCache is the directory from which Python loads compiled modules in place of their source.
const pythonCache = "__pycache__"

// isHidden reports whether a name starts with a dot. Such files hold secrets, and settings that other programs obey
// unasked, so they neither leave nor enter a user's directory. The exception is the metadata of a Zarr store.
func isHidden(name string) bool {
	return strings.HasPrefix(name, ".") && !slices.Contains([]string{".zarray", ".zattrs", ".zgroup", ".zmetadata"}, name)
}

// isProtectedDir reports whether other programs may act unnoticed on the files in a directory, as they do in .git. That
// includes Windows short names, since GIT~1 is another name for .git.
func isProtectedDir(name string) bool {
	stem := strings.TrimRight(name, "0123456789")
	isShort := stem != name && strings.HasSuffix(stem, "~") && utf8.RuneCountInString(stem) <= len("PROGRA~")
	return strings.HasPrefix(name, ".") || strings.EqualFold(name, pythonCache) || isShort
}

// conflict is the reason why one file cannot be gathered. Other files are not affected.
type conflict string

func (c conflict) Error() string { return string(c) }

// Write copies the files into dir, at the paths that the tasks gave them. It never replaces a file,
// follows a symbolic link below dir, or writes a hidden or executable file. If tasks wrote different contents to one
// path, that path is left out, unless the job has a task.JobSpec.Part and the file's format can be joined.
func (g *Gathering) Write(ctx context.Context, dir string) (Gathered, error) {
	out := Gathered{Dir: dir, Omitted: g.omitted, Provisional: g.provisional, Reduced: g.reduced, Conflicts: []string{}}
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
		if f.parts != nil && g.omitted > 0 {
			f.conflict = conflict("it would have gaps, because some tasks have failed or not finished; gather again once all have succeeded")
		}
		written, err := f.gather(ctx, root, name)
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
		} else if err == nil && len(f.parts) > 1 {
			out.Joined = append(out.Joined, name)
		}
	}
	return out, nil
}

// mergedFile is a file that at least one task wrote.
type mergedFile struct {
	taskFile
	parts    []taskFile // set if the file is joined from them
	shared   bool       // see Gathered.Shared
	first    uint64     // the first task that wrote it
	conflict error      // set if another task wrote different contents
}

// add merges the outputs of the job's task i, which messages call by its index in the sweep.
func (g *Gathering) add(job *JobFolder, i, index uint64, outputs task.OutputList) {
	if job.provisional.has(i) {
		g.provisional++
	}
	if g.files == nil {
		g.files = map[string]*mergedFile{}
	}
	for _, f := range outputs {
		name, isFile := strings.CutPrefix(f.Name, task.OutputDir)
		if f.Name == task.OutputStdout && printsResults(job.Spec, outputs) {
			name, isFile = printedName, true
		}
		switch known := g.files[name]; {
		case !isFile:
		case job.Spec.Part > 0 && (join.Can(name) || join.IsLog(name)):
			g.files[name] = cmp.Or(known, &mergedFile{})
			g.files[name].parts = append(g.files[name].parts, taskFile{f, job})
		case known == nil:
			g.files[name] = &mergedFile{taskFile: taskFile{f, job}, first: index}
		case known.Digest == f.Digest && ruleFor(job.Spec, f.Name) < 0:
			known.shared = f.Size > 0
		case known.conflict == nil && job.Spec.Part > 0:
			known.conflict = conflict(fmt.Sprintf("tasks %d and %d each wrote it from their part of the input, and %s", known.first, index, join.OnlyKinds))
		case known.conflict == nil:
			known.conflict = conflict(fmt.Sprintf("tasks %d and %d wrote different contents; tasks cannot share or append to one file, so put the parameters in its name", known.first, index))
		}
	}
}

// printedName is the file in which printed results are gathered.
const printedName = "stdout.txt"

// printsResults reports whether the results of a split are what its tasks print. The test of the split shows that,
// unless there is only one task.
func printsResults(spec *task.JobSpec, outputs task.OutputList) bool {
	if spec.Part == 0 || spec.Count(0) > 1 {
		return ruleFor(spec, task.OutputStdout) >= 0
	}
	return !slices.ContainsFunc(outputs, func(f task.OutputFile) bool { return isResultFile(f.Name) })
}

// isResultFile reports whether an output is a file other than a log.
func isResultFile(name string) bool {
	return strings.HasPrefix(name, task.OutputDir) && !join.IsLog(name)
}

func (f *mergedFile) gather(ctx context.Context, root *os.Root, name string) (written bool, err error) {
	if err := cmp.Or(ctx.Err(), task.CheckPath(name), f.conflict); err != nil {
		return false, err
	}
	if dir, file := path.Split(name); isHidden(file) || slices.ContainsFunc(strings.Split(dir, "/"), isProtectedDir) {
		return false, conflict("hidden and reserved names are never gathered, because other programs may run or obey such files")
	}
	if f.parts != nil {
		sum := hashing.New()
		if err := f.copy(ctx, sum); err != nil {
			return false, err
		}
		f.Size, f.Digest = sum.Size, sum.Digest()
	}
	if err := makeGatherDir(root, path.Dir(name)); err != nil {
		return false, err
	}
	switch info, err := root.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return true, f.copyNew(ctx, root, name)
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

// copyNew creates the file. It appears only once it is complete and checked.
func (f *mergedFile) copyNew(ctx context.Context, root *os.Root, name string) error {
	part := path.Join(path.Dir(name), ".sheaf-"+rand.Text())
	to, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = root.Remove(part) }()
	err = cmp.Or(f.copy(ctx, to), to.Close())
	if err != nil {
		return err
	}
	err = root.Link(part, name) // unlike Rename, this fails if the file has appeared in the meantime
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fsutil.RenameIn(root, part, name) // the file system has no hard links
	}
	return err
}

// ruleFor returns the index of an output in the job's Joins, or -1.
func ruleFor(spec *task.JobSpec, name string) int {
	return slices.IndexFunc(spec.Joins, func(j task.Join) bool { return j.Name == name })
}

func (f *mergedFile) copy(ctx context.Context, to io.Writer) (unread error) {
	if f.parts == nil {
		return f.taskFile.copy(ctx, to)
	} else if len(f.parts) == 1 {
		return f.parts[0].copy(ctx, to)
	}
	err := f.parts[0].join(to, func(yield func([]byte) bool) {
		for i := 0; i < len(f.parts) && unread == nil; i++ {
			var part []byte
			part, unread = f.parts[i].read(ctx)
			if len(part) > 0 && !yield(part) {
				return
			}
		}
	})
	err = cmp.Or(unread, err)
	if misfit, ok := errors.AsType[join.Misfit](err); ok {
		return conflict(misfit)
	}
	return err
}

// join writes the parts of a file, of which f is the first.
func (f taskFile) join(to io.Writer, parts join.Parts) error {
	rule, err := f.rule(parts)
	if err != nil {
		return err
	}
	if !join.IsZipped(f.Name) {
		return join.Write(to, rule, parts)
	}
	zipped := gzip.NewWriter(to)
	return cmp.Or(join.Write(zipped, rule, parts), zipped.Close())
}

func (f taskFile) rule(parts join.Parts) (task.Join, error) {
	if join.IsLog(f.Name) {
		return task.Join{Name: f.Name}, nil
	}
	spec := f.job.Spec
	if k := ruleFor(spec, f.Name); k >= 0 {
		return spec.Joins[k], nil
	}
	return join.Untested(f.Name, spec.Part, parts)
}

// read returns the contents of a part, as they are joined.
func (f taskFile) read(ctx context.Context) ([]byte, error) {
	part := bytes.NewBuffer(make([]byte, 0, f.Size+bytes.MinRead)) // with less room, it doubles to read the end
	if err := f.copy(ctx, part); err != nil {
		return nil, err
	}
	return join.Unzip(f.Name, part.Bytes())
}

// taskFile is an output in the directory of a fetched job.
type taskFile struct {
	task.OutputFile
	job *JobFolder
}

func (f taskFile) copy(ctx context.Context, to io.Writer) error {
	if f.Size == 0 {
		return nil
	}
	blob := f.job.Blob(task.Input{Path: f.Name, Blob: f.Digest, Size: f.Size})
	from, err := blob.Open(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	changed := fmt.Errorf("%s: %w; fetch or run the job again with a new directory", blob.File, errModified)
	_, err = io.Copy(to, pace.Interruptible(ctx, CheckedOutput(from, f.OutputFile, changed)))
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
