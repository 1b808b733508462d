package state

import "github.com/sheafgrid/sheaf/task"

// These checks cover the records of old jobs with a bound, as they are stored until the conversion.

// audited: the task is checked as its lot says, and nobody's vote counts who was found out.
func (c *checker) audited(stage task.StageID, i uint64, t *Task) {
	s := c.s
	x := s.Work.tasks[stage].audits.At(i)
	votes, first, running := 0, false, s.Work.running(stage)
	for slot, a := range s.Work.attempts.of(t) {
		v := s.Trust.votes.Of(slot)
		if v.Life != 0 {
			over := s.Trust.lives.At(v.Life).State == LifeOver
			c.expect(!over || !running || x.Settled || a.State == AttemptVoid || s.Trust.over.Has(v.Life) || s.Work.taskReleased(stage, i) || t.State == TaskFailed,
				"task %d of stage %d counts a vote from a closed reputation record", i, stage)
		}
		first = first || slot == x.First
		if a.State == AttemptReported || a.State == AttemptValid {
			votes++
		}
	}
	c.expect(first == (x.First != 0), "task %d of stage %d: its first vote is not among its attempts", i, stage)
	c.expect(x.First == 0 || x.Lot >= x.Rate || x.Need > 1, "task %d of stage %d was selected for a spot check, but does not require a second vote", i, stage)
	switch t.State {
	case TaskAccepted:
		c.expect(t.Want == 0 && !t.Disputed && (x.Settled || votes >= int(x.Need) || s.Trust.voiding()), "task %d of stage %d has %d votes, but %d are needed", i, stage, votes, x.Need)
	case TaskLive:
		c.expect(!running || t.Want > 0 || t.Open > 0 || t.Ripe || s.Trust.voiding(), "P4: task %d of stage %d is stuck with nothing pending", i, stage)
	case TaskFailed:
		c.expect(t.Want == 0 && t.Fail != FailNone, "task %d of stage %d failed, but has no failure reason or wants more attempts", i, stage)
	case TaskGone:
	}
}

// bounds: the votes of each life are a list, and what an epoch drew is counted.
func (c *checker) bounds() {
	s := c.s
	for n, b := range s.Trust.bounds.From(1) {
		st, t := s.Stage(b.Stage), s.Work.tasks[b.Stage]
		c.expect(st.Bound == n, "bound %d refers to stage %d, which has a different bound", n, b.Stage)
		c.expect(b.Inland <= b.Checked && b.Checked <= b.Results, "stage %d: inconsistent counts: %d results, %d spot checks, %d within one country", b.Stage, b.Results, b.Checked, b.Inland)
		for _, k := range t.cases.From(0) {
			c.expect(s.Trust.lives.At(k.Life).State == LifeOver, "stage %d has a case for a reputation record that is still open", b.Stage)
		}
	}
	err := s.Trust.votesFit()
	c.expect(err == nil, "%v", err)
	for i, l := range s.Trust.lives.From(1) {
		c.expect(s.Trust.over.Has(i) == s.Trust.voidable(i), "index: reputation record %d is wrongly included in or missing from the closed records with votes", i)
		c.expect(l.State != LifeTrial && l.State != LifeBarred || l.Found != nil && l.Strikes > 0, "reputation record %d is on trial or barred, but its host has no known wrong result", i)
	}
	drawn := make([]uint64, s.Epochs.table.Len())
	for slot := range s.Work.attempts.all {
		if v := s.Trust.votes.Of(slot); v.Life != 0 {
			drawn[v.Epoch]++
		}
	}
	for e, n := range drawn {
		k := s.Epochs.table.At(uint32(e))
		c.expect(k.Drawn == n && (k.Told == 0 || n == 0 && uint32(e) != s.cluster.Epoch), "T4: epoch %d counts %d unsealed results, but there are %d (key published: %v)", e, k.Drawn, n, k.Told != 0)
	}
}

// boundsFit checks, on a snapshot, that what there is of jobs with a bound names only what is there.
func (s *Trust) boundsFit() error {
	if err := fitsResults(&s.votes, &s.work.attempts); err != nil {
		return err
	}
	if s.cluster.Epoch >= s.epochs.table.Len() {
		return dangling("epoch", uint64(s.cluster.Epoch))
	}
	for i, l := range s.lives.From(1) {
		if !s.registry.hosts.Names(l.Host) || !s.registry.versions.Names(l.Version) || l.Last != 0 && s.votes.Of(l.Last).Life != i {
			return dangling("life", i)
		}
	}
	for i, st := range s.work.stages.From(1) {
		t := s.work.tasks[i]
		if st.Bound == 0 && t.audits.Len() == 0 && t.cases.Len() == 0 {
			continue
		}
		if !s.bounds.Names(st.Bound) || s.bounds.At(st.Bound).Stage != i || t.audits.Len() != st.Cursor {
			return dangling("bound of stage", i)
		}
		for k := range t.audits.Len() {
			if t.audits.Has(k) != t.tasks.Has(k) || t.audits.Has(k) && t.audits.At(k).First != 0 && !s.work.attempts.Has(t.audits.At(k).First) {
				return dangling("task", k)
			}
		}
	}
	return s.votesFit()
}

// votesFit: the votes of a life are a list.
func (s *ballots) votesFit() error {
	for slot := range s.work.attempts.all {
		v := s.votes.Of(slot)
		if v.Life == 0 {
			continue
		}
		ok := v.Life < s.lives.Len() && s.epochs.table.Names(v.Epoch)
		if v.Older != 0 {
			o := s.votes.Of(v.Older)
			ok = ok && o.Newer == slot && o.Life == v.Life && o.Place < v.Place
		}
		if v.Newer != 0 {
			n := s.votes.Of(v.Newer)
			ok = ok && n.Older == slot && n.Life == v.Life
		}
		if !ok {
			return dangling("vote", slot)
		}
	}
	return nil
}
