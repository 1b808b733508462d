package state

import (
	"container/heap"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// chunkIndex finds the tasks of one chunk by what is to be done with them. It goes when the chunk is sealed.
type chunkIndex struct {
	waiting  pages.Set[uint64] // tasks that want an attempt, of anybody who may check others' results
	fresh    pages.Set[uint64] // of these, such as have no result that counts
	disputed pages.Set[uint64] // tasks that want the referee
	ripe     pages.Set[uint64] // tasks to be judged
	soonest  task.Millis       // a time before which none of its open attempts expires
	attempts int               // that are out
}

// stageIndex finds a stage's tasks and chunks by what is to be done with them.
type stageIndex struct {
	chunks   []*chunkIndex // those from number first on that have tasks; nil: sealed
	first    uint64
	waiting  pages.Set[uint64] // chunks with a task that wants an attempt; the next two: as in chunkIndex
	fresh    pages.Set[uint64]
	disputed pages.Set[uint64]
	ripe     pages.Set[uint64] // chunks with a task to be judged
	ready    pages.Set[uint64] // chunks to be released: every task has its verdict
	lagging  pages.Set[uint64] // chunks that may be released without some tasks
	sealable pages.Set[uint64] // chunks of whose records some may go
	wanting  uint64            // tasks that want an attempt
	disputes uint64            // of these, such as want the referee's
	open     int               // attempts that are out
	// Of chunks that have late tasks: the tasks beside those, while the chunk is not released in full, and while it is
	// not sealed in full.
	early, earlySealed uint64
}

// chunk is the index of a chunk, made when it is first asked for.
func (x *stageIndex) chunk(c uint64) *chunkIndex {
	for x.first+uint64(len(x.chunks)) <= c {
		x.chunks = append(x.chunks, &chunkIndex{soonest: never})
	}
	return x.chunks[c-x.first]
}

// at is the index of a chunk, or nil where there is none.
func (x *stageIndex) at(c uint64) *chunkIndex {
	if c < x.first || c-x.first >= uint64(len(x.chunks)) {
		return nil
	}
	return x.chunks[c-x.first]
}

// trim lets go of sealed chunks at the beginning.
func (x *stageIndex) trim() {
	for len(x.chunks) > 0 && x.chunks[0] == nil {
		x.chunks = x.chunks[1:]
		x.first++
	}
}

// sealed forgets a chunk.
func (x *stageIndex) sealed(c uint64) {
	k := x.chunk(c)
	x.subtract(k)
	for _, m := range []*pages.Set[uint64]{&x.waiting, &x.fresh, &x.disputed, &x.ripe, &x.ready, &x.lagging, &x.sealable} {
		m.Put(c, false)
	}
	x.chunks[c-x.first] = nil
	x.trim()
}

// subtract takes what a chunk's tasks want out of the stage's sums.
func (x *stageIndex) subtract(k *chunkIndex) {
	x.wanting -= uint64(k.waiting.Len() + k.disputed.Len())
	x.disputes -= uint64(k.disputed.Len())
}

// note files a task under what is to be done with it.
func (x *stageIndex) note(i uint64, t *Task) {
	c := i / ChunkTasks
	k := x.chunk(c)
	wants := t.State == TaskLive && t.Want > 0
	if at := i % ChunkTasks; !wants && !t.Ripe && !k.waiting.Has(at) && !k.disputed.Has(at) && !k.ripe.Has(at) {
		return // it is in no set, and belongs in none
	}
	x.subtract(k)
	k.waiting.Put(i%ChunkTasks, wants && !t.Disputed)
	k.fresh.Put(i%ChunkTasks, wants && t.Reported == 0)
	k.disputed.Put(i%ChunkTasks, wants && t.Disputed)
	k.ripe.Put(i%ChunkTasks, t.State != TaskFailed && t.Ripe)
	x.wanting += uint64(k.waiting.Len() + k.disputed.Len())
	x.disputes += uint64(k.disputed.Len())
	x.waiting.Put(c, k.waiting.Len() > 0)
	x.fresh.Put(c, k.fresh.Len() > 0)
	x.disputed.Put(c, k.disputed.Len() > 0)
	x.ripe.Put(c, k.ripe.Len() > 0)
}

// nextWaiting is the first task, from a number on, that wants an attempt of a host of some standing.
func (x *stageIndex) nextWaiting(from uint64, standing validation.Standing) (uint64, bool) {
	switch standing {
	case validation.Checks:
		return x.next(&x.waiting, func(k *chunkIndex) *pages.Set[uint64] { return &k.waiting }, from)
	case validation.Computes:
		return x.next(&x.fresh, func(k *chunkIndex) *pages.Set[uint64] { return &k.fresh }, from)
	case validation.Settles:
		return x.next(&x.disputed, func(k *chunkIndex) *pages.Set[uint64] { return &k.disputed }, from)
	}
	return 0, false
}

// nextRipe is the first task, from a number on, that is to be judged.
func (x *stageIndex) nextRipe(from uint64) (uint64, bool) {
	return x.next(&x.ripe, func(k *chunkIndex) *pages.Set[uint64] { return &k.ripe }, from)
}

func (x *stageIndex) next(chunks *pages.Set[uint64], of func(*chunkIndex) *pages.Set[uint64], from uint64) (uint64, bool) {
	for c := range chunks.From(from / ChunkTasks) {
		if i, ok := of(x.at(c)).Next(max(from, c*ChunkTasks) - c*ChunkTasks); ok {
			return c*ChunkTasks + i, true
		}
	}
	return 0, false
}

// deadlines are the stages with attempts out, as a heap: the first is the one whose attempts may expire soonest.
type deadlines struct {
	order []deadline
	place []int32 // by StageID: in order, counted from 1; 0: it is not there
}

// deadline is a time before which no attempt of a stage expires.
type deadline struct {
	stage   task.StageID
	soonest task.Millis
}

// lower notes that an attempt of a stage expires at a time.
func (h *deadlines) lower(stage task.StageID, at task.Millis) {
	h.place = extendTo(h.place, stage)
	k := int(h.place[stage]) - 1
	if k < 0 {
		heap.Push(h, deadline{stage, at})
	} else if at < h.order[k].soonest {
		h.order[k].soonest = at
		heap.Fix(h, k)
	}
}

// drop forgets a stage.
func (h *deadlines) drop(stage task.StageID) { heap.Remove(h, int(h.place[stage])-1) }

// What follows is for package heap.

func (h *deadlines) Len() int           { return len(h.order) }
func (h *deadlines) Less(i, k int) bool { return h.order[i].soonest < h.order[k].soonest }

func (h *deadlines) Swap(i, k int) {
	h.order[i], h.order[k] = h.order[k], h.order[i]
	h.place[h.order[i].stage], h.place[h.order[k].stage] = int32(i+1), int32(k+1)
}

func (h *deadlines) Push(x any) {
	d := x.(deadline)
	h.order = append(h.order, d)
	h.place[d.stage] = int32(len(h.order))
}

func (h *deadlines) Pop() any {
	d := h.order[len(h.order)-1]
	h.order, h.place[d.stage] = h.order[:len(h.order)-1], 0
	return d
}

// changes remember when each job changed last, in a list with the latest at its end. Whoever follows the jobs asks for
// those that changed since it asked before, so that it need not go over all of them; nothing is kept for it, and any
// number may ask.
type changes struct {
	count  uint64 // of changes
	latest task.JobNumber
	jobs   []changed // by JobNumber
}

// changed is a job's place in the list. 0 is none.
type changed struct {
	moment       uint64
	older, newer task.JobNumber
}

// moment counts changes. The first is 1: 0 is before everything.
func (c *changes) moment() uint64 { return c.count + 1 }

// note puts a job at the end of the list.
func (c *changes) note(n task.JobNumber) {
	c.count++
	c.jobs = extendTo(c.jobs, n)
	j := &c.jobs[n]
	if c.latest != n {
		if j.moment != 0 {
			c.jobs[j.newer].older = j.older
			c.jobs[j.older].newer = j.newer // place 0 may be written to; nobody reads it
		}
		j.older, j.newer = c.latest, 0
		c.jobs[c.latest].newer = n
		c.latest = n
	}
	j.moment = c.moment()
}

// since appends the jobs that changed after a moment.
func (c *changes) since(moment uint64, list []task.JobNumber) []task.JobNumber {
	for n := c.latest; n != 0 && c.jobs[n].moment > moment; n = c.jobs[n].older {
		list = append(list, n)
	}
	return list
}
