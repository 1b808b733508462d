package state

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// CPUs of all classes check each other's results of a pinned image, and the first result to reach the quorum wins, as
// in any other job. But pins have holes, so a different result from another class may be honest. The task is then
// held: it stays live and ripe, and goes only to the classes that can settle the question. Their votes decide who is
// paid and who is penalized, never which result is accepted. See docs/trust/results.md.

// classWait is how long a held task waits for a host after its latest result, in addition to twice its running time.
const classWait task.Millis = 10 * 60_000

// heldScan bounds how many waiting tasks each sweep examines, since one fast liar can have thousands of tasks held.
// The rest get their turn when the first ones are settled.
const heldScan = 1024

// ClassVote is the extra state of an attempt at a pinned stage.
type ClassVote struct {
	Class    pinned.Set  `msgpack:"c,omitempty"` // of its host, when it was assigned
	Reported task.Millis `msgpack:"r,omitempty"` // when its result arrived, in service time
	Wins     bool        `msgpack:"w,omitempty"` // marks one vote for the result that reached the quorum first
}

// ClassDifference records how a job's results have differed between CPU classes.
type ClassDifference struct {
	Apart       pinned.Set `msgpack:"p,omitempty"` // the classes that now check only themselves
	Confirmed   uint64     `msgpack:"c,omitempty"` // tasks
	Unconfirmed uint64     `msgpack:"u,omitempty"`
	// The first confirmed task, or else the first unconfirmed task, and the classes on its two sides.
	Level    uint8      `msgpack:"l,omitempty"`
	Task     uint64     `msgpack:"t,omitempty"`
	Accepted pinned.Set `msgpack:"a,omitempty"`
	Others   pinned.Set `msgpack:"o,omitempty"`
}

// Pinned reports whether a stage is judged by the rules for pinned images.
func (s *jobTable) Pinned(stage task.StageID) bool {
	st := s.stages.At(stage)
	return pinned.Pool(s.specs[st.Job], st.Level) != 0
}

// Pool returns the classes that still check each other at a stage. It only guides the scheduler: the verdicts are sound
// for any mixture of classes.
func (s *jobTable) Pool(stage task.StageID) pinned.Set {
	st := s.stages.At(stage)
	return pinned.Pool(s.specs[st.Job], st.Level) &^ s.jobs.At(st.Job).Classes.Apart
}

// recordDifference counts a task at which classes differed. A confirmed difference sets all classes apart. Otherwise
// only the dissenting classes leave the pool, so that a lone liar cannot split it and a lone honest host stops working
// without pay.
func (s *jobTable) recordDifference(stage task.StageID, i uint64, accepted, others pinned.Set, confirmed bool) {
	d := &s.editJobOf(stage).Classes
	if d.Confirmed == 0 && (confirmed || d.Unconfirmed == 0) {
		d.Level, d.Task, d.Accepted, d.Others = s.stages.At(stage).Level, i, accepted, others
	}
	if confirmed {
		d.Confirmed++
		d.Apart = pinned.All
	} else {
		d.Unconfirmed++
		d.Apart |= others
	}
}

// hostClass returns the class that the host of an attempt declares now.
func (s *ballots) hostClass(slot uint32) pinned.Set {
	return pinned.Of(s.registry.hosts.At(s.work.attempts.At(slot).Host).Facts.Class())
}

// recordClass fixes the class in which a new attempt votes.
func (s *ballots) recordClass(slot uint32) {
	if s.work.Pinned(s.work.attempts.At(slot).Stage) {
		s.classes.Set(slot, ClassVote{Class: s.hostClass(slot)})
	}
}

// changedClass reports whether the host of an attempt at a pinned stage has declared another class since it was
// assigned. Nobody can tell which CPU computed its result.
func (s *ballots) changedClass(slot uint32) bool {
	class := s.classes.Of(slot).Class
	return class != 0 && class != s.hostClass(slot)
}

// ClassOf returns the class in which an attempt votes. It is empty unless the stage is pinned.
func (s *ballots) ClassOf(id task.AttemptID) pinned.Set { return s.classes.Of(uint32(id)).Class }

// SinceLastResult returns the service time since a task of a pinned stage got its latest result.
func (s *ballots) SinceLastResult(stage task.StageID, i uint64) task.Millis {
	var last task.Millis
	for slot := range s.work.attemptsAt(stage, i) {
		last = max(last, s.classes.Of(slot).Reported)
	}
	return s.cluster.serviceTime() - last
}

// classTally is the state of the vote at a live task of a pinned stage.
type classTally struct {
	pinned.Review
	slots  []uint32    // of the results, in the order of the findings
	winner uint32      // the slot that is marked as winning; 0: no result has the quorum
	open   pinned.Set  // the classes of the open attempts
	until  task.Millis // the service time after which no further host is asked
}

func (s *ballots) tallyClasses(stage task.StageID, i uint64) (t classTally) {
	var votes []pinned.Vote
	for slot, a := range s.work.attemptsAt(stage, i) {
		v := s.classes.Of(slot)
		switch a.State {
		case AttemptOpen:
			t.open |= v.Class
		case AttemptReported:
			t.slots = append(t.slots, slot)
			votes = append(votes, pinned.Vote{Result: pinned.Result{Exit: a.Exit, Output: a.Output}, Class: v.Class})
			t.until = max(t.until, v.Reported)
			if v.Wins {
				t.winner = slot
			}
		}
	}
	if t.winner != 0 {
		t.Review = pinned.ReviewVotes(votes, votes[slices.Index(t.slots, t.winner)].Result)
		t.until += classWait + 2*task.Millis(s.work.attempts.At(t.winner).Work/validation.WorkPerCredit)
	}
	return t
}

// NeededClasses returns the classes that may compute a started task of a pinned stage. Unless it is held, all may.
func (s *ballots) NeededClasses(stage task.StageID, i uint64) pinned.Set {
	if !s.work.taskAt(stage, i).Ripe {
		return pinned.All
	}
	return s.tallyClasses(stage, i).Needed
}

// weighClasses accepts or holds a task at which the result in a slot has the quorum.
func (s *Trust) weighClasses(stage task.StageID, i uint64, slot uint32) {
	t := s.work.taskAt(stage, i)
	if !t.Ripe { // a held task already has its winner
		s.classes.Edit(slot).Wins = true
	}
	switch tally := s.tallyClasses(stage, i); {
	case tally.open&^tally.Settled != 0: // accepting now could outvote a class that has not been heard
		s.work.hold(stage, i, 0)
	case tally.Needed != 0 && s.work.tries(stage, i) < s.work.checkOf(stage).MaxAttempts && s.cluster.serviceTime() < tally.until:
		s.work.hold(stage, i, 1)
	default:
		s.settleClasses(stage, i, tally)
	}
}

// settleClasses accepts the winner, and acts on the findings. Unconfirmed results stay reported: they are neither paid
// nor penalized.
func (s *Trust) settleClasses(stage task.StageID, i uint64, tally classTally) {
	s.work.accept(stage, i, tally.winner, func(*Task) {
		classes := map[pinned.Finding]pinned.Set{}
		for k, slot := range tally.slots {
			finding := tally.Findings[k]
			classes[finding] |= s.classes.Of(slot).Class
			switch finding {
			case pinned.Agrees, pinned.Confirmed:
				s.work.settle(slot, s.leastWork(slot, tally.slots))
			case pinned.Refuted:
				s.work.reject(slot)
			case pinned.Unconfirmed:
			}
		}
		if others := cmp.Or(classes[pinned.Confirmed], classes[pinned.Unconfirmed]); others != 0 {
			s.work.recordDifference(stage, i, classes[pinned.Agrees], others, classes[pinned.Confirmed] != 0)
		}
	})
}

// leastWork returns the vote in a slot, with the lowest work count among the votes that agree with it.
func (s *ballots) leastWork(slot uint32, among []uint32) validation.Vote {
	v := s.vote(slot)
	for _, other := range among {
		if s.agree(slot, other) {
			v.Work = min(v.Work, s.vote(other).Work)
		}
	}
	return v
}

// overdueHolds returns the held tasks of a stage that have waited long enough for a host, or that no host in a small
// fleet could take.
func (s *Trust) overdueHolds(stage task.StageID, most uint32) (tasks []uint64) {
	if !s.work.ripe.Has(stage) || !s.work.Pinned(stage) {
		return nil
	}
	x := s.work.index[stage]
	online, few := s.there(stage)
	examined := 0
	for i, ok := x.nextRipe(0); ok && examined < heldScan && uint32(len(tasks)) < most; i, ok = x.nextRipe(i + 1) {
		if s.work.taskAt(stage, i).Want == 0 {
			continue // it waits for an open attempt, which has a deadline
		}
		examined++
		tally := s.tallyClasses(stage, i)
		able := func(host task.HostID) bool {
			return tally.Needed&pinned.Of(s.registry.hosts.At(host).Facts.Class()) != 0 && s.work.mayTake(stage, i, host)
		}
		if s.cluster.serviceTime() >= tally.until || few && !slices.ContainsFunc(online, able) {
			tasks = append(tasks, i)
		}
	}
	return tasks
}

// classesFit checks that exactly the attempts at pinned stages have a class.
func (s *ballots) classesFit() error {
	for slot, a := range s.work.attempts.all {
		if s.work.Pinned(a.Stage) != (bits.OnesCount8(uint8(s.classes.Of(slot).Class)) == 1) {
			return dangling("class of attempt", slot)
		}
	}
	return pages.SparseFits(&s.classes, &s.work.attempts.Table, func(a *Attempt) bool { return a.State != AttemptNone })
}
