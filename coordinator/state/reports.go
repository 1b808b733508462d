package state

import (
	"cmp"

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
	late := a.State == AttemptExpired
	switch {
	case a.State == AttemptReported || a.State == AttemptValid || a.State == AttemptWrong:
		if a.State == AttemptValid && planted.Is(planted.DoubleCredit) {
			s.grant(a)
		}
		return protocol.AckDuplicate
	case s.jobOf(a.Stage).State == JobCancelled:
		return s.giveBack(slot, protocol.FailureNone, protocol.AckCancelled)
	case s.taskReleased(a.task()):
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
	case s.trust.changedClass(slot), s.trust.movedWithinSite(slot):
		if !late {
			s.excuse(slot) // such a change costs the host nothing, so it must not use up the task's attempts
		}
		return s.giveBack(slot, protocol.FailureNone, protocol.AckUnneeded)
	case late && !s.mayTake(a.Stage, uint64(a.Index), host) && !s.isFirst(slot):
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
		return s.taskAt(a.task()).State != TaskAccepted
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

// possible returns as much of the work that a host counted as one core can have done since it was given the task. Only where
// others cannot count the same does it matter: there is no telling otherwise how much it was. A BOINC application's work is fixed.
func (s *jobTable) possible(a *Attempt, work uint64) uint64 {
	if app := s.boincApp(a.Stage); app != nil {
		return app.Work
	}
	if s.SpreadOf(a.Stage) != validation.AnyWork {
		return work
	}
	most := uint64(validation.WorkPerCredit) // in a millisecond
	if !s.Native(a.Stage) {
		most *= 10 // no processor does ten instructions in a nanosecond
	}
	given := a.Deadline - s.limitsOf(a.Stage).Deadline
	if a.Failure&^excusedMark == overtaken { // its deadline was another one
		given = max(given, s.jobOf(a.Stage).Submitted)
	}
	if given <= s.cluster.Resumed { // its host went on computing during outages, which its deadline was moved over
		given -= s.cluster.Leapt - s.jobOf(a.Stage).LeaptAtStart
	}
	return min(work, uint64(max(0, s.cluster.Now-given)+1)*most)
}

// recordResult stores the result of an attempt, and has it judged.
func (s *Work) recordResult(slot uint32, late bool, r Report) {
	a := s.attempts.Edit(slot)
	s.changeTask(a.Stage, uint64(a.Index), func(t *Task) {
		if late {
			t.Want -= min(t.Want, 1)
		} else {
			s.closed(slot)
			t.Open--
		}
		if a.Excused() { // its batch host has come back; see freeIfEnded
			t.Tries++
			s.editJobOf(a.Stage).Excused--
		}
		a.State = AttemptReported
		a.Exit, a.Work, a.Output = r.Exit, s.possible(a, r.Work), r.Output
		a.Failure = protocol.FailureNone // it may have been overtaken
		s.trails.Set(slot, r.Trail)
		if u := s.uploads.Of(slot); u.List != "" && (!s.compared(a.Stage) || u.files().Digest() != r.Output) {
			s.uploads.Forget(slot)
		}
		t.Reported++
		s.countResult(a)
		s.countClaim(slot, 1)
		s.trust.judgeResult(slot, t, r.Nonce)
	})
}

// countResult counts a new result for its job. The electricity of an examination counts for the job that it checks.
func (s *Work) countResult(a *Attempt) {
	j, h := s.editJobOf(a.Stage), s.registry.hosts.At(a.Host)
	s.cluster.Day.Results++
	j.Returned++
	j.Moved = s.cluster.Now
	switch {
	case !j.countsAccepted():
		j.Used += s.shares.use(a, j.Project)
	case h.Paid():
		j.Credible++
	}
	if j.Of != 0 {
		j = s.editJobOf(j.Of)
	} else if j.Terms.First == 0 {
		j.Terms.First = s.cluster.Now
	}
	work := max(1, a.Work/validation.WorkPerCredit)
	j.Work += work
	j.Carbon += work * uint64(cmp.Or(h.Grams, usualGrams))
}
