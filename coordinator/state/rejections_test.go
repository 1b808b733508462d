package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// newModelJob returns a job on tensors, with the hosts of newSampledJob.
func newModelJob(t *testing.T, tasks int64, check task.Check) sampledJob {
	w := newWorld(t)
	for n := byte(10); n <= 60; n += 10 {
		w.host(n)
	}
	s := spec(tasks, 2)
	s.Program, s.Meter = task.Digest{'m'}, task.MeterTensors
	s.Limits.Tensors = 1 << 20
	s.Check = check
	w.must(&state.Publish{Request: w.request(publisher), Project: "science", App: "model", Program: s.Program, Meter: s.Meter, Size: 1000})
	n := w.submit(s)
	j, _ := w.s.Job(n)
	return sampledJob{w, j.ID, w.s.CurrentStage(n)}
}

var (
	twice       = task.Check{Replicate: 2, MaxAttempts: 8}
	spotChecked = task.Check{Replicate: 1, MaxAttempts: 8, Bound: task.BoundScale / 1000}
)

// reject has the publisher reject some values of task 0. Without any, it abstains.
func (j sampledJob) reject(values ...byte) {
	j.t.Helper()
	var rulings []protocol.Ruling
	for _, value := range values {
		rulings = append(rulings, protocol.Ruling{Outcome: ruling(0, value).Outcome, Rejects: true})
	}
	if len(values) == 0 {
		rulings = []protocol.Ruling{{}}
	}
	if err := j.rule(publisher, rulings...); err != nil {
		j.t.Fatal(err)
	}
}

func (j sampledJob) waitsForReferee() bool { return j.s.Trust.Disputes(j.stage) > 0 }

func TestWinningOneRequestDoesNotWinTheTask(t *testing.T) {
	j := newModelJob(t, 1, twice)
	j.attend(protocol.MaxStay)
	j.compute(0, 'a', 10)
	j.compute(0, 'b', 20) // right in the disputed request, and wrong in a later one
	j.reject('a')
	if !j.convicted(10) || j.convicted(20) || j.value(0) != 0 || j.waitsForReferee() {
		t.Fatal("the rejection did more or less than convict the first host")
	}
	j.reject() // the referee has read an old docket
	j.compute(0, right, 30)
	if !j.waitsForReferee() {
		t.Fatal("the second dispute did not go to the referee")
	}
	j.reject('b')
	j.compute(0, right, 40)
	if !j.convicted(20) || j.convicted(30) || j.value(0) != right {
		t.Errorf("the task has the value %d, or the wrong host is convicted", j.value(0))
	}
}

func TestVotesDecideWhatNoRequestCan(t *testing.T) {
	j := newModelJob(t, 1, twice)
	j.attend(protocol.MaxStay)
	j.compute(0, 'a', 10)
	j.compute(0, 'b', 20)
	j.reject('a', 'b')
	j.compute(0, 'c', 30)
	j.compute(0, right, 40)
	j.reject()
	j.compute(0, right, 50)
	if !j.convicted(10) || !j.convicted(20) || j.convicted(30) || j.value(0) != right {
		t.Errorf("the task has the value %d, or the wrong hosts are convicted", j.value(0))
	}
}

func TestNewHostsComputeMostOfAModelsTasksOnce(t *testing.T) {
	const tasks = 100
	j := newModelJob(t, tasks, spotChecked)
	j.attend(protocol.MaxStay)
	var once []uint64
	for i := range uint64(tasks) {
		host := byte(131 + i%50)
		if i < 50 {
			j.host(host)
		}
		j.compute(i, right, host)
		if j.value(i) == right {
			once = append(once, i)
		}
	}
	if len(once) < 85 || len(once) == tasks {
		t.Errorf("%d of %d tasks were accepted without a check, want about 95", len(once), tasks)
	}
}

func TestErrorsAndRejectedTasksOfAModelAreAlwaysChecked(t *testing.T) {
	j := newModelJob(t, 2, spotChecked)
	j.attend(protocol.MaxStay)
	failed := result(j.give(key(10), j.stage, 0)[0], wrong)
	failed.Exit = 1
	j.report(key(10), failed)
	j.compute(1, wrong, 20)
	if err := j.rule(publisher, protocol.Ruling{Index: 1, Outcome: ruling(1, wrong).Outcome, Rejects: true}); err != nil {
		t.Fatal(err)
	}
	j.compute(1, right, 30)
	if j.value(0) != 0 || j.value(1) != 0 {
		t.Errorf("the values %d and %d were accepted without a second result", j.value(0), j.value(1))
	}
}

func TestAnErratumNeedsTheFinalResultRejected(t *testing.T) {
	for name, test := range map[string]struct {
		contradicted bool
		returned     byte
		rejected     []byte
		want         byte
		convicts     bool
	}{
		"the final result is wrong":          {false, right, []byte{wrong}, right, false},
		"the new result is wrong":            {false, 'a', []byte{'a'}, 0, true},
		"both are wrong":                     {false, 'a', []byte{wrong, 'a'}, 0, true},
		"no request differs":                 {false, 'a', nil, 0, false},
		"the sample has found wrong counts":  {true, right, nil, right, false},
		"a colluder repeats what was caught": {true, wrong, nil, 0, true},
	} {
		j := newModelJob(t, 2, twice)
		j.compute(0, wrong, 10, 20)
		j.compute(1, wrong, 10, 20)
		j.lead()
		j.attend(protocol.MaxStay)
		caught := state.FinalResult{Index: 1}
		if test.contradicted {
			caught.Index = 0
		}
		j.must(&state.Rule{Request: j.request(publisher), Rule: protocol.Rule{Job: j.id}, Final: []state.FinalResult{caught}})
		j.must(&state.Revise{Stage: j.stage, Next: 1, Index: task.Digest{1}, Exams: []state.Exam{{Was: new(ruling(0, wrong).Outcome)}}})
		job, _ := j.s.Job(j.s.JobOf(j.stage))
		examination, _ := j.s.Job(job.Exam)
		exam := sampledJob{j.world, examination.ID, j.s.CurrentStage(job.Exam)}
		exam.compute(0, test.returned, 30)
		if !exam.waitsForReferee() {
			t.Fatalf("%s: the referee was not asked", name)
		}
		exam.reject(test.rejected...)
		if exam.value(0) != test.want || exam.convicted(30) != test.convicts || exam.waitsForReferee() {
			t.Errorf("%s: the value is %d, and the host's conviction is %t", name, exam.value(0), exam.convicted(30))
		}
	}
}
