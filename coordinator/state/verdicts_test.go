package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// raise brings the cluster to the newest version.
func (w *world) raise() { w.raiseTo(state.Newest) }

func (w *world) raiseTo(version uint16) {
	for v := w.s.Version() + 1; v <= version; v++ {
		w.must(&state.RaiseVersion{Version: v})
	}
}

// outcome is what became of a task.
func (w *world) outcome(stage task.StageID) (state.TaskState, byte) {
	t, _ := w.s.Task(stage, 0)
	if t.State != state.TaskAccepted {
		return t.State, 0
	}
	return t.State, w.s.AcceptedResult(t).Output[0]
}

// A task has its result with the entry that brings the second equal one. Nobody sends a
// verdict through the log, and whoever lied is found out at once.
func TestTheLastResultDecides(t *testing.T) {
	w := newWorld(t)
	w.raise()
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
	if v := w.s.Trust.Verdicts(10); len(v) > 0 {
		t.Errorf("the leader is to say %+v", v)
	}
}

// A job that was submitted before the cluster's version was raised waits for verdicts in
// the log to its end, also on tasks that are computed later (R3): an older program wrote
// such logs, and came to the same states.
func TestOldJobsWaitForVerdicts(t *testing.T) {
	w := newWorld(t)
	old := w.s.CurrentStage(w.submit(spec(1, 2)))
	w.raise()
	a, b := w.host(10), w.host(20)
	w.report(a, result(w.give(a, old, 0)[0], 1))
	w.report(b, result(w.give(b, old, 0)[0], 1))
	if got, _ := w.outcome(old); got != state.TaskLive {
		t.Fatalf("without a verdict the task is %v", got)
	}
	due := w.s.Trust.Verdicts(10)
	if len(due) != 1 || due[0].Winner == 0 {
		t.Fatalf("the leader is to say %+v, want one winner", due)
	}
	w.apply(&state.Judge{Verdicts: due})
	if got, value := w.outcome(old); got != state.TaskAccepted || value != 1 {
		t.Errorf("after the verdict the task is %v with %d", got, value)
	}
	w.lead()
	if j, _ := w.s.Job(w.s.JobOf(old)); j.State != state.JobDone {
		t.Error("the job has not ended")
	}
	if replay(t, w.log).Digest() != w.s.Digest() || w.copied().Digest() != w.s.Digest() {
		t.Error("R3: replaying the log gives another state")
	}
}
