package state

import (
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// A result is provisional from its verdict to its release, and for good if its job is cancelled in between. The job's
// publisher may read it. The publisher's machines could then return it without computing, so from that moment on they
// have no part in the task (T3). A referee is the exception: it casts no vote, and is shown the others' results anyway.

// provisionalSince is the version of the cluster from which on jobs go by these rules.
const provisionalSince = 2

// ShowsProvisional reports whether the job's publisher may read results before their release.
func (j *Job) ShowsProvisional() bool { return j.Rules >= provisionalSince && j.Of == 0 }

// disclosed reports whether the publisher can read a result of a task that has a record, or could at some time.
func (s *Work) disclosed(stage task.StageID, i uint64) bool {
	st := s.stages.At(stage)
	known := s.taskAt(stage, i).State == TaskAccepted
	if st.Bound != 0 { // where a verdict may be taken back
		x := s.trust.auditAt(stage, i)
		known = x.Disclosed || x.Settled
	}
	return known && s.jobs.At(st.Job).ShowsProvisional()
}

// couldCopy reports whether an account may know the result of a task without computing it.
func (s *Work) couldCopy(stage task.StageID, i uint64, account task.AccountID) bool {
	return account == s.jobOf(stage).Account && s.disclosed(stage, i)
}

// provisional reports whether a task has a verdict that its publisher may read, and nobody else.
func (s *Work) provisional(stage task.StageID, i uint64) bool {
	if !s.hasRecord(stage, i) {
		return false
	}
	j, t := s.jobOf(stage), s.taskAt(stage, i)
	switch {
	case t.State == TaskLive || !j.ShowsProvisional() || s.taskReleased(stage, i):
		return false
	case t.State == TaskFailed:
		return true
	}
	if x, ok := s.trust.Audit(stage, i); ok && !x.Settled && !s.trust.inForce(t.Accepted, s.attempts.At(t.Accepted)) {
		return false // its host was found out
	}
	return j.State == JobCancelled || s.disclosed(stage, i)
}

// Provisional is the provisional results that have records, of the tasks from ≤ i < to, in the form of a sheaf of these
// tasks; nil if there is none.
func (s *Work) Provisional(stage task.StageID, from, to uint64, room *SheafRoom) *sheaves.Sheaf {
	among := func(i uint64) bool { return s.provisional(stage, i) }
	for i := from; i < to; i++ {
		if among(i) {
			return s.gatherRange(stage, from, to, room, among)
		}
	}
	return nil
}
