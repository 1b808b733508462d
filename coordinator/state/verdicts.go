package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// A task has its result when enough accounts have returned the same (validation.Decide). That is decided here, when the
// last of these results is recorded. Where a program compares results, or checks their proofs, the task waits until that
// has said what it can (exams.go).

// Verdict is what validation decided of one task. Exactly one of Winner, More and Fail is set.
type Verdict struct {
	Stage  task.StageID   `msgpack:"s"`
	Index  uint64         `msgpack:"i"`
	Winner task.AttemptID `msgpack:"w,omitempty"` // a result that is right
	More   uint8          `msgpack:"m,omitempty"` // further attempts are needed
	Fail   FailReason     `msgpack:"f,omitempty"` // the attempts have run out
}

// judgeResult does what follows from a result that was just recorded at a task.
func (s *Trust) judgeResult(slot uint32, t *Task, nonce uint64) {
	a := s.work.attempts.At(slot)
	stage, i := a.task()
	s.sort(slot)
	if s.moved(slot) {
		s.machines.Forget(slot) // it may come from any machine of the account, should that be trusted later
	}
	if s.work.Pinned(stage) {
		s.classes.Edit(slot).Reported = s.cluster.serviceTime()
	}
	switch {
	case s.HasBound(stage):
		s.weigh(slot, nonce)
	case s.work.sampled(stage) && s.filter(slot):
	case t.State == TaskLive:
		s.weighResults(stage, i)
	case t.State == TaskAccepted && s.unsorted(stage, i):
		s.work.setRipe(stage, i, true)
	case t.State == TaskAccepted:
		// It was handed out before the verdict: it is paid like the others.
		s.work.settle(slot, s.vote(t.Accepted))
	}
}

// weighResults puts a task to the vote, unless it is for a referee to decide.
func (s *Trust) weighResults(stage task.StageID, i uint64) {
	if s.work.sampled(stage) && s.work.running(stage) && s.defers(stage, i) {
		return
	}
	s.countVotes(stage, i)
}

// countVotes judges a task when enough results are in that they might agree, or nothing more is coming.
func (s *Trust) countVotes(stage task.StageID, i uint64) {
	t := s.work.taskAt(stage, i)
	if int(t.Reported) < s.work.checkAt(stage, i).Quorum() && (t.Want > 0 || t.Open > 0) {
		return
	}
	if j := s.work.jobOf(stage); j.Rules >= judgedAtOnce && j.State == JobRunning {
		if v, ok := s.verdict(stage, i); ok {
			s.settleBy(v)
			return
		}
	}
	s.work.setRipe(stage, i, true)
}

// verdict is what the results at a task come to. There is none as long as a program has to say more of them.
func (s *Trust) verdict(stage task.StageID, i uint64) (v Verdict, ok bool) {
	t, proved := s.work.taskAt(stage, i), s.work.proved(stage)
	check := s.work.checkAt(stage, i)
	if proved {
		check.Replicate = 2 // of programs that ended with an error
	}
	if proved && s.provable(t) || s.unsorted(stage, i) {
		return v, false
	}
	var room [4]validation.Vote // most tasks have no more results
	var ids [4]task.AttemptID
	votes, of := room[:0], ids[:0]
	for slot, a := range s.work.attempts.of(t) {
		if a.State == AttemptReported {
			votes, of = append(votes, s.vote(slot)), append(of, attemptID(slot, a))
		}
	}
	spread, coming := s.work.SpreadOf(stage), int(t.Open)+int(t.Want)
	d := validation.Decide(check, spread, votes, coming, int(t.Tries))
	if d.Kind == validation.Fail { // only now is it worth finding the attempts that do not count
		d = validation.Decide(check, spread, votes, coming, int(s.work.tries(stage, i)))
	}
	v = Verdict{Stage: stage, Index: i}
	switch d.Kind {
	case validation.Accept:
		v.Winner = of[d.Winner]
	case validation.More:
		v.More = uint8(d.More)
	case validation.Fail:
		switch {
		case proved && t.Reported > 0:
			v.Fail = FailProof
		case len(votes) > 0:
			v.Fail = FailDisagree
		default:
			v.Fail = FailNoResult
		}
	case validation.Wait:
	}
	return v, true
}

// holds reports whether a verdict may be recorded: a winner needs its quorum, anything else that nothing is out.
func (s *Trust) holds(v Verdict, t *Task) bool {
	check, idle := s.work.checkOf(v.Stage), t.Open == 0 && t.Want == 0
	switch {
	case v.Winner == 0 && v.More > 0:
		return idle && int(t.Tries)+int(v.More) <= int(check.MaxAttempts)
	case v.Winner == 0:
		return idle == (v.Fail != FailNone)
	}
	slot, winner := s.work.attempts.find(v.Winner)
	if winner == nil || winner.Stage != v.Stage || uint64(winner.Index) != v.Index || winner.State != AttemptReported {
		return false
	}
	same, spread := 0, s.work.SpreadOf(v.Stage)
	for k, a := range s.work.attempts.of(t) {
		if a.State == AttemptReported && s.vote(slot).Carries(s.vote(k), spread) {
			same++
		}
	}
	return same >= check.Quorum() && (winner.Exit == 0 || !s.work.proved(v.Stage) || same >= 2)
}

// settleBy has a verdict take effect.
func (s *Trust) settleBy(v Verdict) {
	switch slot, _ := s.work.attempts.find(v.Winner); {
	case v.Winner != 0 && s.work.Pinned(v.Stage):
		s.weighClasses(v.Stage, v.Index, slot)
	case v.Winner != 0:
		s.work.accept(v.Stage, v.Index, slot, s.settleAll)
	case v.Fail != FailNone:
		s.work.failTask(v.Stage, v.Index, v.Fail)
	default:
		s.work.retry(v.Stage, v.Index, v.More) // or it waits for attempts that are out
	}
}

// settleAll says of each result at an accepted task whether it was right.
func (s *Trust) settleAll(t *Task) {
	for k, a := range s.work.attempts.of(t) {
		if a.State == AttemptReported {
			s.work.settle(k, s.vote(t.Accepted))
		}
	}
}

// settle compares a result with the accepted one. What is right has the work of that from here on, so that all are paid
// the same. Where engines should count alike and did not, that is noted as a fault of the engine: it strikes nobody
// (T5).
func (a *Attempt) settle(vote, accepted validation.Vote, spread validation.Spread) {
	if !vote.Agrees(accepted, spread) {
		a.State = AttemptWrong
		return
	}
	if a.Work != accepted.Work && spread != validation.AnyWork {
		a.Failure = protocol.FailureEngine
	}
	a.State, a.Work = AttemptValid, accepted.Work
}
