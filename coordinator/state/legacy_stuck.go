package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/validation"
)

// Tasks of an old job with a bound could wait for a referee that had left, or, in a small fleet, for one more host when
// all had returned their results.

// stopWaitingForChecks is the part of StopWaiting that concerns such tasks.
func (s *Trust) stopWaitingForChecks(c *StopWaiting) {
	if s.standInsDue(c.Stage) {
		s.appointStandIns(c.Stage)
	}
	i, ok := s.refereeLeft(c.Stage, 0)
	for n := uint32(0); ok && n < c.Most; n++ {
		s.judgeVotes(c.Stage, i)
		i, ok = s.refereeLeft(c.Stage, i+1)
	}
	i, ok = s.nobodyLeft(c.Stage, 0)
	for n := uint32(0); ok && n < c.Most; n++ {
		s.settleForLess(c.Stage, i)
		i, ok = s.nobodyLeft(c.Stage, i+1)
	}
}

// awaitsChecks reports whether a stage with a bound only lacks further results, which nobody is computing.
func (s *Trust) awaitsChecks(stage task.StageID) bool {
	st, x := s.work.stages.At(stage), s.work.index[stage]
	return st.Bound != 0 && st.Cursor == st.Count && x.open == 0 && x.wanting > 0
}

// refereeLeft finds the first task of a stage, from a number on, that waits for a referee that is not there.
func (s *Trust) refereeLeft(stage task.StageID, from uint64) (uint64, bool) {
	for {
		i, ok := s.work.Waiting(stage, from, validation.Settles)
		if !ok || !s.HasBound(stage) {
			return 0, false
		}
		if _, more := s.nextReferee(stage, i); !more {
			return i, true
		}
		from = i + 1
	}
}

// nobodyLeft finds the first task of a stage, from a number on, that waits for a further result which nobody who is
// there may bring. Several have returned theirs; where as many say one thing as another, somebody may still come until
// a day after their deadlines.
func (s *Trust) nobodyLeft(stage task.StageID, from uint64) (uint64, bool) {
	if !s.awaitsChecks(stage) {
		return 0, false
	}
	st := s.work.stages.At(stage)
	eligible := s.work.mayTake
	if !task.IsImage2(s.work.specs[st.Job].Meter) { // older logs also waited for hosts of the wrong class or region (R3)
		eligible = s.work.MayHave
	}
	there, few := s.there(stage)
	for i, ok := s.work.Waiting(stage, from, validation.Checks); ok && few; i, ok = s.work.Waiting(stage, i+1, validation.Checks) {
		if _, lead, votes := s.leader(stage, i); votes < 2 || lead == 0 && !s.undecidable(stage, i) {
			continue
		}
		if !slices.ContainsFunc(there, func(host task.HostID) bool { return eligible(stage, i, host) }) {
			return i, true
		}
	}
	return 0, false
}

// tieWait is how long after the deadlines somebody is waited for who decides.
const tieWait task.Millis = charter.Day

// undecidable reports whether nobody has come to decide a task for long.
func (s *Trust) undecidable(stage task.StageID, i uint64) bool {
	for _, a := range s.work.attemptsAt(stage, i) {
		if s.cluster.Now < a.Deadline+tieWait {
			return false
		}
	}
	return true
}

// settleForLess takes the results that there are of a task for enough.
func (s *Trust) settleForLess(stage task.StageID, i uint64) {
	slot, lead, votes := s.leader(stage, i)
	s.editAudit(stage, i).Need = uint8(votes)
	switch lead {
	case 0:
		s.work.failTask(stage, i, FailDisagree)
	case votes:
		s.judgeVotes(stage, i)
	default:
		s.settleTask(stage, i, slot)
	}
}
