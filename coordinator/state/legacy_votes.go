package state

import (
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Where a job has a bound on wrong results, a task is computed once, and by others only if its result was drawn for
// that (T4) or somebody was found out. All votes in force agree, or a referee is asked, or else further hosts. So no
// verdict has to be chosen: it follows from what was reported, here and at once.

// weigh takes a result at a task of a stage with a bound.
func (s *Trust) weigh(slot uint32, nonce uint64) {
	a := s.work.attempts.At(slot)
	stage, i := a.task()
	if s.registry.isReferee(a.Host) {
		if s.auditAt(stage, i).Settled || s.work.taskAt(stage, i).State == TaskFailed {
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
	if x := s.auditAt(stage, i); x.First == 0 && !x.Settled && s.work.taskAt(stage, i).State != TaskFailed {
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
	s.editAudit(a.task()).restart(x)
	b.Steering.Window.Count(stratum)
	s.registry.countFirst(s.work.versionOf(a.Stage))
}

// judgeVotes does what follows from the votes at a task.
func (s *Trust) judgeVotes(stage task.StageID, i uint64) {
	t, x := s.work.taskAt(stage, i), s.auditAt(stage, i)
	switch {
	case t.State == TaskFailed:
		return // nobody waits for it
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
		return // it is void, and the task is looked at again when it goes
	}
	votes, agree := s.votesAt(t, x.First)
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

// await makes a task wait for one further result, of whoever may bring it.
func (s *Trust) await(stage task.StageID, i uint64) {
	s.work.reopen(stage, i)
	switch t := s.work.taskAt(stage, i); {
	case t.Open > 0:
		s.work.want(stage, i, 0, false)
	case !s.exhausted(stage, t):
		s.work.want(stage, i, 1, false)
	case s.auditAt(stage, i).First != 0:
		s.work.failTask(stage, i, FailDisagree)
	default:
		s.work.failTask(stage, i, FailNoResult)
	}
}

// mostTries bounds the attempts at one task, whatever became of them.
const mostTries = task.MaxAttempts

// exhausted reports whether a task was tried as often as its job allows. Attempts of hosts that were found out do not
// count, nor do referees', or excused ones.
func (s *Trust) exhausted(stage task.StageID, t *Task) bool {
	tries := 0
	for _, a := range s.work.attempts.of(t) {
		if a.State != AttemptVoid && a.State != AttemptWrong && !a.Excused() && !s.registry.isReferee(a.Host) {
			tries++
		}
	}
	return tries >= int(s.work.checkOf(stage).MaxAttempts) || t.Tries >= mostTries
}

// acceptVotes makes the result on which all votes agree that of the task. Until the release it may be taken back.
func (s *Trust) acceptVotes(stage task.StageID, i uint64, votes int) {
	first := s.auditAt(stage, i).First
	if t := s.work.taskAt(stage, i); t.State == TaskLive && votes > 1 {
		s.countInland(stage, t)
	}
	s.work.accept(stage, i, first, func(t *Task) {
		s.disclose(stage, i)
		accepted := s.vote(first)
		for _, a := range s.votesOf(t) {
			accepted.Work = min(accepted.Work, a.Work) // nobody gains by having counted more
		}
		for slot, a := range s.votesOf(t) {
			if a.State == AttemptReported {
				s.work.settle(slot, accepted)
				if votes > 1 {
					s.confirm(s.votes.Of(slot).Life)
				}
			}
		}
		s.resolve(stage, i)
	})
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

	StandIns  []task.HostID `msgpack:"d,omitempty"` // sorted; replaced but never modified (standins.go)
	Appointed task.Millis   `msgpack:"e,omitempty"` // when they were chosen
}

// steps is how many results lie between two looks at the rates: a 200th of the tasks, of which a window has a million
// at most.
func steps(count uint64) uint64 { return max(16, min(count, window)/200) }

// window is how many tasks the estimate of a stage goes back.
const window = 1_000_000
