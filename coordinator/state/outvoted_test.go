package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func newSpotCheckedJob(t *testing.T, version uint16, tasks int64) sampledJob {
	w := newWorldAt(t, version)
	for _, n := range []byte{10, 11, 20, 30, 40} { // the first two share an account
		w.host(n)
	}
	s := spec(tasks, 1)
	s.Check.Bound = task.MaxBound
	n := w.submit(s)
	job, _ := w.s.Job(n)
	return sampledJob{w, job.ID, w.s.CurrentStage(n)}
}

// computeAll has a host return the same value for those tasks in a range that it may take, and returns their number.
func (j sampledJob) computeAll(from, to uint64, value, host byte) int {
	j.apply(&state.Review{Stage: j.stage, Newcomers: true})
	var tasks []uint64
	for i := from; i < to; i++ {
		tasks = append(tasks, i)
	}
	var reports []state.Report
	for _, id := range j.give(key(host), j.stage, tasks...) {
		reports = append(reports, result(id, value))
	}
	j.report(key(host), reports...)
	return len(reports)
}

// review applies the reviews that the leader would propose, and returns their number.
func (j sampledJob) review(c state.Review) (reviews int) {
	c.Stage = j.stage
	for ; j.s.Trust.ReviewsDue(&c, j.now) > 0; reviews++ {
		j.apply(&c)
	}
	return reviews
}

func (j sampledJob) accepted(from, to uint64) (n int) {
	for i := from; i < to; i++ {
		if j.value(i) != 0 {
			n++
		}
	}
	return n
}

// outvote has hosts 20 and 30 outvote host 10 on task 0, and leaves the other tasks alone.
func (j sampledJob) outvote(value byte) {
	j.computeAll(0, 1, value, 20)
	j.computeAll(0, 1, value, 30)
}

func TestALostVoteHasUnconfirmedResultsChecked(t *testing.T) {
	j := newSpotCheckedJob(t, state.Newest, 90)
	j.computeAll(0, 30, wrong, 10)
	j.computeAll(30, 60, right, 11)
	j.computeAll(60, 90, right, 40)
	j.computeAll(1, 30, wrong, 20) // so that the lost vote completes the chunk
	j.computeAll(30, 90, right, 20)
	j.outvote(right)
	j.apply(&state.Release{Stage: j.stage})
	if j.accepted(0, 90) != 90 || j.s.Released(j.stage) > 0 || j.s.Work.Complete(j.stage) {
		t.Fatal("the results can become final before they are checked")
	}

	j.s = j.copied()
	j.review(state.Review{})
	confirmed := j.accepted(1, 60)
	if confirmed > 20 || j.accepted(60, 90) != 30 || j.convicted(10) {
		t.Fatalf("%d results of the outvoted account stand, and %d of another account", confirmed, j.accepted(60, 90))
	}
	if checks := j.computeAll(1, 90, right, 30); checks != 59-confirmed || j.accepted(30, 60) != 30 {
		t.Errorf("%d results were checked, want the %d unconfirmed ones", checks, 59-confirmed)
	}
	j.computeAll(1, 30, right, 40)
	j.review(state.Review{})
	if job, _ := j.s.Job(j.s.JobOf(j.stage)); !j.s.Work.Complete(j.stage) || job.Wrong < 20 {
		t.Errorf("the level is complete: %t; %d results were outvoted", j.s.Work.Complete(j.stage), job.Wrong)
	}
}

func TestAnOutvotedHostIsCheckedForTheRestOfTheLevel(t *testing.T) {
	for version, unchecked := range map[uint16]bool{4: true, 5: false} {
		j := newSpotCheckedJob(t, version, 100)
		j.computeAll(0, 1, wrong, 10)
		j.computeAll(99, 100, right, 40) // newcomers check nothing while some tasks are untouched
		j.outvote(right)
		j.computeAll(1, 50, right, 10)
		j.computeAll(50, 100, right, 20)
		if (j.accepted(1, 50) > 0) != unchecked || j.accepted(50, 100) < 30 {
			t.Errorf("version %d accepts %d single results of the loser, and %d of a winner", version, j.accepted(1, 50), j.accepted(50, 100))
		}
	}
}

// Colluders can outvote an honest host. That must cost it nothing, and the job at most a second result for each task.
func TestAnOutvotedHonestHostKeepsItsResults(t *testing.T) {
	const tasks = 5 * state.ChunkTasks
	j := newSpotCheckedJob(t, state.Newest, tasks)
	j.attend(protocol.MaxStay)
	j.computeAll(0, tasks, right, 10)
	j.attend(0)
	j.outvote(wrong)
	if reviews := j.review(state.Review{}); reviews != 2 || j.accepted(1, tasks) > 0 {
		t.Fatalf("after %d reviews, %d results stand unchecked; want the work spread over two reviews", reviews, j.accepted(1, tasks))
	}
	j.computeAll(1, 100, right, 40)
	j.review(state.Review{Single: true}) // nobody comes for the rest
	job, _ := j.s.Job(j.s.JobOf(j.stage))
	if !j.s.Work.Complete(j.stage) || j.value(tasks-1) != right || job.Attempts != tasks+101 {
		t.Fatalf("the level is complete: %t, after %d attempts", j.s.Work.Complete(j.stage), job.Attempts)
	}
	j.lead()
	if _, h, _ := j.s.HostByKey(key(10)); h.Valid != tasks-1 || h.Wrong > 0 {
		t.Errorf("the honest host is %+v", h)
	}
}
