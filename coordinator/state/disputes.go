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
	fleet := &s.registry.versions.At(s.work.versionOf(stage)).Fleet
	if lead >= 2 || votes >= mostVotes || lead > 0 && uint64(votes) >= fleet.hosts() { // there is nobody else to ask
		s.settleTask(stage, i, leader)
		return
	}
	s.await(stage, i)
}

// mostVotes is how many hosts are asked about a task at most.
const mostVotes = 8

// leader finds the result with the most votes at a task: the slot of one of them, by how many it leads, and how many
// there are.
func (s *Trust) leader(stage task.StageID, i uint64) (slot uint32, lead, votes int) {
	spread, t := s.work.SpreadOf(stage), s.work.tasks[stage].tasks.At(i)
	best, second := 0, 0
	for k := range s.votesOf(t) {
		votes++
		same, earlier := 0, false
		for m := range s.votesOf(t) {
			if s.vote(k).Agrees(s.vote(m), spread) {
				same++
				earlier = earlier || m != k && same == 1
			}
		}
		switch {
		case earlier: // its group was counted
		case same > best:
			best, second, slot = same, best, k
		default:
			second = max(second, same)
		}
	}
	return slot, best - second, votes
}

// settleTask makes one result at a task the truth: that of the referee, or the one that leads. Hosts that returned
// another one are found out.
func (s *Trust) settleTask(stage task.StageID, i uint64, slot uint32) {
	t, x := s.work.tasks[stage].tasks.Edit(i), s.editAudit(stage, i)
	truth := s.vote(slot)
	s.reopen(stage, i)
	if x.First != 0 && !truth.Agrees(s.vote(x.First), s.work.SpreadOf(stage)) {
		s.foundFirst(stage, i)
	}
	x.Settled = true
	t.Want, t.Disputed, t.Accepted, t.State = 0, false, slot, TaskAccepted
	s.work.stages.Edit(stage).Accepted++
	s.work.decided(stage, i)
	s.judgeBy(stage, i, truth)
	s.resolve(stage, i)
	s.work.noteTask(stage, i, t)
}

// judgeBy judges the results at a task of which the truth is known. It strikes whoever returned something else, unless
// it is the engine's fault (T5).
func (s *Trust) judgeBy(stage task.StageID, i uint64, truth validation.Vote) {
	spread, here := s.work.SpreadOf(stage), s.registry.processor(s.work.attempts.At(s.work.tasks[stage].tasks.At(i).Accepted).Host)
	for slot, a := range s.work.attemptsAt(stage, i) {
		switch {
		case a.State != AttemptReported:
		case s.registry.processor(a.Host) != here && !s.vote(slot).Agrees(truth, spread) && s.reproduced(slot):
			s.excuse(slot)
		default:
			life := s.votes.Of(slot).Life
			s.settle(slot, truth)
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

// convict ends the life of a host that returned a wrong result, and the one that it has begun since, if any. From now
// on none of its votes counts; the tasks that it voted on are looked at page by page (Void).
func (s *Trust) convict(life uint32, why *Finding) {
	l := *s.lives.At(life)
	if l.State == LifeOver {
		return
	}
	s.endLife(life)
	strikes := l.Strikes
	if present := s.lifeOf(l.Host, l.Version); present != life {
		strikes = max(strikes, s.lives.At(present).Strikes)
		s.endLife(present)
	}
	next := Life{Host: l.Host, Version: l.Version, Strikes: strikes + 1, State: LifeTrial, Trials: trials, Found: why, Fails: l.Fails, Next: l.Next}
	if next.Strikes >= mostStrikes {
		next.State, next.Trials = LifeBarred, 0
	}
	s.beginLife(next)
	s.registry.hosts.Edit(l.Host).Struck = l.Version
}

// finding is what there is to say of a wrong result.
func (s *Trust) finding(slot uint32, truth *validation.Vote) *Finding {
	a := s.work.attempts.At(slot)
	st := s.work.stages.At(a.Stage)
	return &Finding{
		Job: s.work.jobs.At(st.Job).ID, Level: st.Level, Index: uint64(a.Index), Returned: a.Output, Accepted: truth.Output, At: s.cluster.Now,
	}
}

// Struck is the latest finding about a host, with what it may do since: nil where there is none, or the host has made
// up for it.
func (s *Trust) Struck(id task.HostID) (*Finding, Life) {
	l, ok := s.Life(id, s.registry.hosts.At(id).Struck)
	if !ok || l.State != LifeTrial && l.State != LifeBarred {
		return nil, Life{}
	}
	return l.Found, l
}

func (s *Trust) endLife(life uint32) {
	l := s.lives.Edit(life)
	v := s.registry.versions.Edit(l.Version)
	v.Ends++
	l.State, l.End = LifeOver, v.Ends
	s.over.Put(life, l.Last != 0)
}
