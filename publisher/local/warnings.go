package local

import (
	"bytes"
	"io"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// maxWarningScan limits how much of a task's standard error is searched.
const maxWarningScan = 1 << 20

// Warnings counts the successful tasks that wrote a line such as "RuntimeWarning: overflow" to standard error.
type Warnings struct {
	Tasks int
	First string // the first such line of the earliest task

	job    *Job
	level  uint8
	index  uint64
	buffer bytes.Buffer
}

// Add examines a task's result. It reads nothing if the task's standard error is empty.
func (w *Warnings) Add(p Progress) error {
	if p.Result.Exit != 0 {
		return nil
	}
	w.buffer.Reset()
	_, err := w.buffer.ReadFrom(io.LimitReader(p.Result.Open(task.OutputStderr), maxWarningScan))
	for line := range bytes.Lines(w.buffer.Bytes()) {
		if !bytes.Contains(line, []byte("Warning: ")) {
			continue
		}
		if w.Tasks == 0 || p.job == w.job && p.Level == w.level && p.Index < w.index {
			w.First, w.job, w.level, w.index = quantity.Clip(string(bytes.TrimSpace(line)), 400), p.job, p.Level, p.Index
		}
		w.Tasks++
		break
	}
	return err
}
