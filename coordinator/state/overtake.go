package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// At the end of a job its last tasks are with few machines, and the others have nothing to do. If one of the few is
// off, or much slower, its tasks go out once more before their deadlines: this is what others call speculative
// execution, or backup tasks. But no more results count than the job asked for, so that nobody gains a vote by being
// late. Who has the task and who is given it in his stead share one place there, and whoever returns first has it.

// Overtake has others compute, too, what some machines have had for long.
type Overtake struct {
	Attempts []task.AttemptID `msgpack:"a,omitempty"`
}

// overtaken marks an expired attempt whose deadline had not come. Nothing is held against its host.
const overtaken = protocol.FailureAbandoned

func (c *Overtake) apply(s *State) (_ Answer) {
	for _, id := range c.Attempts {
		if slot, a := s.Work.attempts.find(id); a != nil && s.Work.MayOvertake(a) {
			s.Work.endEarly(slot)
			s.Work.closeAttempt(slot, AttemptExpired)
		}
	}
	return
}

// MayOvertake reports whether somebody else may be given the task of an open attempt, too. Half of the attempts at a
// task are kept for results that differ, or do not come. BOINC's volunteers keep an application's task until its deadline.
func (s *Work) MayOvertake(a *Attempt) bool {
	if a.State != AttemptOpen || s.boincApp(a.Stage) != nil && s.registry.hosts.At(a.Host).Facts.BOINC() {
		return false
	}
	t := s.taskAt(a.task())
	if s.registry.isReferee(a.Host) {
		return t.Disputed && s.PublisherWaits(s.stages.At(a.Stage).Job, s.cluster.Now)
	}
	return t.State == TaskLive && t.Want == 0 && !t.Disputed && 2*int(t.Tries) < int(s.checkOf(a.Stage).MaxAttempts)
}

// Losses are the attempts at a task that brought no result.
type Losses struct {
	Count     int
	Last      task.Millis // when the latest of them ended or, if that is unknown, when it began
	Overtaken bool        // one of them was
}

// LossesAt finds those of a task.
func (s *State) LossesAt(stage task.StageID, i uint64) (l Losses) {
	for _, a := range s.Work.attemptsAt(stage, i) {
		switch {
		case a.State == AttemptReturned, a.State == AttemptDropped && a.Deadline > s.cluster.Now: // a ban or a conviction keeps the deadline
			l.Count, l.Last = l.Count+1, max(l.Last, s.Given(a))
		case a.State == AttemptExpired, a.State == AttemptDropped:
			l.Count, l.Last = l.Count+1, max(l.Last, a.Deadline)
			l.Overtaken = l.Overtaken || a.Failure == overtaken
		}
	}
	return l
}

func (s *taskTable) endEarly(slot uint32) {
	a := s.attempts.Edit(slot)
	a.Deadline, a.Failure = s.cluster.Now, overtaken
}

// isFirst reports whether an attempt that was overtaken has its place back: none of those who were given the task since
// has returned a result. The last of them is overtaken in turn.
func (s *Work) isFirst(slot uint32) bool {
	a, next := s.attempts.At(slot), uint32(0)
	if a.State != AttemptExpired || a.Failure != overtaken {
		return false
	}
	t := s.editTask(a.task())
	for k := t.Last; k != slot; k = s.attempts.At(k).Previous {
		switch state := s.attempts.At(k).State; {
		case state == AttemptOpen && next == 0:
			next = k
		case state != AttemptOpen && state.Counts():
			return false
		}
	}
	if next == 0 {
		return false
	}
	other := s.attempts.Edit(next)
	other.State = AttemptExpired
	t.Want++
	if !s.mayTake(a.Stage, uint64(a.Index), a.Host) {
		other.State = AttemptOpen
		t.Want--
		return false
	}
	s.closed(next)
	s.endEarly(next)
	t.Open--
	return true
}

// Out calls fn for each open attempt of a stage, with what tasks near it took to compute, in milliseconds: the mean of
// accepted results, or else the least that somebody says; 0 where none has a result. It goes through no more than so many chunks with attempts out, the first ones first, and returns how
// many that were.
func (s *State) Out(stage task.StageID, chunks int, fn func(id task.AttemptID, a *Attempt, like task.Millis)) (looked int) {
	x := s.Work.index[stage]
	var open []uint32
	for n, k := range x.chunks {
		if k == nil || k.attempts == 0 {
			continue
		}
		looked++
		if looked > chunks {
			return chunks
		}
		var work, results, least uint64
		open = open[:0]
		for _, t := range s.Work.tasks[stage].in(x.first + uint64(n)) {
			for slot, a := range s.Work.attempts.of(t) {
				switch a.State {
				case AttemptOpen:
					open = append(open, slot)
				case AttemptValid:
					work, results = work+uint64(validation.Credit(a.Work)), results+1
				case AttemptReported:
					if said := uint64(validation.Credit(a.Work)); least == 0 || said < least {
						least = said
					}
				}
			}
		}
		if results == 0 {
			work, results = least, 1
		}
		for _, slot := range open {
			a := s.Work.attempts.At(slot)
			fn(attemptID(slot, a), a, task.Millis(work/results)) // a core counts about a credit in a millisecond
		}
	}
	return looked
}

// Ending are the stages with attempts out of which every task was handed out.
func (s *State) Ending() (stages []task.StageID) {
	for _, d := range s.Work.deadlines.order {
		if st := s.Stage(d.stage); st.Cursor == st.Count && s.Work.running(d.stage) {
			stages = append(stages, d.stage)
		}
	}
	return stages
}

// Given is when an attempt was handed out, as its deadline tells.
func (s *State) Given(a *Attempt) task.Millis {
	return a.Deadline - s.Work.limitsOf(a.Stage).Deadline
}
