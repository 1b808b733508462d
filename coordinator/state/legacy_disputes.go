package state

import (
	"slices"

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

// refuted reports whether an attempt at a released task was shown to be wrong by a referee that left no result, and is.
func (s *ballots) refuted(slot uint32, a *Attempt) bool {
	t := s.work.taskAt(a.task())
	return a.State == AttemptVoid && s.votes.Of(slot).Refuted && t.State == TaskAccepted && !s.agree(slot, t.Accepted)
}

// refuteVotes is refute for an old job.
func (s *Trust) refuteVotes(at *Attempt, slots []uint32) {
	first := s.auditAt(at.task()).First
	checked, agreed := s.checkedFirst(at.task())
	for _, k := range slots {
		if s.inForce(k, s.work.attempts.At(k)) {
			v := s.votes.Edit(k)
			v.Refuted, v.Differed = true, k == first && checked && !agreed
			s.convict(s.votes.Of(k).Life, s.finding(k, &validation.Vote{}))
		}
	}
}

// A wrong result may be no fault of the host: what runs the programs may err on one kind of processor. That is known
// where the project has a referee on such a one, and it finds the same as the host. Then nobody is struck (T5). The
// program goes to no such processor any more, and what these returned is computed again elsewhere.

// errsOn reports whether a program is known to go wrong on a host's processor.
func (s *Registry) errsOn(version task.VersionID, host task.HostID) bool {
	return slices.Contains(s.versions.At(version).Erring, s.processor(host))
}

// addErring records that a program gives wrong results on a kind of CPU, and reports whether that is new.
func (s *Registry) addErring(version task.VersionID, processor string) bool {
	v := s.versions.Edit(version)
	if slices.Contains(v.Erring, processor) {
		return false
	}
	v.Erring = append(slices.Clone(v.Erring), processor)
	return true
}

// reproduced reports whether a referee with the same processor as a host found the same at a task.
func (s *Trust) reproduced(slot uint32) bool {
	a := s.work.attempts.At(slot)
	for k, other := range s.work.attemptsAt(a.task()) {
		if s.isReferees(other) && s.registry.processor(other.Host) == s.registry.processor(a.Host) && s.agree(k, slot) {
			return true
		}
	}
	return false
}

// excuse takes a wrong result out that is the engine's fault.
func (s *Trust) excuse(slot uint32) {
	s.work.void(slot)
	a := s.work.attempts.At(slot)
	s.distrust(s.work.versionOf(a.Stage), s.registry.processor(a.Host))
	if life := s.votes.Of(slot).Life; life != 0 {
		s.votes.Edit(slot).Resolved = true
		if s.lives.At(life).State != LifeOver {
			s.endLife(life)
		}
	}
}

// distrust takes a program from a kind of processor. The lives of all such hosts with it end, as if each had been found
// out, but without a strike.
func (s *reputation) distrust(version task.VersionID, processor string) {
	if !s.registry.addErring(version, processor) {
		return
	}
	for i, l := range s.lives.From(1) {
		if l.Version == version && l.State != LifeOver && s.registry.processor(l.Host) == processor {
			s.endLife(i)
		}
	}
}
