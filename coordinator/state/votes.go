package state

import (
	"iter"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Where a job has a bound on wrong results, a task is computed once, and by others only if its result was drawn for
// that (T4) or somebody was found out. All votes in force agree, or a referee is asked, or else further hosts. So no
// verdict has to be chosen: it follows from what was reported, here and at once.

// weigh takes a result at a task of a stage with a bound.
func (s *Trust) weigh(slot uint32, nonce uint64) {
	a := s.work.attempts.At(slot)
	stage, i := a.Stage, uint64(a.Index)
	if s.registry.hosts.At(a.Host).Referee != 0 {
		if s.work.tasks[stage].audits.At(i).Settled || s.work.tasks[stage].tasks.At(i).State == TaskFailed {
			s.judgeVotes(stage, i)
		} else {
			s.dispute(stage, i)
		}
		return
	}
	life := s.live(a.Host, s.work.versionOf(stage))
	place := s.lives.At(life).Tenure
	stratum := s.appear(life)
	s.link(slot, Vote{Nonce: nonce, Life: life, Place: place, Epoch: s.cluster.Epoch})
	s.editBound(stage).Results++
	if x := s.work.tasks[stage].audits.At(i); x.First == 0 && !x.Settled && s.work.tasks[stage].tasks.At(i).State != TaskFailed {
		s.draw(slot, stratum)
	}
	s.judgeVotes(stage, i)
	s.steer(stage)
}

// draw draws the lot of a result that is the first one in force at its task.
func (s *Trust) draw(slot uint32, stratum uint8) {
	a := s.work.attempts.At(slot)
	st := s.work.stages.At(a.Stage)
	lot := s.epochs.lots().Draw(&validation.Entry{
		Job: s.work.jobs.At(st.Job).ID, Level: st.Level, Index: uint64(a.Index), Attempt: attemptID(slot, a),
		Host: s.registry.hosts.At(a.Host).Key, Exit: a.Exit, Output: a.Output, Nonce: s.votes.Of(slot).Nonce,
	})
	b := s.editBound(a.Stage)
	x := Audit{First: slot, Lot: lot.Check, Rate: b.Steering.Rates[stratum], Stratum: stratum, Need: 1, Sampled: lot.Sample < validation.SampleRate}
	if x.Lot < x.Rate {
		x.Need += b.Steering.Depth[stratum]
	}
	s.editAudit(a.Stage, uint64(a.Index)).restart(x)
	b.Steering.Window.Count(stratum)
	s.registry.versions.Edit(s.work.versionOf(a.Stage)).Fleet.Firsts++
}

// editAudit is how a task is checked, to be changed.
func (s *Trust) editAudit(stage task.StageID, i uint64) *Audit {
	s.work.index[stage].chunk(i / ChunkTasks).summed = false
	return s.work.tasks[stage].audits.Edit(i)
}

// judgeVotes does what follows from the votes at a task.
func (s *Trust) judgeVotes(stage task.StageID, i uint64) {
	t, x := s.work.tasks[stage].tasks.At(i), s.work.tasks[stage].audits.At(i)
	switch {
	case t.State == TaskFailed:
		s.work.noteTask(stage, i, t) // nobody waits for it
		return
	case s.unsorted(stage, i):
		s.hold(stage, i)
		return
	case x.Settled:
		s.judgeBy(stage, i, s.vote(t.Accepted))
		return
	case t.Disputed && s.refereeResult(stage, i) != 0:
		s.dispute(stage, i)
		return
	case x.First == 0:
		s.await(stage, i)
		return
	case s.lives.At(s.votes.Of(x.First).Life).State == LifeOver:
		s.work.noteTask(stage, i, t) // it is void, and the task is looked at again when it goes
		return
	}
	votes, agree := s.votesAt(stage, t, x)
	switch {
	case !agree:
		s.dispute(stage, i)
	case votes < int(x.Need):
		s.await(stage, i)
	case x.Sampled && votes > 1 && s.mayRefer(stage, i, ""):
		s.refer(stage, i)
	default:
		s.acceptVotes(stage, i, votes)
	}
}

// inForce reports whether a result counts as a vote: those of lives that are over do not, from that moment on.
func (s *Trust) inForce(slot uint32, a *Attempt) bool {
	life := s.votes.Of(slot).Life // 0: it is the referee's
	return (a.State == AttemptReported || a.State == AttemptValid) && life != 0 && s.lives.At(life).State != LifeOver
}

// votesOf goes through the votes in force at a task, the latest first.
func (s *Trust) votesOf(t *Task) iter.Seq2[uint32, *Attempt] {
	return func(yield func(uint32, *Attempt) bool) {
		for slot, a := range s.work.attempts.of(t) {
			if s.inForce(slot, a) && !yield(slot, a) {
				return
			}
		}
	}
}

// votesAt counts the votes in force at a task, and says whether they agree.
func (s *Trust) votesAt(stage task.StageID, t *Task, x *Audit) (votes int, agree bool) {
	first, spread := s.vote(x.First), s.work.SpreadOf(stage)
	agree = true
	for slot := range s.votesOf(t) {
		votes++
		agree = agree && first.Agrees(s.vote(slot), spread)
	}
	return votes, agree
}

// await makes a task wait for one further result, of whoever may bring it.
func (s *Trust) await(stage task.StageID, i uint64) {
	s.reopen(stage, i)
	t := s.work.tasks[stage].tasks.Edit(i)
	t.Disputed, t.Want = false, 0
	if t.Open == 0 {
		if s.exhausted(stage, t) {
			why := FailReason(FailNoResult)
			if s.work.tasks[stage].audits.At(i).First != 0 {
				why = FailDisagree
			}
			s.failTask(stage, i, why)
			return
		}
		t.Want = 1
	}
	s.work.noteTask(stage, i, t)
}

// mostTries bounds the attempts at one task, whatever became of them.
const mostTries = task.MaxAttempts

// exhausted reports whether a task was tried as often as its job allows. Attempts of hosts that were found out do not
// count, nor do referees', or excused ones.
func (s *Trust) exhausted(stage task.StageID, t *Task) bool {
	tries := 0
	for _, a := range s.work.attempts.of(t) {
		if a.State != AttemptVoid && a.State != AttemptWrong && !a.Excused() && s.registry.hosts.At(a.Host).Referee == 0 {
			tries++
		}
	}
	return tries >= int(s.work.checkOf(stage).MaxAttempts) || t.Tries >= mostTries
}

// failTask ends a task without a result.
func (s *Trust) failTask(stage task.StageID, i uint64, why FailReason) {
	t := s.work.tasks[stage].tasks.Edit(i)
	t.State, t.Fail, t.Want, t.Disputed, t.Ripe = TaskFailed, why, 0, false, false
	s.work.stages.Edit(stage).Failed++
	s.work.decided(stage, i)
	s.work.noteTask(stage, i, t)
}

// acceptVotes makes the result on which all votes agree that of the task. Until the release it may be taken back.
func (s *Trust) acceptVotes(stage task.StageID, i uint64, votes int) {
	t, x := s.work.tasks[stage].tasks.Edit(i), s.work.tasks[stage].audits.At(i)
	t.Want, t.Disputed, t.Accepted = 0, false, x.First
	if t.State == TaskLive {
		t.State = TaskAccepted
		s.work.stages.Edit(stage).Accepted++
		s.work.decided(stage, i)
		if votes > 1 {
			s.countInland(stage, t)
		}
	}
	s.disclose(stage, i)
	accepted := s.vote(x.First)
	for _, a := range s.votesOf(t) {
		accepted.Work = min(accepted.Work, a.Work) // nobody gains by having counted more
	}
	for slot, a := range s.votesOf(t) {
		if a.State == AttemptReported {
			s.settle(slot, accepted)
			if votes > 1 {
				s.confirm(s.votes.Of(slot).Life)
			}
		}
	}
	s.resolve(stage, i)
	s.work.noteTask(stage, i, t)
}

// confirm notes that others returned the same as a host.
func (s *Trust) confirm(life uint32) {
	l := s.lives.Edit(life)
	l.Clean++
	if l.State != LifeTrial || l.Trials == 0 { // it has passed already
		return
	}
	if l.Trials--; l.Trials == 0 {
		s.beginLife(Life{Host: l.Host, Version: l.Version, Strikes: l.Strikes, Fails: l.Fails, Next: l.Next})
	}
}

// reopen takes the verdict on a task back, with the credit for it.
func (s *Trust) reopen(stage task.StageID, i uint64) {
	t := s.work.tasks[stage].tasks.Edit(i)
	if t.State != TaskAccepted {
		return
	}
	t.State, t.Accepted = TaskLive, 0
	s.work.stages.Edit(stage).Accepted--
	c := i / ChunkTasks
	s.work.tasks[stage].chunks.Edit(c).Decided--
	s.work.noteChunk(stage, c)
	job := s.work.stages.At(stage).Job
	for slot, a := range s.work.attempts.of(t) {
		if a.State == AttemptValid {
			s.work.revoke(a, job)
			s.work.attempts.Edit(slot).State = AttemptReported
		}
	}
}

// Audit is how a task of a stage with a bound is checked.
type Audit struct {
	First   uint32          // slot of the vote that came first of those in force; 0: there is none
	Lot     validation.Rate // drawn for it
	Rate    validation.Rate // it is checked if the lot is below
	Stratum uint8           // of its host
	Need    uint8           // votes that make the task's result
	Sampled bool            // the referee looks at it, too, once others have confirmed it
	Settled bool            // it did, or the result is reused: there is nothing more to say
	// The publisher could read a result of the task (provisional.go).
	Disclosed bool
}

// restart has a task checked anew. What the publisher has read cannot be taken back.
func (x *Audit) restart(with Audit) {
	with.Disclosed = x.Disclosed
	*x = with
}

// Vote is what a result at such a task has beside its attempt.
type Vote struct {
	Nonce        uint64
	Life         uint32 // of its host
	Place        uint32 // among the results of that life
	Epoch        uint32 // of the key that its lot was drawn with
	Older, Newer uint32 // slots of the life's votes before and after; 0: none
	// Of a vote that was the first at its task and does not count any more: what Audit said of it.
	Lot, Rate validation.Rate
	Stratum   uint8
	First     bool
	Checked   bool // others had voted, too
	Counted   bool // it turned out wrong, and is counted in its life's case
	Resolved  bool // it is known whether it was
	Refuted   bool // a referee has shown that it is wrong
	Differed  bool // who checked it first returned something else
}

// Bound is what there is of a stage with a bound on wrong results.
type Bound struct {
	Stage     task.StageID              `msgpack:"s"`
	Steering  validation.Steering       `msgpack:"t"`
	Agreement validation.Agreement      `msgpack:"a"`
	Released  [validation.Strata]uint64 `msgpack:"n"`           // tasks with a result, by the stratum of who returned it first
	Lowest    validation.Rates          `msgpack:"q"`           // at which released results were let go unchecked
	Results   uint64                    `msgpack:"r"`           // returned
	Step      uint64                    `msgpack:"p"`           // the rates are looked at again with so many results
	Hold      uint64                    `msgpack:"h"`           // no rate is raised for past results before there are so many
	Tried     uint64                    `msgpack:"y"`           // so many results, and one, there were when no raise helped; 0: that never was
	Least     validation.Rates          `msgpack:"l"`           // what the last raise did, for the chunks from Redraw on
	Checked   uint64                    `msgpack:"k,omitempty"` // tasks accepted by several results, some of hosts whose country is known
	Inland    uint64                    `msgpack:"i,omitempty"` // of them, by results of one country alone
	Redraw    uint64                    `msgpack:"w"`           // the next chunk that it has not come to, plus 1; 0: it is done
}

// boundOf is what there is of a stage with a bound; nil for any other.
func (s *Trust) boundOf(stage task.StageID) *Bound {
	if place := s.work.stages.At(stage).Bound; place != 0 {
		return s.bounds.At(place)
	}
	return nil
}

func (s *Trust) editBound(stage task.StageID) *Bound {
	return s.bounds.Edit(s.work.stages.At(stage).Bound)
}

// steps is how many results lie between two looks at the rates: a 200th of the tasks, of which a window has a million
// at most.
func steps(count uint64) uint64 { return max(16, min(count, window)/200) }

// window is how many tasks the estimate of a stage goes back.
const window = 1_000_000

// link puts a vote behind the others of its life.
func (s *Trust) link(slot uint32, v Vote) {
	l := s.lives.Edit(v.Life)
	v.Older = l.Last
	if l.Last != 0 {
		s.votes.Edit(l.Last).Newer = slot
	}
	l.Last = slot
	s.votes.Set(slot, v)
	s.epochs.table.Edit(v.Epoch).Drawn++
}

// unlink takes a vote out of the list of its life, before it is forgotten or void.
func (s *Trust) unlink(slot uint32) {
	v := s.votes.Of(slot)
	if v.Life == 0 {
		return
	}
	if v.Newer != 0 {
		s.votes.Edit(v.Newer).Older = v.Older
	} else if l := s.lives.At(v.Life); l.Last == slot {
		s.lives.Edit(v.Life).Last = v.Older
	}
	if v.Older != 0 {
		s.votes.Edit(v.Older).Newer = v.Newer
	}
	if v.Newer != 0 || v.Older != 0 {
		w := s.votes.Edit(slot)
		w.Newer, w.Older = 0, 0
	}
}

// forgetVote lets go of the vote of an attempt whose chunk is sealed.
func (s *Trust) forgetVote(slot uint32) {
	v := s.votes.Of(slot)
	if v.Life == 0 {
		return
	}
	s.unlink(slot)
	s.votes.Forget(slot)
	s.epochs.forget(v.Epoch)
	s.over.Put(v.Life, s.voidable(v.Life))
}

// earliest is the first vote in force at a task, and how many there are.
func (s *Trust) earliest(t *Task) (first uint32, votes int) {
	for slot := range s.votesOf(t) {
		first = slot
		votes++
	}
	return first, votes
}
