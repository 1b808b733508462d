package sandbox

import (
	"errors"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/task"
)

// StaysOnDisk reports whether a task may read one of its inputs from an InputFile.File. Small inputs are copied anyway,
// and an archive has to be unpacked.
func StaysOnDisk(setup *task.Setup, path string, size int64) bool {
	return setup.HasWorkspace() && size >= task.PiecesFrom && path != setup.Archive
}

// ShareFile prepares a file of a private cache for InputFile.File. It gives the file the mode and date that inputs have
// in an image, so that programs see the same on every machine.
func ShareFile(path string) error {
	return errors.Join(os.Chmod(path, 0o555), os.Chtimes(path, time.Now(), imagedir.FixedDate()))
}

// IsShared reports whether ShareFile has prepared a file. Its date then says nothing about its use, and must not change.
func IsShared(info os.FileInfo) bool { return info.Mode()&0o100 != 0 }

// diskFiles returns the File of each input that has one.
func (r *Request) diskFiles() (files []string) {
	for _, in := range r.Inputs {
		if in.File != "" {
			files = append(files, in.File)
		}
	}
	return files
}

func (r *Request) checkWorkspace() error {
	if r.Setup.HasWorkspace() && !r.native() {
		return badRequest("only native programs can have a workspace")
	}
	for _, in := range r.Inputs {
		if in.pieced() && r.Setup.HasWorkspace() || in.onDisk() && !StaysOnDisk(r.Setup, in.Path, in.Size) {
			return badRequest("the input %.80q cannot be read from where it is", in.Path)
		}
	}
	return nil
}

// dropsStream reports whether the task's results leave out standard output or error.
func (r *Request) dropsStream() bool {
	w := r.Setup.Space()
	return !w.Counts(task.OutputStdout) || !w.Counts(task.OutputStderr)
}
