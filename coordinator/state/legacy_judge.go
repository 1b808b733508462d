package state

// In jobs from before cluster version 2, the leader decided each task and sent the verdict through the log.

// judgedAtOnce is the version since which no verdict goes through the log.
const judgedAtOnce = 2

// Judge records verdicts.
type Judge struct {
	Verdicts []Verdict `msgpack:"v,omitempty"`
}

func (c *Judge) apply(s *State) (_ Answer) {
	for _, v := range c.Verdicts {
		s.Trust.judge(v)
	}
	return
}

// judge records a verdict that came through the log, if what it rests on still holds. One that does not changes
// nothing; the task is judged again.
func (s *Trust) judge(v Verdict) {
	if !s.work.stages.Names(v.Stage) || !s.work.hasRecord(v.Stage, v.Index) {
		return
	}
	t := s.work.taskAt(v.Stage, v.Index)
	if s.work.Pinned(v.Stage) {
		return // such a job is always judged at once
	}
	if t.State != TaskLive || !s.work.running(v.Stage) ||
		v.Winner != 0 && (s.work.proved(v.Stage) && s.provable(t) || s.unsorted(v.Stage, v.Index)) {
		return // an examination has to say so
	}
	if s.holds(v, t) {
		s.settleBy(v)
	}
}
