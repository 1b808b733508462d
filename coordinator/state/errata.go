package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// What is released stays, but a referee may contradict it later. When the job has ended, the results that may be wrong are
// computed again by a job of the cluster's own, and each one that turns out differently is announced as an erratum. The
// tasks of the reduction that read such a result are then computed again too, up to the last level.

// Revise begins that for a stage, or goes on with it: one examination holds so many results. Without any, there is
// nothing to be computed.
type Revise struct {
	Stage task.StageID `msgpack:"s"`
	Next  uint64       `msgpack:"n"`           // the tasks below this one were looked through
	Exams []Exam       `msgpack:"e,omitempty"` // by index
	Index task.Digest  `msgpack:"x"`           // of the pages with its tasks (task.EncodeExams)
	Again bool         `msgpack:"a,omitempty"` // in old logs: only restart the search, because more hosts were caught
}

// Erratum is a released result that turned out to be wrong.
type Erratum struct {
	Index uint64           `msgpack:"i"`
	Was   protocol.Outcome `msgpack:"w"`
	Now   protocol.Outcome `msgpack:"n"`
}

// Correction says where the right result is of a released task whose own turned out to be wrong: it is that of a task
// of an examination.
type Correction struct {
	Stage task.StageID     `msgpack:"s"`
	Index uint64           `msgpack:"i"`
	Exam  task.JobNumber   `msgpack:"e"`
	Task  uint64           `msgpack:"t"`
	Now   protocol.Outcome `msgpack:"n"` // what it is
}

func (c *Revise) apply(s *State) (_ Answer) {
	s.Work.revise(c)
	return
}

func (s *Work) revise(c *Revise) {
	n := len(c.Exams)
	if c.Again && s.stages.Names(c.Stage) && s.trust.outdated(c.Stage) {
		st := s.stages.Edit(c.Stage)
		st.Before = st.AsOf
		s.setRevised(c.Stage, 0)
		return
	}
	if c.Again || !s.stages.Names(c.Stage) || !s.trust.unrevised.Has(c.Stage) || n > task.MaxExams || n > 0 && c.Index.IsZero() {
		return
	}
	st := s.stages.Edit(c.Stage)
	if c.Next <= st.Revised || c.Next > st.Count {
		return
	}
	for _, e := range c.Exams {
		if e.Index >= c.Next || e.Host >= s.registry.hosts.Len() {
			return
		}
	}
	if st.Revised == 0 {
		st.AsOf = s.programOf(c.Stage).Ends
	}
	s.setRevised(c.Stage, c.Next)
	if n > 0 {
		s.beginExam(c.Stage, s.versionOf(c.Stage), c.Exams, c.Index)
	}
}

// setRevised records how many of a stage's released results were searched for wrong results.
func (s *Work) setRevised(stage task.StageID, tasks uint64) {
	st := s.stages.Edit(stage)
	st.Revised = tasks
	s.advanced(st.Job)
}

// toRevise reports whether released results of a stage are to be looked through now: those of level 0 for hosts that
// were found out, those above for results that they read.
func (s *reviser) toRevise(stage task.StageID) bool {
	st := s.work.stages.At(stage)
	j := s.work.jobs.At(st.Job)
	if st.Revised == st.Count || j.State != JobDone || j.Exam != 0 || s.work.compared(stage) || s.work.isForgotten(st.Job) {
		return false
	}
	if j.Converted && (s.work.spotChecked(stage) || s.readErrata(stage)) { // the old rules owe it these searches
		return true
	}
	if j.Sampled() {
		return s.work.Exact(stage) && (st.Sampling.Doubted || s.readErrata(stage))
	}
	if st.Level == 0 {
		return st.Bound != 0
	}
	below := s.work.stages.At(j.Stages[st.Level-1])
	return below.Revised == below.Count && s.readErrata(stage)
}

// jobAdvanced updates the indexes of examinations and revisions. Work.advanced calls it.
func (s *reviser) jobAdvanced(job task.JobNumber) {
	s.examined.Put(job, s.work.jobs.At(job).Exam != 0)
	for _, stage := range s.work.jobs.At(job).Stages {
		s.unrevised.Put(stage, s.toRevise(stage))
	}
}

// Revising reports whether a finished job's results are being searched for errata.
func (s *reviser) Revising(job task.JobNumber) bool {
	return s.work.jobs.At(job).State == JobDone && !s.settled(job)
}

// NextUnrevised finds the first stage, from the given one on, whose released results must be searched for errata now.
func (s *reviser) NextUnrevised(from task.StageID) (task.StageID, bool) {
	for stage := range s.unrevised.From(from) {
		if s.work.sampled(stage) { // an old job waits to be converted
			return stage, true
		}
	}
	return 0, false
}

// correct announces what a revision found.
func (s *reviser) correct(stage task.StageID, exam task.JobNumber, exams []Exam, errata []Erratum) {
	st := s.work.stages.At(stage)
	for _, e := range errata {
		k := slices.IndexFunc(exams, func(x Exam) bool { return x.Index == e.Index })
		if k < 0 || e.Was == e.Now {
			continue
		}
		now := e.Now
		if known := s.correction(stage, e.Index); known != nil && known.Now == now {
			continue
		}
		s.indexErratum(pages.Append(&s.errata, Correction{Stage: stage, Index: e.Index, Exam: exam, Task: uint64(k), Now: now}))
		if j := s.work.jobs.At(st.Job); int(st.Level)+1 < len(j.Stages) {
			s.work.setRevised(j.Stages[st.Level+1], 0) // what was made of it is to be made anew
		}
		privacy := s.work.specs[st.Job].Private
		e.Was.Output, now.Output = privacy.Conceal(e.Was.Output), privacy.Conceal(now.Output)
		s.log.add(&protocol.AnnouncedErratum{
			Job: s.work.jobs.At(st.Job).ID, Level: st.Level, Task: e.Index, Was: e.Was, Now: &now,
			By:       &protocol.TaskName{Job: s.work.jobs.At(exam).ID, Task: uint64(k)},
			Evidence: task.Sum(append(task.Leaf(e.Index, e.Was.Exit, e.Was.Output), task.Leaf(e.Index, now.Exit, now.Output)...)),
		})
	}
}

// indexErratum adds a correction to the index, replacing any older correction of the same task.
func (s *reviser) indexErratum(place uint32) {
	c := s.errata.At(place)
	known := s.errataOf[c.Stage]
	k := slices.IndexFunc(known, func(p uint32) bool { return s.errata.At(p).Index == c.Index })
	if k < 0 {
		s.errataOf[c.Stage] = append(known, place)
		return
	}
	known[k] = place
}

// correction returns the newest correction of a task, or nil.
func (s *reviser) correction(stage task.StageID, i uint64) *Correction {
	for _, p := range s.errataOf[stage] {
		if c := s.errata.At(p); c.Index == i {
			return c
		}
	}
	return nil
}

// Errata returns how many released results of a stage turned out to be wrong.
func (s *reviser) Errata(stage task.StageID) uint64 { return uint64(len(s.errataOf[stage])) }

// Corrections calls fn for each of them, from one of them on, until it returns false.
func (s *reviser) Corrections(stage task.StageID, from uint64, fn func(*Correction) bool) {
	for _, place := range s.errataOf[stage][min(from, s.Errata(stage)):] {
		if !fn(s.errata.At(place)) {
			return
		}
	}
}
