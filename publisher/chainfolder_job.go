package publisher

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// JobFolder is a fetched job, as those that go on from it see it. It believes the outputs; Verify checks them.
type JobFolder struct {
	Dir      string
	Manifest *Manifest
	Spec     *task.JobSpec
	Failure  string // how the first task ended that did not end with 0; "" where there is none

	results   map[uint64]outcome    // of the last level, as they were released
	corrected map[uint64]outcome    // the right ones, where there are errata
	places    map[task.Digest]place // of their outputs

	salvaged    bool    // the results are those of a cancelled job's tasks, instead of its last level
	provisional taskSet // the salvaged results that are not final
}

// outcome is how a task ended, and the files that it left.
type outcome struct {
	exit  task.Exit
	files task.OutputList
}

// ReadJobFolder reads a folder that a fetch has finished.
func ReadJobFolder(dir string) (*JobFolder, error) { return readJobFolder(dir, false) }

// SalvageJobFolder is ReadJobFolder, and includes what the tasks of a cancelled job have finished.
func SalvageJobFolder(dir string) (*JobFolder, error) { return readJobFolder(dir, true) }

// readJobFolder can also salvage what the tasks of a cancelled job have finished, since those results will never be
// final or reduced. It does not salvage a job that was stopped because of wrong results.
func readJobFolder(dir string, salvage bool) (*JobFolder, error) {
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	m, err := readFinishedManifest(root, dir)
	if err != nil {
		return nil, err
	}
	v := verifier{root: root, report: &Report{}}
	j := &JobFolder{Dir: dir, Manifest: m, Spec: v.specification(m), results: map[uint64]outcome{}, corrected: map[uint64]outcome{}, places: map[task.Digest]place{}}
	j.salvaged = salvage && Cancelled.Is(m.State) && !m.Refuted && !m.onlyReduced()
	if err = v.report.err(); err == nil {
		err = cmp.Or(j.readProvisional(root), j.readResults(root))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return j, nil
}

func (j *JobFolder) lastLevel() uint8 {
	if j.salvaged {
		return 0
	}
	return j.Spec.Levels() - 1
}

func (j *JobFolder) readProvisional(root *os.Root) error {
	if !j.salvaged || j.Manifest.Provisional == nil {
		return nil
	}
	return readResults(root, provisionalLinesName, j.Spec.Count(0), func(l *ResultLine) error {
		j.provisional.add(l.Index)
		j.keep(storedIn(provisionalFolder(l.Index), l), j.results)
		return nil
	})
}

// keep records a result in a map, and where its outputs are.
func (j *JobFolder) keep(r stored, in map[uint64]outcome) {
	in[r.Index] = outcome{r.Exit, r.Files}
	for k, f := range r.Files {
		j.places[f.Digest] = r.places[k]
	}
}

func (j *JobFolder) readResults(root *os.Root) error {
	for level := range j.lastLevel() + 1 {
		err := eachStored(root, j.Manifest, j.Spec, level, func(original, right stored) error {
			if right.Exit != 0 && j.Failure == "" {
				j.Failure = cmp.Or(right.Why, right.Exit.String())
			}
			if level < j.lastLevel() {
				return nil
			}
			j.keep(original, j.results)
			if right.ResultLine != original.ResultLine {
				j.keep(right, j.corrected)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Result is what the job gives to others, with the right results where there are errata.
func (j *JobFolder) Result() *task.JobResult { return j.resultWith(j.corrected) }

func (j *JobFolder) resultWith(errata map[uint64]outcome) *task.JobResult {
	results := maps.Clone(j.results)
	maps.Copy(results, errata)
	r := &task.JobResult{Tasks: j.Spec.Count(j.lastLevel())}
	for _, i := range slices.Sorted(maps.Keys(results)) {
		if results[i].exit == 0 {
			r.Outputs = append(r.Outputs, task.ReduceInput{Index: i, Outputs: results[i].files})
		}
	}
	return r
}

// rowFiles returns the files of a task, or of a call in a packed task, under the names that it gave them. ok is false
// unless it has succeeded. A packed task that failed may still have successful calls.
func (j *JobFolder) rowFiles(row *table.Row) (files task.OutputList, ok bool) {
	r, found := j.results[row.Task]
	if e, corrected := j.corrected[row.Task]; corrected {
		r = e
	}
	if !row.Spec.Packed() {
		return r.files, found && r.exit == 0
	}
	dir := row.CallDir()
	at, _ := slices.BinarySearchFunc(r.files, dir, func(f task.OutputFile, name string) int { return cmp.Compare(f.Name, name) })
	for _, f := range r.files[at:] {
		name, ok := strings.CutPrefix(f.Name, dir)
		if !ok {
			break
		}
		f.Name = task.OutputDir + name
		files = append(files, f)
	}
	return files, found && (row.State == table.Final || row.State == table.Accepted)
}

// Roots are those of the job's first and last level.
func (j *JobFolder) Roots() task.RoundRoots { return j.Manifest.roots() }

func (m *Manifest) roots() task.RoundRoots {
	return task.RoundRoots{First: m.ResultRoot, Last: m.Levels[len(m.Levels)-1].Root}
}

// Blob is a file of Result.
func (j *JobFolder) Blob(in task.Input) Blob {
	return j.places[in.Blob].blob(j.Dir, task.OutputFile{Name: in.Path, Size: in.Size, Digest: in.Blob})
}

// EachResult calls fn for a level's final results in task order, with errata applied. The outputs are those in the
// result's list, or nil if the directory does not hold the level's outputs.
func (j *JobFolder) EachResult(level uint8, fn func(l *ResultLine, outputs []Blob)) error {
	return j.each(level, true, fn)
}

// EachOriginal is like EachResult, for the results as they were released. These are the ones that the roots cover.
func (j *JobFolder) EachOriginal(level uint8, fn func(l *ResultLine, outputs []Blob)) error {
	return j.each(level, false, fn)
}

func (j *JobFolder) each(level uint8, corrected bool, fn func(*ResultLine, []Blob)) error {
	root, err := fsutil.OpenFolder(j.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return eachStored(root, j.Manifest, j.Spec, level, func(r, right stored) error {
		if corrected {
			r = right
		}
		var blobs []Blob
		if j.Manifest.holds(level) {
			for k, f := range r.Files {
				blobs = append(blobs, r.places[k].blob(j.Dir, f))
			}
		}
		fn(r.ResultLine, blobs)
		return nil
	})
}

// Remarks is the beginning of what the last task of the job's reduction wrote to its standard error.
func (j *JobFolder) Remarks() string {
	file, _, err := openLocal(filepath.Join(j.Dir, reducedName, task.OutputStderr))
	if err != nil {
		return "" // it wrote nothing
	}
	defer file.Close()
	b, _ := io.ReadAll(io.LimitReader(file, 4<<10))
	return string(b)
}

// maxPrintedLine is how many bytes at the end of a result's standard output are looked at.
const maxPrintedLine = 64 << 10

// Printed is the last line that the job's result printed, if that is one task's.
func (j *JobFolder) Printed() (string, error) {
	files := copied(j)
	k := slices.IndexFunc(files, func(f task.OutputFile) bool { return f.Name == task.OutputStdout })
	if k < 0 {
		return "", nil
	}
	stdout := files[k]
	at := j.places[stdout.Digest]
	file, _, err := openLocal(filepath.Join(j.Dir, filepath.FromSlash(at.name)))
	if err != nil {
		return "", err
	}
	defer file.Close()
	end := make([]byte, min(stdout.Size, maxPrintedLine))
	_, err = file.ReadAt(end, at.offset+stdout.Size-int64(len(end)))
	return protocol.LastLine(end), err
}
