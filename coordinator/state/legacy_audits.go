package state

import (
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// HasBound reports whether the job of a stage has a bound on wrong results there.
func (s *auditor) HasBound(stage task.StageID) bool { return s.work.stages.At(stage).Bound != 0 }

// boundOf returns the record of a stage's bound, or nil if the stage has no bound.
func (s *auditor) boundOf(stage task.StageID) *Bound {
	if place := s.work.stages.At(stage).Bound; place != 0 {
		return s.bounds.At(place)
	}
	return nil
}

func (s *auditor) editBound(stage task.StageID) *Bound {
	return s.bounds.Edit(s.work.stages.At(stage).Bound)
}

// addBound creates the record of a new stage's bound, and returns its index.
func (s *auditor) addBound(stage task.StageID, tasks uint64) uint32 {
	return pages.Append(&s.bounds, Bound{Stage: stage, Steering: validation.NewSteering(), Lowest: noRates(), Step: steps(tasks)})
}

// Audit returns how a task of a stage with a bound is checked, as long as there is a record of it.
func (s *auditor) Audit(stage task.StageID, i uint64) (Audit, bool) {
	if !s.HasBound(stage) || !s.work.hasRecord(stage, i) {
		return Audit{}, false
	}
	return *s.auditAt(stage, i), true
}

// auditAt returns how a task of a stage with a bound is checked.
func (s *auditor) auditAt(stage task.StageID, i uint64) *Audit {
	return s.work.tasks[stage].audits.At(i)
}

// editAudit returns how a task is checked, to be changed.
func (s *auditor) editAudit(stage task.StageID, i uint64) *Audit {
	return s.work.tasks[stage].audits.Edit(i)
}

// addAudit creates the audit of a stage's next task.
func (s *auditor) addAudit(stage task.StageID) { pages.Append(&s.work.tasks[stage].audits, Audit{}) }

// forgetAudits drops the audits, if there are any, of the sealed tasks from ≤ i < to.
func (s *auditor) forgetAudits(stage task.StageID, from, to uint64) {
	audits := &s.work.tasks[stage].audits
	pages.Drop(audits, from, min(to, audits.Len()))
}

// exempt settles a reused result without a random draw. The estimate of wrong results covers only the other tasks.
func (s *auditor) exempt(stage task.StageID, i uint64) {
	if s.HasBound(stage) {
		s.editAudit(stage, i).Settled = true
	}
}

// forgetCases takes a stage's cases out of the index.
func (s *auditor) forgetCases(stage task.StageID) {
	for _, c := range s.work.tasks[stage].cases.From(0) {
		delete(s.caseAt, caseKey{stage, c.Life})
	}
}
