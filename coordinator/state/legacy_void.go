package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// voidable reports whether votes of a life still stand that is over.
func (s *reputation) voidable(life uint32) bool {
	l := s.lives.At(life)
	return l.State == LifeOver && l.Last != 0
}

// Void takes votes of lives that are over out of the tasks where they stand. Those without another vote are computed
// anew, the others are checked once more: whoever agreed with a liar may be one.
type Void struct {
	Most uint32 `msgpack:"m"` // votes
}

// voiding reports whether votes of lives that are over still stand somewhere.
func (s *reputation) voiding() bool { return s.over.Len() > 0 }

func (c *Void) apply(s *State) (_ Answer) {
	s.Trust.void(c)
	return
}

func (s *Trust) void(c *Void) {
	for range c.Most {
		life, ok := s.over.Next(0)
		if !ok {
			return
		}
		slot := s.lives.At(life).Last
		s.unlink(slot)
		s.voidVote(slot)
	}
}

func (s *Trust) voidVote(slot uint32) {
	a := s.work.attempts.At(slot)
	stage, i := a.task()
	x, t := s.auditAt(stage, i), s.work.taskAt(stage, i)
	if x.Settled || t.State == TaskFailed || a.State != AttemptReported && a.State != AttemptValid || s.work.taskReleased(stage, i) || !s.work.running(stage) {
		return
	}
	s.work.reopen(stage, i)
	s.work.void(slot)
	next, votes := s.earliest(s.work.taskAt(stage, i))
	y := s.editAudit(stage, i)
	if y.First == slot {
		v := s.votes.Edit(slot)
		v.First, v.Checked = true, votes > 0
		v.Lot, v.Rate, v.Stratum = y.Lot, y.Rate, y.Stratum
		c := s.caseOf(stage, v.Life)
		c.Open++
		s.assess(stage, c)
		y.First = next
	}
	switch {
	case y.First == 0:
		y.restart(Audit{})
	case votes > 0:
		others := s.work.programOf(stage).Fleet.hosts() - 1 // in a small fleet nobody else may be left to ask
		y.Rate, y.Need = validation.Always, max(y.Need, uint8(min(uint64(votes)+1, max(others, 2))))
	}
	s.judgeVotes(stage, i)
}

// checkedFirst reports whether anybody has checked the first vote in force at a task, and whether who did so first
// agrees with it.
func (s *Trust) checkedFirst(stage task.StageID, i uint64) (checked, agreed bool) {
	first := s.auditAt(stage, i).First
	for slot, a := range s.work.attemptsAt(stage, i) {
		if slot != first && s.votes.Of(slot).Life != 0 && a.hasResult() {
			checked, agreed = true, s.agree(first, slot) // the last one met is who checked it first
		}
	}
	return checked, agreed
}

// foundFirst notes that the first vote in force at a task is wrong.
func (s *Trust) foundFirst(stage task.StageID, i uint64) {
	x := s.auditAt(stage, i)
	checked, agreed := s.checkedFirst(stage, i)
	v := s.votes.Edit(x.First)
	v.Lot, v.Rate, v.Stratum, v.First, v.Checked = x.Lot, x.Rate, x.Stratum, true, checked
	s.count(stage, x.First, agreed)
}

// resolve compares the votes that were the first ones at a task, and do not count any more, with what its result turned
// out to be. So it becomes known how many wrong results their hosts had returned.
func (s *Trust) resolve(stage task.StageID, i uint64) {
	t := s.work.taskAt(stage, i)
	for slot, a := range s.work.attempts.of(t) {
		if v := s.votes.Of(slot); a.State == AttemptVoid && v.First {
			wrong := !s.agree(t.Accepted, slot)
			if !v.Resolved {
				s.votes.Edit(slot).Resolved = true
				c := s.caseOf(stage, v.Life)
				c.Open--
				s.assess(stage, c)
			}
			switch {
			case wrong && !v.Counted:
				s.count(stage, slot, v.Checked && !v.Differed)
			case !wrong && v.Counted:
				s.uncount(stage, slot)
			}
		}
	}
}

// Case is what is known of the wrong results that a host returned to a stage in a life that is over.
type Case struct {
	Life    uint32              `msgpack:"l"`
	Wrongs  []validation.Wrong  `msgpack:"w,omitempty"` // by place, up to the first that a check found
	Counted validation.Estimate `msgpack:"c"`           // what the stage's window has of it
	Stratum uint8               `msgpack:"s"`
	Open    uint32              `msgpack:"o"` // first results of the life that are computed anew: whether they were wrong is not known
}

// count adds a wrong result to the case of its host's life.
func (s *Trust) count(stage task.StageID, slot uint32, agreed bool) {
	v := s.votes.Edit(slot)
	v.Counted = true
	b := s.editBound(stage)
	if v.Checked {
		b.Agreement.Checked++
		if agreed {
			b.Agreement.Confirmed++
		}
	}
	w := validation.Wrong{Place: v.Place, Lot: v.Lot, Rate: v.Rate, Stratum: v.Stratum, Checked: v.Checked, Confirmed: agreed, Chunk: s.work.attempts.At(slot).Index / ChunkTasks}
	c := s.caseOf(stage, v.Life)
	at, _ := slices.BinarySearchFunc(c.Wrongs, w.Place, byPlace)
	c.Wrongs = slices.Insert(slices.Clone(c.Wrongs), at, w)
	s.assess(stage, c)
}

// uncount takes a result out again that turned out right after all.
func (s *Trust) uncount(stage task.StageID, slot uint32) {
	v := s.votes.Edit(slot)
	v.Counted = false
	c := s.caseOf(stage, v.Life)
	if at, ok := slices.BinarySearchFunc(c.Wrongs, v.Place, byPlace); ok {
		c.Wrongs = slices.Delete(slices.Clone(c.Wrongs), at, at+1)
		s.assess(stage, c)
	}
}

func byPlace(w validation.Wrong, place uint32) int { return int(w.Place) - int(place) }

// caseOf returns what is known of a life's wrong results at a stage, to be changed.
func (s *auditor) caseOf(stage task.StageID, life uint32) *Case {
	cases, key := &s.work.tasks[stage].cases, caseKey{stage, life}
	place, ok := s.caseAt[key]
	if !ok {
		place = pages.Append(cases, Case{Life: life})
		s.caseAt[key] = place
	}
	return cases.Edit(place)
}

// assess brings what a case adds to the stage's window to what is known now. Until it is known of all results whether
// they were wrong, that is nothing.
func (s *auditor) assess(stage task.StageID, c *Case) {
	b := s.editBound(stage)
	d := b.Steering.Detection(b.Agreement.Rate())
	is, stratum := d.Life(c.Wrongs, &validation.Rates{}, func(*validation.Wrong) bool { return true })
	if c.Open > 0 {
		is = validation.Estimate{}
	}
	b.Steering.Window.Change(c.Stratum, c.Counted, validation.Estimate{})
	b.Steering.Window.Change(stratum, validation.Estimate{}, is)
	c.Counted, c.Stratum = is, stratum
}
