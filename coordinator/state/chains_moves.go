package state

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/protocol/rounds"
	"github.com/sheafgrid/sheaf/task"
)

// MoveKind is what a step needs of the leader.
type MoveKind uint8

// The kinds, by the commands that answer them.
const (
	MoveBegin MoveKind = iota + 1 // BeginRound, or StopChain where the results are empty or too large
	MoveEnd                       // EndRound
	MoveStop                      // StopChain
)

// Move is what is due at one step.
type Move struct {
	Kind   MoveKind
	Step   StepNumber
	Spec   *task.Step
	Round  uint32       // that is to begin or end
	Errata uint32       // of the whole cluster: what was read before a further one is read again
	Reads  []Source     // the results to be read
	Kept   []task.Input // with MoveBegin: what the round before read of other jobs, which comes before Reads
	Stop   task.Stop    // with MoveStop
}

// Source is a job whose result a round reads.
type Source struct {
	Name string         // of a link, or task.PreviousRound
	Job  task.JobNumber // 0: it has not begun
	Stop task.Stop      // names it as the cause, but has no Cause

	id     task.JobID // of the job or chain that is to blame
	state  JobState   // of its step or chain, where it has one
	marked bool
}

// Events rises whenever Moves may have changed. It is no part of the digest, and begins anew with Restore.
func (s *Chains) Events() uint64 { return s.events + s.work.events }

// Running are the chains that run, the oldest first. The caller must not keep or change the list.
func (s *Chains) Running() []ChainNumber { return s.running }

// Moves is what is due in all chains.
func (s *Chains) Moves() (due []Move) {
	for _, number := range s.running {
		for step := range s.Steps(number) {
			if m, ok := s.move(step); ok {
				due = append(due, m)
			}
		}
	}
	return due
}

// move is what is due at a step, if anything is.
func (s *Chains) move(step StepNumber) (m Move, due bool) {
	if !s.steps.Has(step) || s.steps.At(step).Done || s.chainOf(step).State != JobRunning {
		return m, false
	}
	if s.cluster.Unconfirmed { // the step may read a job whose owner no longer shares it
		return m, false
	}
	x := s.index[step]
	m = Move{Step: step, Spec: x.spec, Round: uint32(len(x.rounds)), Errata: s.trust.errata.Len()}
	last := s.lastRound(x)
	if last != nil && !last.Ended {
		return s.endMove(m, last.Job)
	}
	owner := s.work.registry.accounts.At(s.chainOf(step).Account).Key
	withdrawn := func(l task.Link) bool { return m.Round == 0 && !s.archive.state.MayFollow(owner, x.spec, l) }
	if !s.work.registry.MayPublish(owner) || slices.ContainsFunc(x.spec.After, withdrawn) {
		m.Kind, m.Stop = MoveStop, task.Stop{Cause: task.StopNotAllowed, Step: x.spec.Name}
		return m, true
	}
	m.Kind, m.Round = MoveBegin, m.Round+1
	m.Reads, due = s.sources(step, m.Round), true
	for i, from := range m.Reads {
		cause, final := s.fitness(from, x.spec)
		m.Reads[i].Stop, due = s.sourceStop(cause, step, m.Round, from), due && final
		if cause != 0 {
			m.Kind, m.Stop = MoveStop, m.Reads[i].Stop
			return m, true
		}
	}
	if last != nil {
		m.Kept = slices.DeleteFunc(slices.Clone(s.work.specs[last.Job].Results), func(in task.Input) bool {
			return strings.HasPrefix(in.Path, task.ResultsDir+"/"+task.PreviousRound+"/")
		})
	}
	return m, due
}

// endMove is what is due at a step whose last round has not ended.
func (s *Chains) endMove(m Move, job task.JobNumber) (_ Move, due bool) {
	switch failed := rounds.Failed(m.Spec, s.work.FailedInPart(job)); {
	case s.work.jobs.At(job).State == JobCancelled:
		m.Kind, m.Stop = MoveStop, s.ownStop(task.StopCancelled, m.Step, m.Round)
	case failed != 0:
		m.Kind, m.Stop = MoveStop, s.ownStop(failed, m.Step, m.Round)
	case s.trust.settled(job):
		m.Kind, m.Reads = MoveEnd, []Source{{Job: job}}
	}
	return m, m.Kind != 0
}

// fitness says why nothing can go on from a source, or else whether its result is final.
func (s *Chains) fitness(from Source, step *task.Step) (cause task.StopCause, final bool) {
	switch {
	case from.marked:
		return task.StopCorrected, false
	case from.state == JobCancelled || from.state == JobStopped:
		return task.StopCancelled, false
	case from.state == JobRunning:
		return 0, false
	}
	cause = rounds.SourceFailed(step, s.work.FailedInPart(from.Job))
	return cause, cause == 0 && s.trust.settled(from.Job)
}

// sources are the results that a round reads and the round before has not.
func (s *Chains) sources(step StepNumber, round uint32) (all []Source) {
	x := s.index[step]
	if round > 1 {
		return []Source{s.fromRound(task.PreviousRound, s.rounds.At(x.rounds[round-2]), JobDone)}
	}
	for i, l := range x.spec.After {
		all = append(all, s.fromLink(l, x.after[i]))
	}
	return all
}

// fromLink is the source that a link names; within is the step, if it is one of the same chain.
func (s *Chains) fromLink(l task.Link, within StepNumber) Source {
	if l.Job.IsZero() {
		state := JobRunning
		if s.steps.At(within).Done {
			state = JobDone
		}
		return s.fromRound(l.Name, s.lastRound(s.index[within]), state)
	}
	if number, ok := s.numbers[l.Job]; ok {
		chain := s.chains.At(number)
		return s.fromRound(l.Name, s.lastRound(s.index[chain.First+chain.Steps-1]), chain.State)
	}
	if stub, ok := s.archive.Find(l.Job); ok {
		return Source{Name: l.Name, id: l.Job, state: stub.State}
	}
	job := s.work.numbers[l.Job]
	round := &Round{Job: job}
	if s.Began(job) {
		round = s.rounds.At(s.uses[job][0])
	}
	return s.fromRound(l.Name, round, s.work.jobs.At(job).State)
}

func (s *Chains) fromRound(name string, r *Round, state JobState) Source {
	if r == nil {
		return Source{Name: name, state: state}
	}
	return Source{Name: name, Job: r.Job, id: s.work.jobs.At(r.Job).ID, state: state, marked: r.Marked}
}

// ownStop blames the job of a round.
func (s *Chains) ownStop(cause task.StopCause, step StepNumber, round uint32) task.Stop {
	x := s.index[step]
	return task.Stop{Cause: cause, Step: x.spec.Name, Round: min(round, x.spec.Rounds), Job: s.work.jobs.At(s.rounds.At(x.rounds[round-1]).Job).ID}
}

// sourceStop blames what a round reads.
func (s *Chains) sourceStop(cause task.StopCause, step StepNumber, round uint32, from Source) task.Stop {
	if round > 1 {
		return s.ownStop(cause, step, round-1)
	}
	return task.Stop{Cause: cause, Step: s.index[step].spec.Name, Source: from.Name, Job: from.id}
}

// settled reports whether a job is done, and none of its results is being computed again for an erratum.
func (s *reviser) settled(job task.JobNumber) bool {
	j := s.work.jobs.At(job)
	return j.State == JobDone && j.Exam == 0 && !slices.ContainsFunc(j.Stages, s.unrevised.Has)
}

// FailedInPart reports whether a released level of a job has tasks that did not end with 0, or should not have.
func (s *Work) FailedInPart(job task.JobNumber) bool {
	return slices.ContainsFunc(s.jobs.At(job).Stages, func(id task.StageID) bool {
		st := s.stages.At(id)
		return s.stageReleased(id) && st.Errors+st.Failed > 0 ||
			slices.ContainsFunc(s.trust.errataOf[id], func(place uint32) bool { return s.trust.errata.At(place).Now.Exit != 0 })
	})
}

// mayTakeOver reports whether a job is done and kept, and would end no better if it ran again: no attempts ran out, and no error
// rests on one host's word. Nor may any result rest on a site that has been removed.
func (s *jobTable) mayTakeOver(job task.JobNumber) bool {
	j := s.jobs.At(job)
	return j.State == JobDone && !s.isForgotten(job) && s.stillTrusted(j) && !slices.ContainsFunc(j.Stages, func(id task.StageID) bool {
		st := s.stages.At(id)
		return st.Failed > 0 || st.Errors > 0 && s.checkOf(id).Replicate < confirmed
	})
}
