package task_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func proved() *task.JobSpec {
	return &task.JobSpec{
		Program: task.Digest{1}, Meter: 2, Args: []string{"{from}"}, Inputs: []task.Input{{Path: "table", Blob: task.Digest{2}, Size: 9}},
		Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100, Step: 1}}, Check: task.Check{Replicate: 1, MaxAttempts: 8},
		Limits: task.Limits{Work: 9, Memory: task.WasmPage, Wall: 1000, Deadline: 1000},
		Prove:  &task.Prove{Program: task.Digest{3}, Meter: 2, Limits: task.Limits{Work: 5, Memory: task.WasmPage, Wall: 1000, Deadline: 1000}},
	}
}

// What checks a result has the arguments and inputs of the task, and its outputs.
func TestExams(t *testing.T) {
	s := proved()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	var page []task.Exam
	for i := range uint64(3) {
		k, err := s.Task(task.JobID{1}, 0, 7*i, nil)
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, task.ExamOf(&k, task.OutputList{{Name: "stdout", Size: 5, Digest: task.Digest{9}}}))
	}
	exam := s.Examine(0, task.Exams{Count: 3, Index: task.Digest{1}})
	if err := exam.Validate(); err != nil {
		t.Fatal(err)
	}
	k, err := exam.Task(task.JobID{2}, 0, 2, task.EncodeExams(page))
	if err != nil {
		t.Fatal(err)
	}
	if k.Program != s.Prove.Program || k.Limits != s.Prove.Limits || !slices.Equal(k.Args, []string{"14"}) || len(k.Inputs) != 2 ||
		k.Inputs[0].Path != "table" || k.Inputs[1].Path != "result/stdout" || k.Inputs[1].Digest != (task.Digest{9}) {
		t.Errorf("got %+v", k)
	}
	if _, err := exam.Task(task.JobID{2}, 0, 2, task.EncodeExams(page[:2])); !errors.Is(err, task.ErrBadIndex) {
		t.Errorf("a page without the task: %v", err)
	}
	for name, change := range map[string]func(*task.JobSpec){
		"two hosts each":   func(s *task.JobSpec) { s.Check.Replicate = 2 },
		"a bound":          func(s *task.JobSpec) { s.Check.Bound = task.MaxBound },
		"no program":       func(s *task.JobSpec) { s.Prove.Program = task.Digest{} },
		"a native program": func(s *task.JobSpec) { s.Prove.Meter = task.MeterLinuxAMD64 },
		"no limits":        func(s *task.JobSpec) { s.Prove.Limits = task.Limits{} },
	} {
		s := proved()
		if change(s); !errors.Is(s.Validate(), task.ErrBadJob) {
			t.Errorf("%s beside a proof: %v", name, s.Validate())
		}
	}
}

func FuzzDecodeExams(f *testing.F) {
	k, err := proved().Task(task.JobID{1}, 0, 7, nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(task.EncodeExams([]task.Exam{{Env: []string{"A=1"}}, {}}))
	f.Add(task.EncodeExams([]task.Exam{task.ExamOf(&k, nil), {}}))
	f.Add(task.EncodeExams(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if exams, err := task.DecodeExams(b); err == nil && !bytes.Equal(task.EncodeExams(exams), b) {
			t.Errorf("%x is not the canonical form of %+v", b, exams)
		}
	})
}

func TestARevisionOfAModelFitsTheSameMachines(t *testing.T) {
	s := task.JobSpec{Forecast: task.Forecast{Work: 7, Packed: 9}, Reduce: &task.Reduce{}}
	if got := s.Examine(0, task.Exams{Count: 1}).Forecast; got != s.Forecast {
		t.Errorf("the revision of the tasks has the forecast %+v", got)
	}
	if got := s.Examine(1, task.Exams{Count: 1}).Forecast; got != (task.Forecast{}) {
		t.Errorf("the revision of the reduction has the forecast %+v", got)
	}
}
