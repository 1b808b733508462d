package local

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// A task that the sandbox stops has no outputs. Its log and its rejected files are a separate record in the journal, and
// are saved apart from the results. So is the log of a task whose results leave out a stream.

func uncheckedKey(t *task.Task) task.Digest {
	return task.Sum(fmt.Append(nil, "unchecked ", t.Key()))
}

func uncheckedDir(level, index int) string {
	return fmt.Sprintf("%s/%d/%010d", publisher.UncheckedName, level, index)
}

// putUnchecked records the log and the rejected files of an outcome that has a log.
func (j *journal) putUnchecked(t *task.Task, o *sandbox.Outcome) error {
	left := cmp.Or(o.Rejected, &sandbox.Outcome{})
	add := func(name string, b []byte) {
		left.Outputs = append(left.Outputs, task.OutputFile{Name: name, Size: int64(len(b)), Digest: task.Sum(b)})
		left.Contents = append(left.Contents, b)
	}
	add(task.OutputStderr, []byte(o.Log.Stderr))
	add(task.OutputStdout, []byte(o.Log.Stdout))
	_, err := j.put(uncheckedKey(t), left)
	return err
}

// Log returns the end of what such a task printed, or nil.
func (r *Result) Log() *task.Log {
	if r.Unchecked == nil {
		return nil
	}
	return readLog(func(name string) ([]byte, error) { return io.ReadAll(r.Unchecked.Open(name)) })
}

// SavedLog is like Result.Log, for a task of level 0 in a results directory.
func SavedLog(dir string, index int) *task.Log {
	return readLog(func(name string) ([]byte, error) {
		return os.ReadFile(filepath.Join(dir, uncheckedDir(0, index), name))
	})
}

func readLog(read func(name string) ([]byte, error)) *task.Log {
	stdout, err1 := read(task.OutputStdout)
	stderr, err2 := read(task.OutputStderr)
	if err1 != nil || err2 != nil {
		return nil
	}
	return &task.Log{Stdout: string(stdout), Stderr: string(stderr)}
}

// saveUnchecked replaces the unchecked files in a results directory.
func (s source) saveUnchecked(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = root.RemoveAll(publisher.UncheckedName)
	for level, results := range s.results {
		for i, r := range results {
			if err == nil && r != nil && r.Unchecked != nil {
				err = r.Unchecked.saveOutputs(root, uncheckedDir(level, i))
			}
		}
	}
	return err
}

func (r *Result) saveOutputs(root *os.Root, dir string) error {
	for k, f := range r.Outputs {
		name := path.Join(dir, f.Name)
		if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		file, err := root.Create(name)
		if err != nil {
			return err
		}
		_, err = io.Copy(file, r.output(k))
		if err := cmp.Or(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
