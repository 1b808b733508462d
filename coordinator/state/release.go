package state

import (
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// Release makes the results of one chunk final.
type Release struct {
	Stage task.StageID `msgpack:"s"`
	Chunk uint64       `msgpack:"c"`
	More  []uint64     `msgpack:"m,omitempty"` // in old logs: further chunks, in ascending order
}

// apply makes the results of chunks final, once every task of them has its verdict and no referee is going to sample
// them (T6). An old job with a bound must also pass its gate.
func (c *Release) apply(s *State) (_ Answer) {
	chunks := append([]uint64{c.Chunk}, c.More...)
	if !s.Work.stages.Names(c.Stage) || s.Trust.HasBound(c.Stage) && !s.Trust.passes(c.Stage, chunks) {
		return
	}
	for _, chunk := range chunks {
		if s.Work.decidedAll(c.Stage, chunk) && !s.Work.Held(c.Stage, chunk, s.cluster.Now) {
			s.Work.releaseChunk(c.Stage, chunk)
		}
	}
	return
}

// decidedAll reports whether a chunk is only to be released: every task of it has its verdict.
func (s *taskTable) decidedAll(stage task.StageID, c uint64) bool {
	if !s.hasChunk(stage, c) || !s.running(stage) {
		return false
	}
	chunk := s.chunkAt(stage, c)
	return !chunk.Released && uint64(chunk.Decided) == s.sizeOf(stage, c)
}

// releaseChunk makes the results of one chunk final: its part of the result tree is computed, credit is earned, and
// what its hosts did becomes public. Attempts still out are not needed. Of a chunk that was released without its late
// tasks, it releases those.
func (s *Work) releaseChunk(stage task.StageID, c uint64) {
	tables, size := s.tasks[stage], s.sizeOf(stage, c)
	if s.trust.HasBound(stage) {
		s.trust.finalise(stage, c)
	}
	leaf := s.leaves(stage, c)
	var root task.Digest
	released := func(uint64) bool { return true }
	if o := s.overflowed(stage, c); o == nil {
		root = task.Prune(size, nil, leaf)[0]
		s.releaseTasks(stage, c, released)
	} else {
		root = task.Graft(size, o.Late, o.Hashes, leaf)
		released = o.isLate
		s.releaseTasks(stage, c, released)
		s.index[stage].early -= size - uint64(len(o.Late))
		s.overflow.Edit(tables.chunks.At(c).Overflow).Hashes = nil
	}
	chunk := tables.chunks.Edit(c)
	chunk.Released, chunk.Root = true, root
	s.stages.Edit(stage).Released++
	s.indexChunk(stage, c)
	s.finishStage(stage)
	s.announceRelease(stage, c)
	s.announceSites(stage, c, released)
	if job := s.stages.At(stage).Job; s.jobs.At(job).State == JobDone {
		s.shares.bill(job)
	}
}

// releaseTasks makes the results of some tasks of a chunk final.
func (s *Work) releaseTasks(stage task.StageID, c uint64, among func(i uint64) bool) {
	chunk := s.tasks[stage].chunks.Edit(c)
	for i := range s.tasks[stage].in(c) {
		if !among(i) {
			continue
		}
		s.releaseTask(stage, i)
		switch t := s.taskAt(stage, i); {
		case t.State == TaskFailed:
			chunk.Failed++
		case s.attempts.At(t.Accepted).Exit != 0:
			chunk.Errors++
			s.stages.Edit(stage).Errors++
		}
	}
}

// leaves gives what the result tree says of the tasks of a chunk, each until the next is asked for.
func (s *taskTable) leaves(stage task.StageID, c uint64) func(i uint64) []byte {
	room := make([]byte, 0, task.LeafSize)
	return func(i uint64) []byte { return s.appendLeaf(room, stage, c*ChunkTasks+i) }
}

// appendLeaf appends what the result tree says of a decided task.
func (s *taskTable) appendLeaf(b []byte, stage task.StageID, i uint64) []byte {
	t := s.taskAt(stage, i)
	if t.State == TaskFailed {
		return append(b, task.FailedLeaf(i)...)
	}
	if t.reused() {
		return task.AppendLeaf(b, i, 0, s.Reused(stage, i).Output)
	}
	a := s.attempts.At(t.Accepted)
	return task.AppendLeaf(b, i, a.Exit, a.Output)
}

func (s *Work) releaseTask(stage task.StageID, i uint64) {
	if s.taskAt(stage, i).Ripe { // a result came late that nobody has compared yet, and nobody will
		s.setRipe(stage, i, false)
	}
	project := s.jobOf(stage).Project
	for slot, a := range s.attemptsAt(stage, i) {
		s.countClaim(slot, -1)
		switch a.State {
		case AttemptValid:
			s.registry.countReleased(a, project)
		case AttemptWrong:
			if !s.sampled(stage) { // otherwise only a conviction counts against the host
				s.registry.countReleased(a, project)
				s.trust.announceVerdict(a)
			}
		case AttemptVoid:
			if s.trust.refuted(slot, a) {
				s.editJobOf(stage).Wrong++
				s.registry.countReleased(a, project)
				s.trust.announceVerdict(a)
			}
		case AttemptOpen:
			s.closeAttempt(slot, AttemptDropped)
		}
	}
}

// finishStage computes a stage's root when its last chunk is released, and ends the job when there is no level above.
func (s *Work) finishStage(id task.StageID) {
	if !s.stageReleased(id) {
		return
	}
	st := s.stages.Edit(id)
	var tree task.Tree
	for c, chunk := range s.tasks[id].chunks.From(0) {
		tree.AddSubtree(chunk.Root, chunkSize(st.Count, c))
	}
	st.Root = tree.Root()
	s.events++
	if s.specs[st.Job].Count(st.Level+1) == 0 {
		s.endJob(st.Job, JobDone)
	}
}

// Overflow makes the results of one chunk final but for those of the few tasks that have no verdict yet: they are its
// late ones.
type Overflow struct {
	Stage task.StageID `msgpack:"s"`
	Chunk uint64       `msgpack:"c"`
}

func (c *Overflow) apply(s *State) (_ Answer) {
	s.Work.releaseEarly(c.Stage, c.Chunk)
	return
}

// releaseEarly releases a chunk without its late tasks, those few that have no verdict yet, so that they do not keep the
// records of all the others. They stay in the table of tasks and go on like any other task there: nothing that hands
// out, reports, expires or judges knows a difference. What the chunk's root needs of the others is kept as a pruned
// tree. Which chunk is worth it, and when, is the leader's to say.
func (s *Work) releaseEarly(stage task.StageID, chunk uint64) {
	if !s.hasChunk(stage, chunk) || !s.mayOverflow(stage, chunk) || s.Held(stage, chunk, s.cluster.Now) {
		return
	}
	tables, size := s.tasks[stage], s.sizeOf(stage, chunk)
	o := Overflowed{Stage: stage, Chunk: chunk}
	for i, t := range tables.in(chunk) {
		if t.State == TaskLive {
			o.Late = append(o.Late, uint16(i%ChunkTasks))
		}
	}
	o.Hashes = task.Prune(size, o.Late, s.leaves(stage, chunk))
	tables.chunks.Edit(chunk).Overflow = pages.Append(&s.overflow, o)
	s.releaseTasks(stage, chunk, o.isEarly)
	s.index[stage].early += size - uint64(len(o.Late))
	s.indexChunk(stage, chunk)
	s.announceRelease(stage, chunk)
	s.announceSites(stage, chunk, o.isEarly)
}

// mayOverflow reports whether a chunk can be released without some tasks: all of it has been begun, and few tasks are
// undecided, but not all. With a bound on wrong results the verdicts of a chunk stand and fall together.
func (s *taskTable) mayOverflow(stage task.StageID, c uint64) bool {
	st, chunk, size := s.stages.At(stage), s.chunkAt(stage, c), s.sizeOf(stage, c)
	undecided := size - uint64(chunk.Decided)
	return s.running(stage) && !chunk.Released && chunk.Overflow == 0 && st.Bound == 0 &&
		st.Cursor >= c*ChunkTasks+size && chunk.Decided > 0 && undecided > 0 && undecided <= MaxOverflow
}

// overflowFits: the late tasks of a chunk are some of it, with the tree of the others.
func (s *taskTable) overflowFits(id task.StageID, c uint64) bool {
	chunk := s.chunkAt(id, c)
	if chunk.Overflow == 0 {
		return true
	}
	if chunk.Overflow >= s.overflow.Len() || c*ChunkTasks >= s.stages.At(id).Count {
		return false
	}
	o, size := s.overflow.At(chunk.Overflow), s.sizeOf(id, c)
	if o.Stage != id || o.Chunk != c || len(o.Late) == 0 || len(o.Late) > MaxOverflow || s.tasks[id].tasks.Len() < c*ChunkTasks+size {
		return false
	}
	for k, place := range o.Late {
		if uint64(place) >= size || k > 0 && o.Late[k-1] >= place {
			return false
		}
	}
	return chunk.Released && len(o.Hashes) == 0 || !chunk.Released && len(o.Hashes) == task.PrunedSize(size, o.Late)
}

// kept reports whether a table has something of a task, and whether that is a record, or only says that it is sealed
// (dropAround).
func (s *taskTable) kept(id task.StageID, i uint64) (there, record bool) {
	o := s.overflowed(id, i/ChunkTasks)
	switch {
	case s.chunkAt(id, i/ChunkTasks).Sealed:
		return false, false
	case o == nil || !o.Sealed:
		return true, true
	}
	page := i / pages.Size * pages.Size
	return o.anyLate(page, page+pages.Size), o.isLate(i)
}

// overflowed: the late tasks of a chunk are those without a verdict and those that got theirs since; the tree of the
// others is there until the chunk has its root.
func (c *checker) overflowed(id task.StageID, k uint64, n verdicts) {
	s := c.s
	chunk, o := s.Work.chunkAt(id, k), s.Work.overflowed(id, k)
	if o == nil {
		c.expect(chunk.Released || chunk.Errors == 0, "stage %d: chunk %d counts errors before its release", id, k)
		return
	}
	c.expect(s.Work.overflowFits(id, k), "stage %d: chunk %d does not match its entry in the overflow table", id, k)
	c.expect(chunk.Sealed || uint64(chunk.Decided)+uint64(len(o.Late)) >= s.Work.sizeOf(id, k), "T6: stage %d: chunk %d was released with %d late tasks, which contradicts its %d verdicts", id, k, len(o.Late), chunk.Decided)
	c.expect(o.Sealed != o.Sheaf.IsZero() && (o.Sealed || !chunk.Sealed), "stage %d: the on-time tasks of chunk %d were sealed without a sheaf, or after its late tasks", id, k)
	c.expect(chunk.Released || chunk.Sealed || n.gone == 0 || n.gone == s.Work.sizeOf(id, k)-uint64(len(o.Late)), "stage %d: %d tasks of chunk %d are sealed, %d are late", id, n.gone, k, len(o.Late))
	if o.Sealed {
		return
	}
	for i, t := range s.Work.tasks[id].in(k) {
		c.expect(o.isLate(i) || t.State != TaskLive && t.Open == 0, "T6: task %d of stage %d is released without a verdict", i, id)
	}
}
