package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// A ruling is a referee's result for one task, and the only thing that can convict an account. It stays with the task,
// so it also judges every result that arrives later.

// Ruling is a referee's word on a task that is not sealed.
type Ruling struct {
	protocol.Ruling `msgpack:"r"`
	Arch            string `msgpack:"a,omitempty"` // of the referee
	CPU             string `msgpack:"c,omitempty"`
	Forgiven        uint8  `msgpack:"f,omitempty"` // attempts that had been used up when the task failed
}

func (r *Ruling) vote() validation.Vote {
	return validation.Vote{Exit: r.Outcome.Exit, Output: r.Outcome.Output, Work: r.Work}
}

// rulingOf returns the result of a referee's client as a ruling.
func (s *Trust) rulingOf(a *Attempt) Ruling {
	own := protocol.Ruling{Index: uint64(a.Index), Outcome: a.outcome(), Work: a.Work}
	return Ruling{Ruling: own, Arch: s.registry.processor(a.Host)}
}

// isResult reports whether a ruling holds the referee's own result.
func (r *Ruling) isResult() bool { return r != nil && !r.Rejects && !r.Outcome.Output.IsZero() }

func byIndex(r Ruling, i uint64) int { return cmp.Compare(r.Index, i) }

// ruling returns the ruling on a task, or nil.
func (s *taskTable) ruling(stage task.StageID, i uint64) *Ruling {
	all := s.chunkAt(stage, i/ChunkTasks).Rulings
	if k, ok := slices.BinarySearchFunc(all, i, byIndex); ok {
		return &all[k]
	}
	return nil
}

func (s *taskTable) setRuling(stage task.StageID, r Ruling) {
	chunk := s.tasks[stage].chunks.Edit(r.Index / ChunkTasks)
	chunk.Rulings = slices.DeleteFunc(slices.Clone(chunk.Rulings), func(old Ruling) bool { return old.Index == r.Index })
	k, _ := slices.BinarySearchFunc(chunk.Rulings, r.Index, byIndex)
	chunk.Rulings = slices.Insert(chunk.Rulings, k, r)
}

// Exact reports whether each task of a stage has exactly one right result, whichever machine computes it.
func (s *jobTable) Exact(stage task.StageID) bool {
	return s.SpreadOf(stage) == 0 && !s.proved(stage)
}

// onTensors reports whether a stage may take a referee days for each task. The referee then recomputes single requests,
// which can prove a result wrong, but not right. Only cluster version 5 has such stages.
func (s *jobTable) onTensors(stage task.StageID) bool { return s.limitsOf(stage).Tensors > 0 }

// Rule carries out a referee's rulings.
type Rule struct {
	Request `msgpack:"q"`
	Rule    protocol.Rule `msgpack:"r"`
	// Final lists the released results that the rulings contradict, which the leader has looked up in their sheaves.
	Final []FinalResult `msgpack:"f,omitempty"`
}

// FinalResult is a released result, and the hosts that returned it. A reused result has none.
type FinalResult struct {
	Index  uint64      `msgpack:"i"`
	Hosts  []task.Key  `msgpack:"h,omitempty"`
	Output task.Digest `msgpack:"o"`
}

func (c *Rule) apply(s *State) Answer {
	stage, why := s.RefereedStage(c.Request.Key, c.Rule.Job, c.Rule.Level)
	if why != nil {
		return refusal(why)
	}
	for _, r := range c.Rule.Rulings {
		if s.Work.mayReopen(stage, r.Index) {
			s.Trust.rule(stage, Ruling{Ruling: r, Arch: c.Rule.Arch, CPU: c.Rule.CPU})
		}
	}
	for _, f := range c.Final {
		for _, key := range f.Hosts { // a sheaf does not say which CPU class a native result came from
			if host, _, ok := s.Registry.Author(key); ok && s.Work.Exact(stage) && !s.Trust.readErrata(stage) {
				s.Trust.convictAccount(stage, f.Index, host, f.Output, &Ruling{Arch: c.Rule.Arch})
			}
		}
	}
	if len(c.Final) > 0 {
		s.Work.doubt(stage, c.Final)
	}
	s.Work.tighten(stage, validation.Round(c.Rule.Round))
	return Answer{}
}

// readErrata reports whether a stage reduces wrong results, so that even an honest host's result differs from a referee's.
func (s *reviser) readErrata(stage task.StageID) bool {
	level := s.work.stages.At(stage).Level
	return level > 0 && s.Errata(s.work.jobOf(stage).Stages[level-1]) > 0
}

// mayReopen reports whether the verdict on a task can still change.
func (s *Work) mayReopen(stage task.StageID, i uint64) bool {
	return s.running(stage) && !s.certified(stage) && s.hasRecord(stage, i) && !s.taskReleased(stage, i)
}

// doubt withdraws the certificate of a stage that has wrong final results, and has the stage searched for errata.
func (s *Work) doubt(stage task.StageID, wrong []FinalResult) {
	x := s.editSampling(stage)
	x.Doubted, x.Contradicted = true, s.uncorrected(stage)
	for _, f := range wrong {
		if len(x.Contradicted) < protocol.MaxRulings && !slices.Contains(x.Contradicted, f.Index) {
			x.Contradicted = append(x.Contradicted, f.Index)
		}
	}
	if s.stageReleased(stage) {
		x.Certificate = &protocol.Certificate{Refuted: true}
	}
	s.setRevised(stage, 0)
}

// uncorrected returns the final results that a referee has contradicted, and that have no erratum yet.
func (s *Work) uncorrected(stage task.StageID) []uint64 {
	contradicted := slices.Clone(s.stages.At(stage).Sampling.Contradicted)
	return slices.DeleteFunc(contradicted, func(i uint64) bool { return s.trust.correction(stage, i) != nil })
}

// rule records a ruling and enforces it. A referee that has no answer does not overrule one that had.
func (s *Trust) rule(stage task.StageID, r Ruling) {
	t, was := s.work.taskAt(stage, r.Index), s.work.ruling(stage, r.Index)
	abstains := r.Outcome.Output.IsZero()
	if abstains && (t.State != TaskLive || was != nil && !s.needsReferee(stage, r.Index)) {
		return
	}
	if s.work.onTensors(stage) {
		if final, contradicted := s.finalResult(stage, r.Index); abstains && contradicted {
			r.Outcome, r.Rejects = *final, true
		}
		if r.Rejects && s.work.spotChecked(stage) { // drawCheck passes over tasks with rulings
			s.work.setQuorum(stage, r.Index, 2)
		}
	}
	if t.State == TaskFailed {
		r.Forgiven = t.Tries
	} else if was != nil {
		r.Forgiven = was.Forgiven
	}
	if t.reused() {
		s.distrustReused(stage)
	}
	s.work.setRuling(stage, r)
	s.enforce(stage, r.Index)
}

// distrustReused has all of a stage's reused results computed, since nothing records who had returned them.
func (s *Trust) distrustReused(stage task.StageID) {
	for _, chunk := range s.work.tasks[stage].chunks.From(0) {
		if chunk.Released || chunk.Overflow != 0 {
			continue
		}
		for _, r := range slices.Backward(chunk.Reused) {
			s.rejudge(stage, r.Index)
		}
	}
}

// enforce convicts the accounts whose results contradict the ruling on a task, and judges the task again.
func (s *Trust) enforce(stage task.StageID, i uint64) {
	r := s.work.ruling(stage, i)
	s.work.revive(stage, i)
	var wrong []uint32
	for slot, a := range s.work.attemptsAt(stage, i) {
		switch {
		case a.State != AttemptReported:
		case s.contradicts(slot, r):
			wrong = append(wrong, slot)
		case s.ConvictedAt(stage, a.Host) != nil && !s.confirms(slot, r): // an earlier ruling had confirmed it
			s.work.void(slot)
		}
	}
	s.condemn(wrong, r)
	s.rejudge(stage, i)
}

// condemn rejects some results at one task, and convicts their accounts.
func (s *Trust) condemn(slots []uint32, r *Ruling) {
	for _, slot := range slots {
		s.work.reject(slot)
	}
	for _, slot := range slots {
		a := s.work.attempts.At(slot)
		s.convictAccount(a.Stage, uint64(a.Index), a.Host, a.Output, r)
	}
}

// contradicts reports whether a ruling proves a result wrong. A native program may give other bytes on another CPU,
// and may run out of time on a slower one.
func (s *Trust) contradicts(slot uint32, r *Ruling) bool {
	a := s.work.attempts.At(slot)
	h := s.registry.hosts.At(a.Host)
	switch {
	case h.Referee != 0, a.Exit == task.ExitWorkLimit && s.work.Native(a.Stage):
		return false
	case r.Rejects:
		return r.Outcome == a.outcome()
	case !r.isResult() || s.confirms(slot, r):
		return false
	case s.work.compared(a.Stage) && a.Exit == r.Outcome.Exit, s.work.proved(a.Stage) && a.Exit == 0:
		return false // only the job's own program can tell
	}
	return !s.work.Native(a.Stage) || s.work.boincApp(a.Stage) != nil || h.Facts.CPU == r.CPU && h.Changed <= a.Deadline-s.work.limitsOf(a.Stage).Deadline
}

// confirms reports whether a referee got the same result as an attempt.
func (s *Trust) confirms(slot uint32, r *Ruling) bool {
	a := s.work.attempts.At(slot)
	return r.isResult() && a.vote().Agrees(r.vote(), s.work.SpreadOf(a.Stage))
}

// defers reports whether a live task is not for votes to decide: a referee has confirmed a result, or is to be asked.
func (s *Trust) defers(stage task.StageID, i uint64) bool {
	t, r := s.work.taskAt(stage, i), s.work.ruling(stage, i)
	for slot, a := range s.work.attempts.of(t) {
		if a.State == AttemptReported && s.confirms(slot, r) {
			if !s.unsorted(stage, i) {
				s.work.accept(stage, i, slot, s.settleAll)
				return true
			}
			// The other results may yet turn out to be equal to it.
			s.work.accept(stage, i, slot, func(*Task) { s.work.settle(slot, s.vote(slot)) })
			s.work.setRipe(stage, i, true)
			return true
		}
	}
	switch {
	case s.needsReferee(stage, i):
		s.work.setRipe(stage, i, false)
		s.refer(stage, i)
	case s.overturnsFinal(stage, i) && t.Open == 0:
		s.work.failTask(stage, i, FailDisagree) // votes cannot issue an erratum
	case s.overturnsFinal(stage, i):
		s.work.want(stage, i, 0, false)
	default:
		if t.Disputed {
			s.work.want(stage, i, 0, false)
		}
		return false
	}
	return true
}

// needsReferee reports whether a task is disputed, and a referee is present that has not had its last word.
func (s *Trust) needsReferee(stage task.StageID, i uint64) bool {
	r := s.work.ruling(stage, i)
	return (s.contested(stage, i) || s.overturnsFinal(stage, i)) && (r == nil || r.Rejects && s.work.onTensors(stage)) &&
		s.work.taskAt(stage, i).Tries < mostTries && (s.work.Attended(stage, s.cluster.Now) || s.HostMayRule(stage, i))
}

// HostMayRule reports whether the project has a client enrolled as a referee that can compute a task.
func (s *Trust) HostMayRule(stage task.StageID, i uint64) bool { return s.mayRefer(stage, i, "") }

// identical reports whether all attempts at a task have returned exactly the same result. That is the usual case, and
// much cheaper to recognise than agreement.
func (s *Attempts) identical(t *Task) bool {
	last := s.At(t.Last).vote()
	for _, a := range s.of(t) {
		if a.vote() != last {
			return false
		}
	}
	return true
}

// contested reports whether a task has two results that differ, although they should be identical.
func (s *Trust) contested(stage task.StageID, i uint64) bool {
	t := s.work.taskAt(stage, i)
	if t.Reported < 2 || s.work.attempts.identical(t) {
		return false
	}
	for slot, a := range s.votesOf(t) {
		for other, b := range s.votesOf(t) {
			if other < slot && !s.agree(slot, other) && !s.work.compared(stage) && !s.work.proved(stage) &&
				(s.work.Exact(stage) || s.work.boincApp(stage) != nil || s.registry.hosts.At(a.Host).Facts.CPU == s.registry.hosts.At(b.Host).Facts.CPU) {
				return true
			}
		}
	}
	return false
}

// overturnsFinal reports whether a task repeats a released task, and a volunteer has returned another result for it.
// If a referee has already contradicted the released result, any result counts, or a colluder could repeat the lie.
// Once a ruling at this task has rejected the released result, votes may replace it.
func (s *Trust) overturnsFinal(stage task.StageID, i uint64) bool {
	final, contradicted := s.finalResult(stage, i)
	if final == nil {
		return false
	}
	if r := s.work.ruling(stage, i); r != nil && r.Rejects && r.Outcome == *final && s.work.onTensors(stage) {
		return false
	}
	for _, a := range s.votesOf(s.work.taskAt(stage, i)) {
		if *final != a.outcome() || contradicted {
			return true
		}
	}
	return false
}

// finalResult returns the released result that a task repeats, or nil.
func (s *Trust) finalResult(stage task.StageID, i uint64) (_ *protocol.Outcome, contradicted bool) {
	j := s.work.jobOf(stage)
	if i >= uint64(len(j.Exams)) || j.Exams[i].Was == nil {
		return nil, false
	}
	return j.Exams[i].Was, slices.Contains(s.work.uncorrected(j.Of), j.Exams[i].Index)
}
