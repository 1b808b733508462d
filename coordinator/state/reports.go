package state

import (
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// report takes what a host says of one attempt. A result is binding: it is never replaced. One that comes after its
// deadline still counts where the task waits for one and the account has no other there, so that a slow machine's work
// is not thrown away.
func (s *Work) report(host task.HostID, r Report) protocol.Ack {
	slot, a := s.attempts.find(r.Attempt)
	if a == nil || a.Host != host {
		return protocol.AckGone
	}
	st := s.stages.At(a.Stage)
	late := a.State == AttemptExpired
	switch {
	case a.State == AttemptReported || a.State == AttemptValid || a.State == AttemptWrong:
		if a.State == AttemptValid && planted.Is(planted.DoubleCredit) {
			s.grant(a, st.Job)
		}
		return protocol.AckDuplicate
	case s.jobs.At(st.Job).State == JobCancelled:
		return s.giveBack(slot, protocol.FailureNone, protocol.AckCancelled)
	case s.taskReleased(a.Stage, uint64(a.Index)):
		return protocol.AckUnneeded // the release has ended the attempt
	case a.State != AttemptOpen && !late:
		return protocol.AckGone
	case r.Refused:
		s.trust.fail(a.Stage, host)
		return s.giveBack(slot, protocol.FailureProgram, protocol.AckRefused)
	case r.Failure != protocol.FailureNone:
		if r.Failure == protocol.FailureEngine {
			s.trust.fail(a.Stage, host)
		}
		return s.giveBack(slot, r.Failure, protocol.AckAccepted)
	case len(r.Refuted) > 0:
		return s.trust.refute(slot, r.Refuted)
	case late && (!s.MayHave(a.Stage, uint64(a.Index), host) || !s.mayCompute(a.Stage, uint64(a.Index), host)) && !s.isFirst(slot):
		return protocol.AckGone
	case s.Outlived(a):
		return s.giveBack(slot, protocol.FailureNone, protocol.AckUnneeded)
	}
	s.recordResult(slot, late, r)
	return protocol.AckAccepted
}

// Outlived reports whether the result of an open attempt would prove nothing any more: since its host was given the
// task, it was found out, or could read the result (T3).
func (s *Work) Outlived(a *Attempt) bool {
	if h := s.registry.hosts.At(a.Host); h.Referee == 0 && s.couldCopy(a.Stage, uint64(a.Index), h.Account) {
		return true
	}
	switch s.trust.StandingAt(a.Stage, a.Host) {
	case validation.Barred, validation.Unfit:
		return true
	case validation.Repeats:
		return s.tasks[a.Stage].tasks.At(uint64(a.Index)).State != TaskAccepted
	}
	return false
}

// giveBack ends an attempt that brought no result that counts, unless it was given up for lost already.
func (s *Work) giveBack(slot uint32, why protocol.Failure, ack protocol.Ack) protocol.Ack {
	if s.attempts.At(slot).State == AttemptOpen {
		s.attempts.Edit(slot).Failure |= why // it may be excused
		s.trust.giveUp(s.attempts.At(slot))
		s.closeAttempt(slot, AttemptReturned)
	}
	return ack
}

// possible is as much of the work that a host counted as one core can have done since it was given the task. Only where
// others cannot count the same does it matter: there is no telling otherwise how much it was.
func (s *Work) possible(a *Attempt, work uint64) uint64 {
	if s.SpreadOf(a.Stage) != validation.AnyWork {
		return work
	}
	st := s.stages.At(a.Stage)
	spec := s.specs[st.Job]
	most := uint64(validation.WorkPerCredit) // in a millisecond
	if !task.PlatformOf(spec.MeterOf(st.Level)).Native() {
		most *= 10 // no processor does ten instructions in a nanosecond
	}
	given := a.Deadline - spec.LimitsOf(st.Level).Deadline
	if a.Failure == overtaken { // its deadline was another one
		given = max(given, s.jobs.At(st.Job).Submitted)
	}
	if given <= s.cluster.Resumed { // its host went on computing during outages, which its deadline was moved over
		given -= s.cluster.Leapt - s.jobs.At(st.Job).LeaptAtStart
	}
	return min(work, uint64(max(0, s.cluster.Now-given)+1)*most)
}

func (s *Work) recordResult(slot uint32, late bool, r Report) {
	a := s.attempts.Edit(slot)
	t := s.tasks[a.Stage].tasks.Edit(uint64(a.Index))
	if late {
		t.Want -= min(t.Want, 1)
	} else {
		s.closed(slot)
		t.Open--
	}
	a.State = AttemptReported
	a.Exit, a.Work, a.Output = r.Exit, s.possible(a, r.Work), r.Output
	a.Failure = protocol.FailureNone // it may have been overtaken
	s.trails.Set(slot, r.Trail)
	s.trust.sort(slot)
	t.Reported++
	j := s.jobs.Edit(s.stages.At(a.Stage).Job)
	j.Returned++
	s.shares.arrived(j)
	s.shares.came(a, j)
	s.shares.power(a, j)
	if s.stages.At(a.Stage).Bound != 0 {
		s.trust.weigh(slot, r.Nonce)
		return
	}
	switch {
	case t.State == TaskLive:
		s.trust.weighResults(a.Stage, uint64(a.Index))
	case t.State == TaskAccepted && s.trust.unsorted(a.Stage, uint64(a.Index)):
		t.Ripe = true
	case t.State == TaskAccepted:
		// It was handed out before the verdict: it is paid like the others.
		s.trust.settle(slot, s.trust.vote(t.Accepted))
	}
	s.noteTask(a.Stage, uint64(a.Index), t)
}

// The ledger is double-entry: whatever a host gains, the project that asked for the work owes. Every change to a
// balance is one of the functions here, so that all balances together are zero at every index (C1).

// grant credits an attempt at its verdict, pending until its release.
func (s *Work) grant(a *Attempt, job task.JobNumber) {
	credit := a.Credit()
	s.registry.hosts.Edit(a.Host).Pending += credit
	s.trust.succeed(a.Stage, a.Host)
	j := s.jobs.Edit(job)
	j.Credit += credit
	if j.countsAccepted() {
		j.Counted++
		s.shares.use(a, j)
	}
	s.registry.projects.Edit(j.Project).Pending -= credit
}

// revoke takes back the credit of an attempt whose verdict does not stand any more.
func (s *Work) revoke(a *Attempt, job task.JobNumber) {
	credit := a.Credit()
	s.registry.hosts.Edit(a.Host).Pending -= credit
	j := s.jobs.Edit(job)
	j.Credit -= credit
	if j.countsAccepted() {
		j.Counted--
		s.shares.unuse(a, j)
	}
	s.registry.projects.Edit(j.Project).Pending += credit
}

// earn makes the credit of an attempt final.
func (s *Work) earn(a *Attempt, job task.JobNumber) {
	h := s.registry.hosts.Edit(a.Host)
	credit := a.Credit()
	h.Pending -= credit
	h.Earned += credit
	s.shares.holdings.add(h, heldCredit, uint64(credit))
	p := s.registry.projects.Edit(s.jobs.At(job).Project)
	p.Pending += credit
	p.Spent -= credit
}
