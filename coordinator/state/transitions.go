package state

import (
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Trust decides what becomes of tasks and results, and the methods here carry that out. Each keeps the counters of the
// chunk, the stage and the job, the ledger and the indexes in step, so its caller has nothing else to update.

// changeTask lets change edit a task, and then updates the indexes. Calls may be nested.
//
// The moment of that update is part of the digest: it sets Cluster.Asking, which Shares.use reads.
func (s *Work) changeTask(stage task.StageID, i uint64, change func(*Task)) {
	t := s.editTask(stage, i)
	change(t)
	s.indexTask(stage, i, t)
}

// setRipe records whether a task is waiting to be judged.
func (s *Work) setRipe(stage task.StageID, i uint64, ripe bool) {
	s.changeTask(stage, i, func(t *Task) { t.Ripe = ripe })
}

// retry asks for more attempts at a task that was judged without a verdict.
func (s *Work) retry(stage task.StageID, i uint64, more uint8) {
	s.changeTask(stage, i, func(t *Task) { t.Want, t.Ripe = t.Want+more, false })
}

// hold delays the verdict on a task that has its quorum, and sets how many attempts it wants.
func (s *Work) hold(stage task.StageID, i uint64, attempts uint8) {
	s.changeTask(stage, i, func(t *Task) { t.Want, t.Ripe = attempts, true })
}

// want sets how many attempts a task wants, and whether they must be a referee's.
func (s *Work) want(stage task.StageID, i uint64, attempts uint8, referee bool) {
	s.changeTask(stage, i, func(t *Task) { t.Want, t.Disputed = attempts, referee })
}

// accept makes the result in a slot the task's result, and calls judge to settle the task's attempts. While they are
// paid, the task still counts as waiting if it did before.
func (s *Work) accept(stage task.StageID, i uint64, slot uint32, judge func(*Task)) {
	s.changeTask(stage, i, func(t *Task) {
		t.Accepted, t.Want, t.Disputed = slot, 0, false
		t.Ripe = t.Ripe && s.trust.HasBound(stage) // with a bound, it stays ripe until its results are compared
		if t.State != TaskAccepted {
			t.State = TaskAccepted
			s.stages.Edit(stage).Accepted++
			s.countDecided(stage, i, 1)
		}
		judge(t)
	})
}

// failTask ends a task without a result.
func (s *Work) failTask(stage task.StageID, i uint64, why FailReason) {
	s.changeTask(stage, i, func(t *Task) {
		t.State, t.Fail, t.Want, t.Disputed, t.Ripe = TaskFailed, why, 0, false, false
		s.stages.Edit(stage).Failed++
		s.countDecided(stage, i, 1)
	})
}

// reopen takes back the verdict on an accepted task, with the credit for it. The task wants no attempt yet.
func (s *Work) reopen(stage task.StageID, i uint64) {
	t := s.editTask(stage, i)
	if t.State != TaskAccepted {
		return
	}
	t.State, t.Accepted = TaskLive, 0
	s.stages.Edit(stage).Accepted--
	s.countDecided(stage, i, -1)
	for slot, a := range s.attempts.of(t) {
		if a.State == AttemptValid {
			s.revoke(a)
			s.attempts.Edit(slot).State = AttemptReported
		}
	}
}

// countDecided changes the number of verdicts in a task's chunk.
func (s *Work) countDecided(stage task.StageID, i uint64, by int32) {
	s.tasks[stage].chunks.Edit(i / ChunkTasks).Decided += uint32(by)
	s.indexChunk(stage, i/ChunkTasks)
}

// settle grants the credit for a reported result that agrees with the accepted result, and rejects any other.
func (s *Work) settle(slot uint32, accepted validation.Vote) {
	vote, a := s.trust.vote(slot), s.attempts.Edit(slot)
	claim := s.claimOf(slot)
	a.settle(vote, accepted, s.SpreadOf(a.Stage))
	s.keepClaim(slot, claim)
	if a.State == AttemptWrong {
		s.reject(slot)
		s.noteOutvoted(a.Stage, a.Host)
	} else {
		s.grant(a)
	}
}

// reject marks a result as wrong. Only an old job counts that against the host, since votes prove nothing (T5).
func (s *Work) reject(slot uint32) {
	a := s.attempts.Edit(slot)
	a.State = AttemptWrong
	s.editJobOf(a.Stage).Wrong++
	if !s.sampled(a.Stage) {
		s.trust.fail(a.Stage, a.Host)
	}
}

// void stops counting a reported result, without blaming its host.
func (s *Work) void(slot uint32) {
	a := s.attempts.Edit(slot)
	a.State = AttemptVoid
	t := s.editTask(a.task())
	t.Reported--
	if t.State == TaskLive { // the indexes ignore the results of other tasks
		s.indexTask(a.Stage, uint64(a.Index), t)
	}
}
