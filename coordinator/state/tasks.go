package state

import (
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// taskTable is the layer of Work that stores and finds the tasks, chunks and attempts of all stages.
type taskTable struct {
	jobTable
	copies   *pages.Copies
	tasks    []*stageTables // by StageID
	attempts Attempts
	overflow pages.Table[uint32, Overflowed]   // of chunks that were released without some tasks
	uploads  pages.Sparse[uint32, upload]      // of attempts with a task.BOINCApp
	trails   pages.Sparse[uint32, task.Digest] // the checkpoint hashes of attempts (task.Trail)
	claims   pages.Sparse[uint32, int64]       // the credit that results claimed, where a verdict has changed their work

	index     []*stageIndex // by StageID
	held      [][]uint32    // by HostID: slots of its open attempts
	deadlines deadlines     // stages with attempts out
}

// stageTables hold the records of one stage's tasks.
type stageTables struct {
	tasks  pages.Table[uint64, Task]  // place i is task i; there are Stage.Cursor of them
	chunks pages.Table[uint64, Chunk] // place c holds tasks c·ChunkTasks and following
	// A stage with a bound also has these tables. They are stored with its tasks, but only Trust writes them.
	audits pages.Table[uint64, Audit] `owner:"Trust"` // at the places of the tasks
	cases  pages.Table[uint32, Case]  `owner:"Trust"`
}

// in goes through the records of a chunk's tasks.
func (t *stageTables) in(chunk uint64) iter.Seq2[uint64, *Task] {
	return func(yield func(uint64, *Task) bool) {
		for i, r := range t.tasks.From(chunk * ChunkTasks) {
			if i >= (chunk+1)*ChunkTasks || r.State != TaskGone && !yield(i, r) {
				return
			}
		}
	}
}

// addStageTables creates the tables of all stages that have none yet.
func (s *taskTable) addStageTables() {
	for id := task.StageID(len(s.tasks)); id < s.stages.Len(); id++ {
		s.tasks = append(s.tasks, s.tasks[0])
		if s.stages.Has(id) {
			s.tasks[id] = newStageTables(s.copies)
		}
	}
}

func newStageTables(copies *pages.Copies) *stageTables {
	t := &stageTables{}
	t.tasks.Follow(copies)
	t.chunks.Follow(copies)
	t.chunks.StartSmall() // most stages have one chunk
	t.audits.Follow(copies)
	t.cases.Follow(copies)
	return t
}

func (t *stageTables) freeze() *stageTables {
	return &stageTables{tasks: pages.Freeze(&t.tasks), chunks: pages.Freeze(&t.chunks), audits: pages.Freeze(&t.audits), cases: pages.Freeze(&t.cases)}
}

// addHost makes space for the attempts of a host that has just enrolled.
func (s *taskTable) addHost() { s.held = append(s.held, nil) }

// taskAt returns the record of a task, which must have one. It is valid until the task is changed.
func (s *taskTable) taskAt(stage task.StageID, i uint64) *Task { return s.tasks[stage].tasks.At(i) }

// editTask returns the same record, to be changed. Work.changeTask also updates the indexes.
func (s *taskTable) editTask(stage task.StageID, i uint64) *Task { return s.tasks[stage].tasks.Edit(i) }

// chunkAt returns the record of a chunk, which must have one.
func (s *taskTable) chunkAt(stage task.StageID, c uint64) *Chunk { return s.tasks[stage].chunks.At(c) }

// hasRecord reports whether there is a record of a task: it was touched, and not sealed.
func (s *taskTable) hasRecord(stage task.StageID, i uint64) bool {
	tasks := &s.tasks[stage].tasks
	return tasks.Has(i) && tasks.At(i).State != TaskGone
}

// taskReleased reports whether the result of a task that was touched is final.
func (s *taskTable) taskReleased(stage task.StageID, i uint64) bool {
	c := i / ChunkTasks
	if s.chunkAt(stage, c).Released {
		return true
	}
	o := s.overflowed(stage, c)
	return o != nil && !o.isLate(i)
}

func (s *taskTable) chunk(stage task.StageID, chunk uint64) (*Chunk, bool) {
	if !s.hasChunk(stage, chunk) {
		return nil, false
	}
	return s.chunkAt(stage, chunk), true
}

func (s *taskTable) hasChunk(stage task.StageID, chunk uint64) bool {
	return s.stages.Names(stage) && chunk < s.tasks[stage].chunks.Len()
}

// overflowed returns the overflow record of a chunk that was released without its late tasks, or nil.
func (s *taskTable) overflowed(stage task.StageID, c uint64) *Overflowed {
	if place := s.chunkAt(stage, c).Overflow; place != 0 {
		return s.overflow.At(place)
	}
	return nil
}

// attemptsAt goes through the attempts at a task that has a record, the latest first.
func (s *taskTable) attemptsAt(stage task.StageID, i uint64) iter.Seq2[uint32, *Attempt] {
	return s.attempts.of(s.taskAt(stage, i))
}

// Idle reports whether nothing is to come at a stage.
func (s *taskTable) Idle(stage task.StageID) bool {
	st, x := s.stages.At(stage), s.index[stage]
	return st.Cursor == st.Count && x.open == 0 && x.wanting == 0 && x.ripe.Len() == 0
}

// opened files an attempt that is now out.
func (s *taskTable) opened(slot uint32) {
	a := s.attempts.At(slot)
	s.held[a.Host] = append(s.held[a.Host], slot)
	st := s.index[a.Stage]
	st.open++
	k := st.chunk(uint64(a.Index) / ChunkTasks)
	k.attempts++
	k.soonest = min(k.soonest, a.Deadline)
	s.deadlines.lower(a.Stage, a.Deadline)
}

// closed files an attempt that is no longer out; its record still says open.
func (s *taskTable) closed(slot uint32) {
	a := s.attempts.At(slot)
	st := s.index[a.Stage]
	st.open--
	st.chunk(uint64(a.Index)/ChunkTasks).attempts--
	if st.open == 0 {
		s.deadlines.drop(a.Stage)
	}
	open := s.held[a.Host]
	k := slices.Index(open, slot)
	open[k] = open[len(open)-1]
	s.held[a.Host] = open[:len(open)-1]
}

// heldBy returns the slots of a host's open attempts. They are sorted, because a restored replica indexes them in a
// different order (R3).
func (s *taskTable) heldBy(host task.HostID) []uint32 {
	return slices.Sorted(slices.Values(s.held[host]))
}
