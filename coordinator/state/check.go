package state

import (
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// Check recomputes from the records everything that must hold between them, and reports all that does not. Tests call
// it after every entry; an operator calls it through the program's own file check. It takes time that grows with the
// state.
func (s *State) Check() error { return s.CheckFrom(0) }

// CheckFrom is Check for whoever found the entries of the public log before this one in order already. The tree over
// them says that they are the same still, so they are not read again.
func (s *State) CheckFrom(entry uint64) error {
	c := checker{s: s, entry: entry}
	c.apps()
	c.ledger()
	c.giving()
	for id := range s.Work.stages.From(1) {
		c.stage(id)
		c.reuse(id)
	}
	c.attempts()
	c.bounds()
	c.chains()
	c.operators()
	c.partners()
	c.bans()
	c.boinc()
	c.forgetting()
	c.publicLog()
	c.shares()
	c.terms()
	c.electricity()
	c.index()
	return errors.Join(c.errs...)
}

type checker struct {
	s     *State
	entry uint64 // of the public log, the first to read
	errs  []error
}

func (c *checker) expect(ok bool, format string, args ...any) {
	if !ok && len(c.errs) < 20 {
		c.errs = append(c.errs, fmt.Errorf(format, args...))
	}
}

// apps: each has a version, the one that made it.
func (c *checker) apps() {
	published := make([]bool, c.s.Registry.apps.Len())
	for _, v := range c.s.Registry.versions.From(1) {
		published[v.App] = true
	}
	for i := range c.s.Registry.apps.From(1) {
		c.expect(published[i], "app %d has no version", i)
	}
}

// ledger: all balances sum to zero, and each is the sum of its attempts (C1).
func (c *checker) ledger() {
	s := c.s
	pending := make([]int64, s.Registry.hosts.Len())
	earned := make([]int64, s.Registry.hosts.Len())
	perJob := make([]int64, s.Work.jobs.Len())
	gone := s.Archive.Totals().Credit
	for i, a := range s.Work.attempts.all {
		if a.State != AttemptValid {
			continue
		}
		c.expect(a.Credit() > 0, "C1: attempt %d is valid and has no credit", i)
		if s.Work.taskReleased(a.task()) {
			earned[a.Host] += a.Credit()
		} else {
			pending[a.Host] += a.Credit()
		}
		perJob[s.JobOf(a.Stage)] += a.Credit()
	}
	for _, st := range s.Work.stages.From(1) {
		perJob[st.Job] += st.SealedCredit
	}
	var sum, left int64
	for i, h := range s.Registry.hosts.From(1) {
		c.expect(h.Pending == pending[i] && h.Earned >= earned[i], "C1: host %d has %d pending and %d earned credit, but its attempts add up to %d and %d", i, h.Pending, h.Earned, pending[i], earned[i])
		sum += h.Pending + h.Earned
		left += h.Earned - earned[i]
	}
	c.expect(left == gone, "C1: credit for sealed attempts adds up to %d by host, but to %d by stage", left, gone)
	for i, p := range s.Registry.projects.From(1) {
		c.expect(max(p.Pending, p.Spent, p.Imported) <= 0, "C1: project %d has a positive balance", i)
		sum += p.Pending + p.Spent + p.Imported
	}
	for _, b := range s.Boinc.accounts.From(0) {
		sum += b.Imported.Total
	}
	c.expect(sum == 0, "C1: the balances sum to %d", sum)
	for i, j := range s.Work.jobs.From(1) {
		c.expect(j.Credit == perJob[i], "C1: job %d granted %d, but its attempts add up to %d", i, j.Credit, perJob[i])
	}
}

// stage: its counts are those of its chunks, and theirs those of their tasks.
func (c *checker) stage(id task.StageID) {
	s := c.s
	st, tables := s.Stage(id), s.Work.tasks[id]
	var accepted, failed, released, sealed, ended uint64
	for k, chunk := range tables.chunks.From(0) {
		n := c.chunk(id, k, chunk)
		accepted, failed = accepted+n.accepted, failed+n.failed
		ended += uint64(chunk.Errors)
		if chunk.Released {
			released++
			c.expect(n.accepted+n.failed == chunkSize(st.Count, k), "T6: stage %d: chunk %d is released with %d verdicts", id, k, n.accepted+n.failed)
			c.expect(uint64(chunk.Failed) == n.failed && (n.gone > 0 || uint64(chunk.Errors) == n.errors),
				"stage %d: chunk %d counts %d failed and %d errors, but its tasks have %d and %d", id, k, chunk.Failed, chunk.Errors, n.failed, n.errors)
		}
		c.overflowed(id, k, n)
		if chunk.Released && !chunk.Sealed && chunk.Overflow == 0 {
			root := task.Prune(s.Work.sizeOf(id, k), nil, s.Work.leaves(id, k))[0]
			c.expect(chunk.Root == root, "stage %d: chunk %d has root %s, but its results hash to %s", id, k, chunk.Root.Short(), root.Short())
		}
		if chunk.Sealed {
			sealed++
			c.expect(s.Work.sheafFits(st, chunk.Released, chunk.Sheaf), "stage %d: chunk %d is sealed without a sheaf, or has a sheaf that it should not have", id, k)
		}
	}
	c.expect(st.Errors == ended && st.Accepted == accepted && st.Failed == failed && st.Released == released && st.Sealed == sealed,
		"stage %d counts %d errors, %d accepted, %d failed, %d released, %d sealed, but its chunks add up to %d, %d, %d, %d, %d",
		id, st.Errors, st.Accepted, st.Failed, st.Released, st.Sealed, ended, accepted, failed, released, sealed)
	c.expect(st.Cursor == tables.tasks.Len() && st.Cursor <= st.Count && tables.chunks.Len() == chunksOf(st.Cursor),
		"stage %d has touched %d of %d tasks, and has records for %d in %d chunks", id, st.Cursor, st.Count, tables.tasks.Len(), tables.chunks.Len())
	c.expect(st.Root.IsZero() == !s.Work.stageReleased(id), "stage %d: must have a root if and only if all chunks are released", id)
	c.expect(st.Evidence.IsZero() == !(s.Work.stageReleased(id) && st.Sealed == st.Released), "stage %d: must have evidence if and only if all chunks are sealed", id)
}

// verdicts are what became of a chunk's tasks.
type verdicts struct{ accepted, failed, errors, gone uint64 }

func (c *checker) chunk(id task.StageID, k uint64, chunk *Chunk) (n verdicts) {
	s := c.s
	tasks := &s.Work.tasks[id].tasks
	for i := k * ChunkTasks; i < min((k+1)*ChunkTasks, tasks.Len()); i++ {
		there, record := s.Work.kept(id, i)
		c.expect(tasks.Has(i) == there && s.Work.hasRecord(id, i) == record, "stage %d: task %d is sealed but has a record, or is unsealed but has none", id, i)
		if !s.Work.hasRecord(id, i) {
			n.gone++
			continue
		}
		t := tasks.At(i)
		c.task(id, i, t)
		switch t.State {
		case TaskAccepted:
			n.accepted++
			if s.Work.attempts.At(t.Accepted).Exit != 0 {
				n.errors++
			}
		case TaskFailed:
			n.failed++
		}
	}
	if chunk.Sealed {
		return verdicts{accepted: uint64(chunk.Decided - chunk.Failed), failed: uint64(chunk.Failed), gone: n.gone}
	}
	if n.gone > 0 { // their verdicts are the chunk's, but for those of late tasks
		failed := uint64(chunk.Failed)
		if chunk.Released {
			failed -= n.failed
		}
		n.accepted, n.failed = n.accepted+n.gone-failed, n.failed+failed
	}
	c.expect(uint64(chunk.Decided) == n.accepted+n.failed, "stage %d: chunk %d counts %d verdicts, but its tasks have %d", id, k, chunk.Decided, n.accepted+n.failed)
	return n
}

// task: its counters are those of its attempts, and no two that count belong to one voter (T2).
func (c *checker) task(stage task.StageID, i uint64, t *Task) {
	s := c.s
	var open, reported, tries, records uint8
	var voted []uint32
	credited := map[task.HostID]bool{}
	for slot, a := range s.Work.attempts.of(t) {
		records++
		if !a.Excused() {
			tries++
		}
		c.expect(!a.Excused() || a.State == AttemptReturned || a.State == AttemptDropped || a.State == AttemptExpired && a.Failure == overtaken|excusedMark, "attempt %d is marked as an uncounted retry, which is invalid in state %d", slot, a.State)
		c.expect(a.Stage == stage && uint64(a.Index) == i, "attempt %d is linked to task %d of stage %d, but refers to task %d of stage %d", slot, i, stage, a.Index, a.Stage)
		if a.State == AttemptOpen {
			open++
		}
		if a.State == AttemptReported || a.State == AttemptValid || a.State == AttemptWrong {
			reported++
		}
		if a.State.Counts() && !s.Registry.isReferee(a.Host) {
			c.oneVote(slot, voted)
			voted = append(voted, slot)
		}
		if a.State == AttemptValid {
			c.expect(!credited[a.Host], "C1: task %d of stage %d is credited twice to host %d", i, stage, a.Host)
			credited[a.Host] = true
		}
		c.expect(a.State != AttemptReported || t.State != TaskAccepted || s.Trust.votes.Of(slot).Life != 0 || s.Work.compared(stage) || s.Work.Pinned(stage), "attempt %d waits for the verdict of a decided task", slot)
	}
	c.expect(records == tries || records <= task.MaxAttempts, "task %d of stage %d keeps %d attempts, more than a sheaf holds", i, stage, records)
	c.expect(t.Open == open && t.Reported == reported && t.Tries == tries,
		"task %d of stage %d counts %d open, %d reported, %d tries, but its attempts add up to %d, %d, %d", i, stage, t.Open, t.Reported, t.Tries, open, reported, tries)
	if s.Stage(stage).Bound != 0 {
		c.audited(stage, i, t)
		return
	}
	check := s.Work.checkAt(stage, i)
	if s.Work.sampled(stage) {
		c.filtered(stage, i, t)
		check.MaxAttempts = mostTries // see Work.tries
	}
	c.expect(t.Tries+t.Want <= max(check.MaxAttempts, check.Replicate), "task %d of stage %d has had %d attempts and wants %d more, but the limit is %d", i, stage, t.Tries, t.Want, check.MaxAttempts)
	switch t.State {
	case TaskLive:
		c.expect(t.Want > 0 || t.Open > 0 || t.Ripe, "P4: task %d of stage %d is stuck with nothing pending", i, stage)
		if t.Ripe && s.Work.Pinned(stage) && s.Work.running(stage) {
			tally := s.Trust.tallyClasses(stage, i)
			c.expect(tally.winner != 0 && (t.Open > 0 || t.Want > 0 && tally.Needed != 0), "P4: task %d of stage %d is held with nothing pending", i, stage)
		}
	case TaskAccepted:
		c.expect(t.Want == 0 && (!t.Ripe || s.Trust.unsorted(stage, i)), "task %d of stage %d is accepted, but wants more attempts", i, stage)
		c.accepted(stage, i, t)
	case TaskFailed:
		c.expect(t.Want == 0 && !t.Ripe && t.Open == 0 && t.Fail != FailNone, "task %d of stage %d failed, but has no failure reason or wants more attempts", i, stage)
	}
}

// filtered: no convicted account has a say in a verdict that can still change, and rulings are obeyed.
func (c *checker) filtered(stage task.StageID, i uint64, t *Task) {
	s, r := c.s, c.s.Work.ruling(stage, i)
	if !s.Work.mayReopen(stage, i) {
		return
	}
	for slot, a := range s.Trust.votesOf(t) {
		c.expect(s.Trust.ConvictedAt(stage, a.Host) == nil || s.Trust.confirms(slot, r), "task %d of stage %d counts the vote of a convicted account", i, stage)
		c.expect(r == nil || !s.Trust.contradicts(slot, r), "task %d of stage %d counts a result that a referee has contradicted", i, stage)
	}
}

// accepted: the result has its quorum, and everybody was judged by it.
func (c *checker) accepted(stage task.StageID, i uint64, t *Task) {
	s := c.s
	same := 0
	for slot, a := range s.Work.attempts.of(t) {
		if s.Work.Pinned(stage) && a.hasResult() && !s.Trust.agree(slot, t.Accepted) {
			if s.Work.ruling(stage, i) == nil && s.Trust.ConvictedAt(stage, a.Host) == nil {
				c.dissent(t, slot, a)
			}
		} else if a.State == AttemptValid {
			same++
			// Under the old rules, a later result with less work did not lower the work of the earlier ones.
			alike := s.Work.jobOf(stage).Converted && s.Trust.agree(slot, t.Accepted)
			c.expect(alike || s.Trust.vote(slot) == s.Trust.vote(t.Accepted), "task %d of stage %d: a valid attempt differs from the accepted one", i, stage)
		}
		if a.State == AttemptWrong && !s.Work.proved(stage) && s.Trust.ConvictedAt(stage, a.Host) == nil {
			c.expect(!s.Trust.agree(slot, t.Accepted), "T5: task %d of stage %d: a correct attempt is marked wrong", i, stage)
		}
	}
	quorum := s.Work.checkAt(stage, i).Quorum()
	c.expect(same >= quorum || t.reused() || s.Trust.confirms(t.Accepted, s.Work.ruling(stage, i)), "task %d of stage %d was accepted with %d votes, but the quorum is %d", i, stage, same, quorum)
}

// dissent: a differing result of a pinned image is wrong only if its own class contradicts it, and is paid only if
// another account returned it too. Unless it is wrong, the job records the difference.
func (c *checker) dissent(t *Task, slot uint32, a *Attempt) {
	trust, d := &c.s.Trust, c.s.Work.jobOf(a.Stage).Classes
	class := trust.classes.Of(slot).Class
	contradicted, seconded := false, false
	for k, other := range c.s.Work.attempts.of(t) {
		if k != slot && other.hasResult() && other.State != AttemptWrong {
			seconded = seconded || trust.agree(k, slot)
			contradicted = contradicted || !trust.agree(k, slot) && trust.classes.Of(k).Class == class
		}
	}
	c.expect(a.State != AttemptWrong || contradicted, "T5: attempt %d is marked wrong, but nobody in its class contradicts it", slot)
	c.expect(a.State != AttemptValid || seconded && d.Confirmed > 0, "attempt %d is paid for a difference that was not confirmed", slot)
	c.expect(a.State == AttemptWrong || d.Apart&class != 0, "attempt %d differs from the accepted result, but its class is still in the pool", slot)
}

func (c *checker) attempts() {
	s := c.s
	valid := make([]uint64, s.Registry.hosts.Len())
	wrong := make([]uint64, s.Registry.hosts.Len())
	made := make([]uint64, s.Work.jobs.Len())
	for i, a := range s.Work.attempts.all {
		made[s.JobOf(a.Stage)]++
		if !s.Work.taskReleased(a.task()) {
			continue
		}
		c.expect(a.State != AttemptOpen, "attempt %d is still open, but its task is released", i)
		if a.State == AttemptValid {
			valid[a.Host]++
		}
		if a.State == AttemptWrong && !s.Work.sampled(a.Stage) {
			wrong[a.Host]++
		}
	}
	for _, st := range s.Work.stages.From(1) {
		made[st.Job] += st.SealedAttempts
	}
	for i, h := range s.Registry.hosts.From(1) {
		c.expect(h.Valid >= valid[i] && h.Wrong >= wrong[i], "host %d counts %d valid and %d wrong, but its attempts add up to %d and %d", i, h.Valid, h.Wrong, valid[i], wrong[i])
	}
	for i, j := range s.Work.jobs.From(1) {
		c.expect(j.Attempts == made[i], "job %d counts %d attempts, but there are %d", i, j.Attempts, made[i])
	}
	err := errors.Join(fitsResults(&s.Work.trails, &s.Work.attempts), fitsResults(&s.Work.claims, &s.Work.attempts),
		fitsResults(&s.Trust.kinds, &s.Work.attempts), fitsResults(&s.Trust.votes, &s.Work.attempts), s.Trust.classesFit(), s.sitesFit(), s.Work.uploadsFit())
	c.expect(err == nil, "invalid checkpoint hashes, result groups or votes: %v", err)
}
