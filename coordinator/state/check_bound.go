package state

import (
	"encoding/binary"
	"math"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// What must hold of stages with a bound on wrong results, by the numbers that docs/trust/results.md gives it.

// audited: the task is checked as its lot says, and nobody's vote counts who was found out.
func (c *checker) audited(stage task.StageID, i uint64, t *Task) {
	s := c.s
	x := s.Work.tasks[stage].audits.At(i)
	votes, first, running := 0, false, s.Work.jobOf(stage).State == JobRunning
	for slot, a := range s.Work.attempts.of(t) {
		v := s.Trust.votes.Of(slot)
		if v.Life != 0 {
			over := s.Trust.lives.At(v.Life).State == LifeOver
			c.expect(!over || !running || x.Settled || a.State == AttemptVoid || s.Trust.over.Has(v.Life) || s.Work.taskReleased(stage, i) || t.State == TaskFailed,
				"I6: task %d of stage %d counts a vote of a life that is over", i, stage)
		}
		first = first || slot == x.First
		if a.State == AttemptReported || a.State == AttemptValid {
			votes++
		}
	}
	c.expect(first == (x.First != 0), "task %d of stage %d: its first vote is none of its attempts", i, stage)
	c.expect(x.First == 0 || x.Lot >= x.Rate || x.Need > 1, "I4: task %d of stage %d was drawn for a check and needs none", i, stage)
	switch t.State {
	case TaskAccepted:
		c.expect(t.Want == 0 && !t.Disputed && (x.Settled || votes >= int(x.Need) || s.Trust.Voiding()), "I5: task %d of stage %d has %d votes, %d are needed", i, stage, votes, x.Need)
	case TaskLive:
		c.expect(!running || t.Want > 0 || t.Open > 0 || t.Ripe || s.Trust.Voiding(), "P4: task %d of stage %d waits for nothing", i, stage)
	case TaskFailed:
		c.expect(t.Want == 0 && t.Fail != FailNone, "task %d of stage %d failed for no reason, or wants more", i, stage)
	case TaskGone:
	}
}

// bounds: the votes of each life are a list, and what an epoch drew is counted.
func (c *checker) bounds() {
	s := c.s
	for n, b := range s.Trust.bounds.From(1) {
		st, t := s.Work.stages.At(b.Stage), s.Work.tasks[b.Stage]
		c.expect(st.Bound == n, "bound %d is of stage %d, which has another", n, b.Stage)
		c.expect(b.Inland <= b.Checked && b.Checked <= b.Results, "stage %d: of %d results %d audits came, %d within one country", b.Stage, b.Results, b.Checked, b.Inland)
		x := &s.Work.index[b.Stage]
		for k := x.first; k < x.first+uint64(len(x.chunks)); k++ {
			c.expect(x.at(k) == nil || !x.at(k).summed || x.at(k).backlog == s.Trust.sumBacklog(b.Stage, k), "I8: the results of chunk %d of stage %d have changed since they were summed", k, b.Stage)
		}
		for _, k := range t.cases.From(0) {
			c.expect(s.Trust.lives.At(k.Life).State == LifeOver, "stage %d has a case of a life that goes on", b.Stage)
		}
	}
	bad := func(what string, i any) error { c.expect(false, "%s %v does not fit", what, i); return nil }
	_ = s.Trust.votesFit(bad)
	for i := uint32(1); i < s.Trust.lives.Len(); i++ {
		c.expect(s.Trust.over.Has(i) == s.Trust.voidable(i), "index: life %d is over and has votes, or not", i)
		l := s.Trust.lives.At(i)
		c.expect(l.State != LifeTrial && l.State != LifeBarred || l.Found != nil && l.Strikes > 0, "I7: life %d is on trial, or barred, and no result of its host was found to be wrong", i)
	}
	drawn := make([]uint64, s.Epochs.table.Len())
	s.Work.attempts.each(func(slot uint32, _ *Attempt) {
		if v := s.Trust.votes.Of(slot); v.Life != 0 {
			drawn[v.Epoch]++
		}
	})
	for e, n := range drawn {
		k := s.Epochs.table.At(uint32(e))
		c.expect(k.Drawn == n && (k.Told == 0 || n == 0 && uint32(e) != s.cluster.Epoch), "T4: epoch %d counts %d results that are not sealed, there are %d; its key is public: %v", e, k.Drawn, n, k.Told != 0)
	}
}

// How snapshots hold what there is of each task and result of a job with a bound.

// flags packs what is true or not into one byte.
func flags(all ...bool) (b byte) {
	for i, is := range all {
		if is {
			b |= 1 << i
		}
	}
	return b
}

func packAudit(b []byte, x *Audit) []byte {
	b = append(b, flags(x.First != 0, x.Settled, x.Sampled, x.Disclosed))
	if *x == (Audit{Settled: x.Settled, Sampled: x.Sampled, Disclosed: x.Disclosed}) {
		return b
	}
	b = binary.AppendUvarint(b, uint64(x.First))
	b = binary.AppendUvarint(b, uint64(x.Lot))
	return append(binary.AppendUvarint(b, uint64(x.Rate)), x.Stratum, x.Need)
}

func unpackAudit(u *unpacker, x *Audit) {
	f := u.octet(15)
	x.Settled, x.Sampled, x.Disclosed = f&2 != 0, f&4 != 0, f&8 != 0
	if f&1 == 0 {
		return
	}
	x.First = uint32(u.number(math.MaxUint32))
	x.Lot, x.Rate = validation.Rate(u.number(uint64(validation.Always))), validation.Rate(u.number(uint64(validation.Always)))
	if x.Stratum, x.Need = u.octet(validation.Strata-1), u.octet(math.MaxUint8); x.First == 0 {
		u.fail("a first vote is none")
	}
}

func packVote(b []byte, v *Vote) []byte {
	if *v == (Vote{}) {
		return append(b, 0)
	}
	b = append(b, 1|flags(false, v.First, v.Checked, v.Counted, v.Resolved, v.Refuted, v.Differed), v.Stratum)
	b = binary.BigEndian.AppendUint64(b, v.Nonce)
	for _, n := range [...]uint32{v.Life, v.Place, v.Epoch, v.Older, v.Newer, uint32(v.Lot), uint32(v.Rate)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

func unpackVote(u *unpacker, v *Vote) {
	f := u.octet(127)
	if f == 0 {
		return
	}
	v.First, v.Checked, v.Counted, v.Resolved = f&2 != 0, f&4 != 0, f&8 != 0, f&16 != 0
	v.Refuted, v.Differed = f&32 != 0, f&64 != 0
	v.Stratum = u.octet(validation.Strata - 1)
	if nonce := u.take(8); nonce != nil {
		v.Nonce = binary.BigEndian.Uint64(nonce)
	}
	for _, n := range [...]*uint32{&v.Life, &v.Place, &v.Epoch, &v.Older, &v.Newer} {
		*n = uint32(u.number(math.MaxUint32))
	}
	v.Lot, v.Rate = validation.Rate(u.number(uint64(validation.Always))), validation.Rate(u.number(uint64(validation.Always)))
	if f&1 == 0 || v.Life == 0 {
		u.fail("a vote is of no life")
	}
}

// boundsFit checks, on a snapshot, that what there is of jobs with a bound names only what is there.
func (s *Trust) boundsFit(bad func(string, any) error) error {
	if err := pages.SparseFits(&s.votes, &s.work.attempts.Table, (*Attempt).hasResult); err != nil {
		return err
	}
	if s.cluster.Epoch >= s.epochs.table.Len() {
		return bad("epoch", uint64(s.cluster.Epoch))
	}
	for i, l := range s.lives.From(1) {
		if !s.registry.hosts.Names(l.Host) || !s.registry.versions.Names(l.Version) || l.Last != 0 && s.votes.Of(l.Last).Life != i {
			return bad("life", i)
		}
	}
	for i := task.StageID(1); i < s.work.stages.Len(); i++ {
		st, t := s.work.stages.At(i), s.work.tasks[i]
		if st.Bound == 0 && t.audits.Len() == 0 && t.cases.Len() == 0 {
			continue
		}
		if !s.bounds.Names(st.Bound) || s.bounds.At(st.Bound).Stage != i || t.audits.Len() != st.Cursor {
			return bad("bound of stage", i)
		}
		for k := range t.audits.Len() {
			if t.audits.Has(k) != t.tasks.Has(k) || t.audits.Has(k) && t.audits.At(k).First != 0 && !s.work.attempts.Has(t.audits.At(k).First) {
				return bad("task", k)
			}
		}
	}
	return s.votesFit(bad)
}

// votesFit: the votes of a life are a list.
func (s *ballots) votesFit(bad func(string, any) error) (wrong error) {
	s.work.attempts.each(func(slot uint32, _ *Attempt) {
		v := s.votes.Of(slot)
		if v.Life == 0 {
			return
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
			wrong = bad("vote", slot)
		}
	})
	return wrong
}
