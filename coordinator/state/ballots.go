package state

import (
	"iter"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// vote returns a result as validation sees it. Results of one kind all have the output of the first of them.
func (s *ballots) vote(slot uint32) validation.Vote {
	v := s.work.attempts.At(slot).vote()
	if first := s.kinds.Of(slot); first != 0 {
		v.Output = s.work.attempts.At(first).Output
	}
	return v
}

// VoteOf returns what an attempt's result counts as.
func (s *ballots) VoteOf(id task.AttemptID) validation.Vote {
	return s.vote(uint32(id))
}

// agree reports whether two results at one task count as equal.
func (s *ballots) agree(slot, other uint32) bool {
	return s.vote(slot).Agrees(s.vote(other), s.work.SpreadOf(s.work.attempts.At(slot).Stage))
}

// inForce reports whether a result counts as a vote: those of lives that are over do not, from that moment on.
func (s *ballots) inForce(slot uint32, a *Attempt) bool {
	counts := a.State == AttemptReported || a.State == AttemptValid
	if s.work.sampled(a.Stage) {
		return counts
	}
	life := s.votes.Of(slot).Life // 0: it is the referee's
	return counts && life != 0 && s.lives.At(life).State != LifeOver
}

// votesOf goes through the votes in force at a task, the latest first.
func (s *ballots) votesOf(t *Task) iter.Seq2[uint32, *Attempt] {
	return func(yield func(uint32, *Attempt) bool) {
		for slot, a := range s.work.attempts.of(t) {
			if s.inForce(slot, a) && !yield(slot, a) {
				return
			}
		}
	}
}

// votesAt counts the votes in force at a task, and says whether they agree.
func (s *ballots) votesAt(t *Task, first uint32) (votes int, agree bool) {
	agree = true
	for slot := range s.votesOf(t) {
		votes++
		agree = agree && s.agree(first, slot)
	}
	return votes, agree
}

// earliest returns the first vote in force at a task, and how many there are.
func (s *ballots) earliest(t *Task) (first uint32, votes int) {
	for slot := range s.votesOf(t) {
		first = slot
		votes++
	}
	return first, votes
}

// forgetResult drops the kind, the class, the machine and the vote of an attempt whose record goes.
func (s *ballots) forgetResult(slot uint32) {
	s.kinds.Forget(slot)
	s.classes.Forget(slot)
	s.machines.Forget(slot)
	s.forgetVote(slot)
}
