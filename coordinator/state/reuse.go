package state

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// A job with task.JobSpec.Reuse takes over final results of its publisher's earlier jobs. These are in sheaves, so the
// leader searches for them, from the first task to the last, and no task is handed out before that. A task whose result
// was found is accepted without any attempt: nobody earns, nobody pays, and it is released like the others.

const (
	// ReuseWindow is for how many tasks results are searched at a time. Tasks between those that are found get
	// records, so the search stays only so far ahead of the volunteers.
	ReuseWindow = maxAhead
	// MaxReused is how many results one job takes over.
	MaxReused = 1 << 20
)

// Reuse says what the search for earlier results has found.
type Reuse struct {
	Stage   task.StageID `msgpack:"s"`
	From    uint64       `msgpack:"f"`           // the first task of a chunk: the search had come so far
	Next    uint64       `msgpack:"n"`           // the same for now, or the number of tasks
	Results []Reused     `msgpack:"r,omitempty"` // of tasks in the first of these chunks, in order
}

// Reused is a result, with exit 0, that a task has from the earlier one that it was computed for.
type Reused struct {
	Index  uint64       `msgpack:"i"`
	Origin task.StageID `msgpack:"s"`
	Task   uint64       `msgpack:"t"` // of Origin
	Work   uint64       `msgpack:"w"`
	Output task.Digest  `msgpack:"o"`
}

// Searched is the task below which all may be handed out that have no result.
func (st *Stage) Searched() uint64 { return st.Count - st.Unsearched }

// Begun is how many tasks were handed out or reused. Those between reused ones lie below the cursor before that.
func (st *Stage) Begun() uint64 {
	if st.Reused == 0 {
		return st.Cursor
	}
	return st.Reused + st.Given
}

func (c *Reuse) apply(s *State) (_ Answer) {
	s.Work.reuse(c)
	return
}

// reuse accepts the results that may be taken over. The tasks of the others are computed.
func (s *Work) reuse(c *Reuse) {
	if !s.stages.Names(c.Stage) || !s.searching.Has(c.Stage) {
		return
	}
	st := s.stages.Edit(c.Stage)
	if c.From != st.Searched() || c.Next <= c.From || c.Next > st.Count || c.Next < st.Count && c.Next%ChunkTasks != 0 {
		return
	}
	end := min(c.Next, c.From+ChunkTasks, st.Cursor+2*ReuseWindow)
	var taken []Reused
	for _, r := range c.Results {
		if r.Index >= max(c.From, st.Cursor) && r.Index < end && st.Reused < MaxReused && s.mayReuse(c.Stage, &r) {
			s.acceptReused(c.Stage, r.Index)
			taken = append(taken, r)
		}
	}
	if len(taken) > 0 {
		s.tasks[c.Stage].chunks.Edit(c.From / ChunkTasks).Reused = taken
	}
	st.Unsearched = st.Count - c.Next
	s.indexStage(c.Stage)
	s.touch(st.Job)
}

func (s *Work) acceptReused(stage task.StageID, i uint64) {
	s.extend(stage, i)
	s.stages.Edit(stage).Reused++
	s.accept(stage, i, 0, func(*Task) { s.trust.exempt(stage, i) })
}

// reused reports whether a task has its result from an earlier job.
func (t *Task) reused() bool { return t.State == TaskAccepted && t.Accepted == 0 }

// mayReuse checks what the state knows of a result: it is final, of a job that may give it, and not corrected.
func (s *Work) mayReuse(stage task.StageID, r *Reused) bool {
	return s.isFinal(r) && s.isSource(r.Origin, stage) && s.stillTrusted(s.jobOf(r.Origin)) && s.trust.correction(r.Origin, r.Task) == nil
}

func (s *taskTable) isFinal(r *Reused) bool {
	return s.stages.Names(r.Origin) && r.Task < s.stages.At(r.Origin).Cursor && s.taskReleased(r.Origin, r.Task)
}

// isSource reports whether a stage may give results to another. Only jobs that ask for reuse seed their tasks alike.
func (s *jobTable) isSource(source, stage task.StageID) bool {
	earlier, later := s.stages.At(source).Job, s.stages.At(stage).Job
	if earlier >= later || s.stages.At(source).Level != 0 || s.jobs.At(earlier).Account != s.jobs.At(later).Account {
		return false
	}
	had, asks := s.specs[earlier], s.specs[later]
	if asks.Private == nil && s.Hidden(earlier) {
		return false
	}
	return had.Reuse && !s.isForgotten(earlier) && had.Program == asks.Program && slices.Equal(had.Inputs, asks.Inputs) && checkedAsStrictly(had, asks)
}

// checkedAsStrictly reports whether the results that one job gives (Reusable) were checked as another asks, or better.
func checkedAsStrictly(had, asks *task.JobSpec) bool {
	replicate := had.Check.Replicate
	if had.Check.Bound != 0 {
		replicate = confirmed
	}
	if had.Check.TrustedSites && !asks.Check.TrustedSites {
		replicate = 1 // its results may rest on one account
	}
	return replicate >= asks.Check.Replicate && (asks.Check.Bound == 0 || had.Check.Bound != 0 && had.Check.Bound <= asks.Check.Bound) &&
		reflect.DeepEqual(had.Prove, asks.Prove) && reflect.DeepEqual(had.Compare, asks.Compare)
}

// confirmed is how many must have returned a result of a job with a bound before it is reused. The bound says nothing
// of a chosen few of the others, and an erratum may yet correct them.
const confirmed = 2

// Reusable reports whether the result of a task in a sheaf of released ones may be taken over, as far as that tells.
func Reusable(kept *sheaves.Sheaf, i uint64) bool {
	t := kept.Task(i)
	return t != nil && t.Fail == 0 && t.Result.Exit == 0 && (kept.Bound == 0 || t.Reused() || t.Agreed() >= confirmed)
}

// NextSearch finds a stage, from one on, that will soon have nothing to hand out unless its search goes on.
func (s *Work) NextSearch(from task.StageID) (task.StageID, bool) {
	for stage := range s.searching.From(from) {
		if st := s.stages.At(stage); st.Searched()-st.Cursor+s.index[stage].wanting < ReuseWindow {
			return stage, true
		}
	}
	return 0, false
}

// Sources are the stages whose results a stage may still take over, the latest first.
func (s *State) Sources(stage task.StageID) (all []task.StageID) {
	for source := range s.Work.stages.From(1) {
		if s.Stage(stage).Reused < MaxReused && s.Work.isSource(source, stage) && s.Work.stillTrusted(s.Work.jobOf(source)) && s.Released(source) > 0 {
			all = append(all, source)
		}
	}
	slices.Reverse(all)
	return all
}

// Reused returns the result that a task has taken over, until it is sealed; nil for any other task.
func (s *taskTable) Reused(stage task.StageID, i uint64) *Reused {
	if chunk, ok := s.chunk(stage, i/ChunkTasks); ok {
		if k, ok := slices.BinarySearchFunc(chunk.Reused, i, func(r Reused, i uint64) int { return cmp.Compare(r.Index, i) }); ok {
			return &chunk.Reused[k]
		}
	}
	return nil
}

// reusedFits: a chunk has a final result for each of its tasks that was accepted without an attempt, and no other.
func (s *taskTable) reusedFits(stage task.StageID, c uint64) bool {
	left := s.chunkAt(stage, c).Reused
	if s.chunkAt(stage, c).Sealed {
		return len(left) == 0
	}
	for i, t := range s.tasks[stage].in(c) {
		if !t.reused() {
			continue
		}
		if len(left) == 0 || left[0].Index != i || t.Last != 0 || left[0].Origin >= stage || !s.isFinal(&left[0]) {
			return false
		}
		left = left[1:]
	}
	return len(left) == 0
}

// reuse: no task is begun before the search has passed it, and what was taken over is counted, and from a source.
func (c *checker) reuse(id task.StageID) {
	w, recorded := &c.s.Work, uint64(0)
	st := w.stages.At(id)
	for k, chunk := range w.tasks[id].chunks.From(0) {
		c.expect(w.reusedFits(id, k), "stage %d: the reused results of chunk %d do not match its tasks", id, k)
		for _, r := range chunk.Reused {
			c.expect(w.isSource(r.Origin, id), "task %d of stage %d reuses a result from stage %d, which is not a valid source", r.Index, id, r.Origin)
			recorded++
		}
	}
	c.expect(st.Unsearched <= st.Count && st.Begun() <= st.Cursor && st.Cursor <= st.Searched(),
		"stage %d has inconsistent task counters: %d begun, %d touched, %d searched for reuse", id, st.Begun(), st.Cursor, st.Searched())
	c.expect(st.Reused <= st.Accepted && (st.Reused == recorded || st.Reused > recorded && c.s.Sealed(id) > 0), "stage %d counts %d reused results, but its chunks have %d", id, st.Reused, recorded)
}
