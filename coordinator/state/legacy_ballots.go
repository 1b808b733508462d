package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// In an old job with a bound, each vote belongs to a life of its host, and to the epoch in which its lot was drawn.

// leader finds the result with the most votes at a task: the slot of one of them, by how many it leads, and how many
// there are.
func (s *ballots) leader(stage task.StageID, i uint64) (slot uint32, lead, votes int) {
	t := s.work.taskAt(stage, i)
	best, second := 0, 0
	for k := range s.votesOf(t) {
		votes++
		same, earlier := 0, false
		for m := range s.votesOf(t) {
			if s.agree(k, m) {
				same++
				earlier = earlier || m != k && same == 1
			}
		}
		switch {
		case earlier: // its group was counted
		case same > best:
			second = best
			best = same
			slot = k
		default:
			second = max(second, same)
		}
	}
	return slot, best - second, votes
}

// link puts a vote behind the others of its life.
func (s *ballots) link(slot uint32, v Vote) {
	l := s.lives.Edit(v.Life)
	v.Older = l.Last
	if l.Last != 0 {
		s.votes.Edit(l.Last).Newer = slot
	}
	l.Last = slot
	s.votes.Set(slot, v)
	s.epochs.enter(v.Epoch)
}

// unlink takes a vote out of the list of its life, before it is forgotten or void.
func (s *ballots) unlink(slot uint32) {
	v := s.votes.Of(slot)
	if v.Newer != 0 {
		s.votes.Edit(v.Newer).Older = v.Older
	} else if l := s.lives.At(v.Life); l.Last == slot {
		s.lives.Edit(v.Life).Last = v.Older
	}
	if v.Older != 0 {
		s.votes.Edit(v.Older).Newer = v.Newer
	}
	w := s.votes.Edit(slot)
	w.Newer, w.Older = 0, 0
	s.over.Put(v.Life, s.voidable(v.Life))
}

// forgetVote takes a result out of its life and its epoch, if it took part in the lottery.
func (s *ballots) forgetVote(slot uint32) {
	v := s.votes.Of(slot)
	if v.Life == 0 {
		return
	}
	s.unlink(slot)
	s.votes.Forget(slot)
	s.epochs.forget(v.Epoch)
}

// disclose lets the publisher read a result that was accepted at a stage with a bound. It may have to be checked later,
// so it stays hidden where the publisher's machines may be the only ones left for that.
func (s *Trust) disclose(stage task.StageID, i uint64) {
	j := s.work.jobOf(stage)
	if j.ShowsProvisional() && (s.registry.dispensable(j.Account) || s.work.returnedBy(stage, i, j.Account)) {
		s.work.tasks[stage].audits.Edit(i).Disclosed = true
	}
}

// returnedBy reports whether an account has returned a result of a task.
func (s *Work) returnedBy(stage task.StageID, i uint64, account task.AccountID) bool {
	for _, a := range s.attemptsAt(stage, i) {
		if a.hasResult() && s.registry.hosts.At(a.Host).Account == account {
			return true
		}
	}
	return false
}

// countInland counts a task that was accepted because several results agree.
func (s *Trust) countInland(stage task.StageID, t *Task) {
	var first task.Region
	var seen, known, abroad bool
	for _, a := range s.votesOf(t) {
		country := s.registry.hosts.At(a.Host).Facts.Region.Country()
		abroad = abroad || seen && country != first
		first = country
		seen = true
		known = known || country != ""
	}
	if !known {
		return
	}
	b := s.editBound(stage)
	b.Checked++
	if !abroad {
		b.Inland++
	}
}

// announceVerdict says that a host was found out by a wrong result, in a job with a bound. It is told with the release
// of the task: before, nobody may know what others returned (T3).
func (s *Trust) announceVerdict(a *Attempt) {
	st := s.work.stages.At(a.Stage)
	if st.Bound == 0 {
		return
	}
	evidence := task.Sum(s.work.appendLeaf(task.Leaf(uint64(a.Index), a.Exit, a.Output), a.Stage, uint64(a.Index)))
	s.log.add(&protocol.AnnouncedVerdict{
		Host: s.registry.hosts.At(a.Host).Key, Program: s.work.programOf(a.Stage).announcedFor(s.work.specs[st.Job]),
		Job: s.work.jobOf(a.Stage).ID, Level: st.Level, Task: uint64(a.Index),
		Evidence: s.work.specs[st.Job].Private.Conceal(evidence),
	})
}

// revisable is for how long after its end a job's results are looked through again.
const revisable task.Millis = 30 * charter.Day

// outdated reports whether hosts were found out since the released results of a stage were looked through.
func (s *reviser) outdated(stage task.StageID) bool {
	st := s.work.stages.At(stage)
	j := s.work.jobs.At(st.Job)
	return st.Bound != 0 && j.State == JobDone && j.Exam == 0 && st.Revised == st.Count && s.cluster.serviceTime()-j.ended() < revisable && !s.work.compared(stage) &&
		s.work.programOf(stage).Ends > st.AsOf && !s.work.isForgotten(st.Job)
}
