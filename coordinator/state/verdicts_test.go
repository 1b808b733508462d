package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// outcome is what became of a task.
func (w *world) outcome(stage task.StageID) (state.TaskState, byte) {
	t, _ := w.s.Task(stage, 0)
	if t.State != state.TaskAccepted {
		return t.State, 0
	}
	return t.State, w.s.AcceptedResult(t).Output[0]
}

// A task has its result with the entry that brings the second equal one.
func TestTheLastResultDecides(t *testing.T) {
	w := newWorld(t)
	stage := w.s.CurrentStage(w.submit(spec(1, 2)))
	a, b, liar := w.host(10), w.host(20), w.host(30)
	w.report(a, result(w.give(a, stage, 0)[0], 1))
	w.report(liar, result(w.give(liar, stage, 0)[0], 2))
	if got, _ := w.outcome(stage); got != state.TaskLive {
		t.Fatalf("one says this, one that, and the task is %v", got)
	}
	id := w.give(b, stage, 0) // a third is asked
	if len(id) != 1 {
		t.Fatal("two differ, and nobody else is asked")
	}
	w.report(b, result(id[0], 1))
	if got, value := w.outcome(stage); got != state.TaskAccepted || value != 1 {
		t.Errorf("two of three agree on 1, and the task is %v with %d", got, value)
	}
	if j, _ := w.s.Job(w.s.JobOf(stage)); j.Wrong != 1 {
		t.Errorf("%d results are wrong, want the liar's", j.Wrong)
	}
}
