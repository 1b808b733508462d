package task_test

import (
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestStandardInputIsPartOfATask(t *testing.T) {
	blob := task.Sum([]byte("x"))
	spec := task.JobSpec{
		Program: blob, Meter: 1, Inputs: []task.Input{{Path: "a", Blob: blob, Size: 1}, {Path: "b", Blob: blob, Size: 1}},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 1},
		Limits: task.Limits{Work: 1, Memory: task.WasmPage, Wall: 1000, Deadline: 1000},
	}
	keys := map[task.Digest]bool{}
	for _, spec.Stdin = range []string{"", "a", "b"} {
		made, err := spec.Task(task.JobID{}, 0, 0, nil)
		if err := errors.Join(err, spec.Validate()); err != nil || keys[made.Key()] {
			t.Fatalf("stdin %q: %v; its key is that of another task: %t", spec.Stdin, err, keys[made.Key()])
		}
		keys[made.Key()] = true

		revision := spec.Examine(0, task.Exams{Count: 1, Index: blob})
		again, err := revision.Task(task.JobID{}, 0, 0, task.EncodeExams([]task.Exam{task.ExamOf(&made, nil)}))
		if err != nil || again.Key() != made.Key() {
			t.Errorf("stdin %q: a revision computes %+v, not %+v (%v)", spec.Stdin, again, made, err)
		}
	}
	if spec.Stdin = "c"; !errors.Is(spec.Validate(), task.ErrBadJob) {
		t.Error("a standard input that is no input was accepted")
	}
}
