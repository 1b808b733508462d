package state

import (
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// dispute decides a task whose votes disagree: the referee does, or, where there is none, further votes until one
// result leads.
func (s *Trust) dispute(stage task.StageID, i uint64) {
	if _, more := s.nextReferee(stage, i); more {
		s.refer(stage, i)
		return
	}
	if ruling := s.refereeResult(stage, i); ruling != 0 {
		s.settleTask(stage, i, ruling)
		return
	}
	leader, lead, votes := s.leader(stage, i)
	fleet := &s.work.programOf(stage).Fleet
	if lead >= 2 || votes >= mostVotes || lead > 0 && uint64(votes) >= fleet.hosts() { // there is nobody else to ask
		s.settleTask(stage, i, leader)
		return
	}
	s.await(stage, i)
}

// mostVotes is how many hosts are asked about a task at most.
const mostVotes = 8

// settleTask makes one result at a task the truth: that of the referee, or the one that leads. Hosts that returned
// another one are found out.
func (s *Trust) settleTask(stage task.StageID, i uint64, slot uint32) {
	x := s.editAudit(stage, i)
	truth := s.vote(slot)
	s.work.reopen(stage, i)
	if x.First != 0 && !s.agree(slot, x.First) {
		s.foundFirst(stage, i)
	}
	x.Settled = true
	s.work.accept(stage, i, slot, func(*Task) {
		s.judgeBy(stage, i, truth)
		s.resolve(stage, i)
	})
}

// judgeBy judges the results at a task of which the truth is known. It strikes whoever returned something else, unless
// it is the engine's fault (T5).
func (s *Trust) judgeBy(stage task.StageID, i uint64, truth validation.Vote) {
	spread, here := s.work.SpreadOf(stage), s.registry.processor(s.work.attempts.At(s.work.taskAt(stage, i).Accepted).Host)
	for slot, a := range s.work.attemptsAt(stage, i) {
		switch {
		case a.State != AttemptReported:
		case s.registry.processor(a.Host) != here && !s.vote(slot).Agrees(truth, spread) && s.reproduced(slot):
			s.excuse(slot)
		default:
			life := s.votes.Of(slot).Life
			s.work.settle(slot, truth)
			switch wrong := s.work.attempts.At(slot).State == AttemptWrong; {
			case life == 0: // the referee's
			case wrong:
				s.convict(life, s.finding(slot, &truth))
			case s.lives.At(life).State != LifeOver:
				s.confirm(life)
			}
		}
	}
}

// finding is what there is to say of a wrong result.
func (s *Trust) finding(slot uint32, truth *validation.Vote) *Finding {
	a := s.work.attempts.At(slot)
	st := s.work.stages.At(a.Stage)
	return &Finding{
		Job: s.work.jobs.At(st.Job).ID, Level: st.Level, Index: uint64(a.Index), Returned: a.Output, Accepted: truth.Output, At: s.cluster.Now,
	}
}
