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
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/hashing"
	"github.com/sheafgrid/sheaf/task"
)

// Gathered describes the outcome of JobFolder.Gather.
type Gathered struct {
	Written   int      // new files
	Unchanged int      // files that already existed with the same contents
	Omitted   uint64   // tasks that failed or have no final result
	Conflicts []string // one for each path that was not written, with the reason
}

// pythonCache is the directory from which Python loads compiled modules in place of their source.
const pythonCache = "__pycache__"

// protectedPath matches paths that other programs may act on unnoticed, such as .git/hooks/pre-commit. It includes
// Windows short names, since GIT~1 is another name for .git.
var protectedPath = regexp.MustCompile(`(?i)(^|/)(\.|(` + pythonCache + `|[^/]{1,6}~[0-9]+)/)`)

// conflict is the reason why one file cannot be gathered. Other files are not affected.
type conflict string

func (c conflict) Error() string { return string(c) }

// Gather copies the files of the job's Result into dir, at the paths that the tasks gave them. It never replaces a file,
// follows a symbolic link below dir, or writes a hidden or executable file. If tasks wrote different contents to one
// path, that path is left out.
func (j *JobFolder) Gather(ctx context.Context, dir string) (g Gathered, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return g, err
	}
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return g, err
	}
	defer root.Close()
	result := j.Result()
	g.Omitted = result.Tasks - uint64(len(result.Outputs))
	files := mergeOutputs(result)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		written, err := j.gatherFile(ctx, root, name, files[name])
		switch reason, isConflict := errors.AsType[conflict](err); {
		case isConflict:
			g.Conflicts = append(g.Conflicts, name+": "+string(reason))
		case err != nil:
			return g, fmt.Errorf("gathering %s: %w", filepath.Join(dir, name), err)
		case written:
			g.Written++
		default:
			g.Unchanged++
		}
	}
	return g, nil
}

// mergedFile is a file that at least one task wrote.
type mergedFile struct {
	task.OutputFile
	first    uint64 // the first task that wrote it
	conflict error  // set if another task wrote different contents
}

// mergeOutputs returns the files of all tasks by their paths below /out.
func mergeOutputs(result *task.JobResult) map[string]*mergedFile {
	files := map[string]*mergedFile{}
	for _, t := range result.Outputs {
		for _, f := range t.Outputs {
			name, isFile := strings.CutPrefix(f.Name, task.OutputDir)
			switch known := files[name]; {
			case !isFile:
			case known == nil:
				files[name] = &mergedFile{OutputFile: f, first: t.Index}
			case known.conflict == nil && known.Digest != f.Digest:
				known.conflict = conflict(fmt.Sprintf("tasks %d and %d wrote different contents; put the parameters in the file's name", known.first, t.Index))
			}
		}
	}
	return files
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
		return root.Rename(part, name) // the file system has no hard links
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
