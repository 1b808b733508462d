package task_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func specWith(setup *task.Setup) task.JobSpec {
	blob := task.Sum([]byte("x"))
	return task.JobSpec{
		Program: blob, Meter: 1, Inputs: []task.Input{{Path: "a", Blob: blob, Size: 1}}, Setup: setup,
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 9, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 1},
		Limits: task.Limits{Work: 1, Memory: task.WasmPage, Wall: 1000, Deadline: 1000},
	}
}

func TestSetupIsPartOfATaskAndOfItsRevision(t *testing.T) {
	keys := map[task.Digest]bool{}
	for _, setup := range []*task.Setup{nil, {Env: []string{"a={index}"}}, {Env: []string{"a={{index}}"}}, {Dirs: []string{"a"}}, {Archive: "a"}} {
		spec := specWith(setup)
		made, err := spec.Task(task.JobID{}, 0, 7, nil)
		if err := errors.Join(err, spec.Validate()); err != nil || keys[made.Key()] {
			t.Fatalf("%+v: %v; its key is that of another task: %t", setup, err, keys[made.Key()])
		}
		keys[made.Key()] = true
		revision := spec.Examine(0, task.Exams{Count: 1, Index: spec.Program})
		again, err := revision.Task(task.JobID{}, 0, 0, task.EncodeExams([]task.Exam{task.ExamOf(&made, nil)}))
		if err := errors.Join(err, revision.Validate()); err != nil || again.Key() != made.Key() {
			t.Errorf("a revision has %+v, want %+v (%v)", again.Setup, made.Setup, err)
		}
	}
}

func TestSetupEncoding(t *testing.T) {
	step := task.Step{Rounds: 3, Job: specWith(task.NewSetup([]string{"A={round}-{index}"}, []string{"./b/c/"}, "a"))}
	step.Round(1, nil) // must leave the step unchanged
	made, err := step.Round(2, nil).Task(task.JobID{}, 0, 7, nil)
	if got, want := string(made.Setup.Append(nil)), "\x01\x05A=2-7\x02\x01b\x03b/c\x01a"; err != nil || got != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestInvalidSetupsAreRefused(t *testing.T) {
	setups := []*task.Setup{{}, {Archive: "b"}, {Dirs: []string{"a/b"}}, {Dirs: []string{"a", "A"}}, {Env: []string{"A=1", "A=2"}}}
	for _, variable := range []string{"A", "=1", "1A=", "A-B=1", "{index}=1", "A={x}", "A=\x00", "PWD=/", "A=" + strings.Repeat("{to}", 2000)} {
		setups = append(setups, &task.Setup{Env: []string{variable}})
	}
	for _, dir := range []string{"", "/", "/a/b", "../a"} {
		setups = append(setups, task.NewSetup(nil, []string{dir}, ""))
	}
	for _, setup := range setups {
		if spec := specWith(setup); !errors.Is(spec.Validate(), task.ErrBadJob) {
			t.Errorf("%.40v was accepted", *setup)
		}
	}
}
