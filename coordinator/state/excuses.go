package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A task fails when max_attempts are used up. Accounts cost nothing, so an attempt that cost its host nothing must not
// use one up: it is excused. An excused attempt keeps its record, and is not among the task's Tries.
//
//   - What a host dropped or left to others says nothing of the task, and is always excused.
//   - A failure counts if its host is believed, or had the task for as long as it may run.
//   - Of all other failures at a task one counts in each deadline, as if one machine had stayed silent. So a task that
//     fails everywhere ends, also where everybody is new.

// Word is what the leader makes of a host that brings back tasks without results.
type Word uint8

// What a host's word is worth.
const (
	WordUnweighed Word = 0 // nothing is excused
	WordBelieved  Word = 1 // it has returned more results than it lost, or somebody vouched for it
	WordDoubted   Word = 2
)

// excusedMark stands in the Failure of an excused attempt, whose record has no byte to spare.
const excusedMark protocol.Failure = 0x80

// Excused reports whether the attempt did not use up one of its task's.
func (a *Attempt) Excused() bool { return a.Failure&excusedMark != 0 }

// keptExcused is how many excused attempts of a task keep their records, about.
const keptExcused = 16

// weighFailure excuses the attempt of a report without a result, unless that counts.
func (s *Work) weighFailure(host task.HostID, r Report, word Word) {
	slot, a := s.attempts.find(r.Attempt)
	if a == nil || a.Host != host || a.State != AttemptOpen {
		return
	}
	limits := s.limitsOf(a.Stage)
	switch {
	case r.Failure == protocol.FailureWall && s.cluster.Now-(a.Deadline-limits.Deadline) >= limits.Wall:
	case r.Failure != protocol.FailureAbandoned && word == WordBelieved:
	case s.failedLately(a.task()):
		s.excuse(slot)
	}
}

// failedLately reports whether a failure counts at a task whose deadline has not come yet.
func (s *taskTable) failedLately(stage task.StageID, i uint64) bool {
	for _, a := range s.attemptsAt(stage, i) {
		if a.State == AttemptReturned && !a.Excused() && a.Deadline > s.cluster.Now {
			return true
		}
	}
	return false
}

// excuse takes an open attempt out of its task's Tries. The caller closes it.
func (s *Work) excuse(slot uint32) {
	a := s.attempts.Edit(slot)
	a.Failure |= excusedMark
	s.editTask(a.task()).Tries--
	s.editJobOf(a.Stage).Excused++
}

// makeRoom forgets the oldest excused attempt at a task that has many, as if it had never been handed out: tasks can be
// dropped without end, and a sheaf holds task.MaxAttempts of each.
func (s *Work) makeRoom(job task.JobNumber, t *Task) {
	var oldest, behind, later uint32 // behind is the attempt that followed the oldest
	excused := 0
	for slot, a := range s.attempts.of(t) {
		if a.Excused() {
			oldest, behind = slot, later
			excused++
		}
		later = slot
	}
	if excused == 0 || excused < keptExcused && excused+int(t.Tries) < task.MaxAttempts {
		return
	}
	if previous := s.attempts.At(oldest).Previous; behind == 0 {
		t.Last = previous
	} else {
		s.attempts.Edit(behind).Previous = previous
	}
	s.forgetAttempt(oldest)
	j := s.jobs.Edit(job)
	j.Attempts, j.Excused = j.Attempts-1, j.Excused-1
}
