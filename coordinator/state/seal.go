package state

import (
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Seal drops the records of a released chunk; the sheaf that holds its results and their evidence, and the pack of
// their small outputs, are on a majority of nodes. Of a cancelled job it drops the records of a chunk that will never
// be released; its sheaf, if it has one, keeps the provisional results.
type Seal struct {
	Stage task.StageID `msgpack:"s"`
	Chunk uint64       `msgpack:"c"`
	Sheaf task.Digest  `msgpack:"h"`
	Pack  task.Digest  `msgpack:"p"`           // holds the lists of outputs of accepted results, what is small of the outputs, and all trails; none where there is nothing of it
	Late  bool         `msgpack:"l,omitempty"` // it is about the late tasks of the chunk; the records of the others have gone before
	Bytes uint64       `msgpack:"b,omitempty"` // of the sheaf, the pack, and the outputs that are too large for it
}

func (c *Seal) apply(s *State) (_ Answer) {
	s.Work.seal(c)
	return
}

// seal drops the records of a chunk. What they said is in its sheaf, and what is needed of it here in the chunk: its
// root and its counts. A chunk of a cancelled job is not released: its attempts are ended, and those
// with a verdict are paid. A chunk that was released without its late tasks is sealed in two parts: first the others,
// and the late ones once they too are released, or their job is cancelled.
func (s *Work) seal(c *Seal) {
	if !s.hasChunk(c.Stage, c.Chunk) {
		return
	}
	stage, tables := c.Stage, s.tasks[c.Stage]
	st := s.stages.At(stage)
	chunk, o := s.chunkAt(stage, c.Chunk), s.overflowed(stage, c.Chunk)
	before := o != nil && !o.Sealed // the part that does not wait for the late ones
	released := before || chunk.Released
	if !s.mayBeSealed(st, chunk) || c.Late != (o != nil && !before) || !s.sheafFits(st, released, c.Sheaf) {
		return
	}
	s.jobs.Edit(s.ownerOf(st.Job)).Stored += c.Bytes
	tasks, x := &tables.tasks, s.index[stage]
	st = s.stages.Edit(stage)
	from, to := c.Chunk*ChunkTasks, min((c.Chunk+1)*ChunkTasks, tasks.Len())
	failed := uint32(0)
	for i, t := range tables.in(c.Chunk) {
		if before && o.isLate(i) {
			continue
		}
		if t.State == TaskFailed && !released {
			failed++
		}
		for slot := range s.attempts.of(t) {
			s.freeAttempt(slot, st, released)
		}
	}
	tables.chunks.Edit(c.Chunk).Reused = nil // none of them is late
	if before {
		s.dropAround(tasks, o, from, to)
		o = s.overflow.Edit(chunk.Overflow)
		o.Sealed, o.Sheaf, o.Pack = true, c.Sheaf, c.Pack
		x.earlySealed += to - from - uint64(len(o.Late))
		s.indexChunk(stage, c.Chunk)
		return
	}
	pages.Drop(tasks, from, to)
	s.trust.forgetAudits(stage, from, to)
	if o != nil {
		x.earlySealed -= to - from - uint64(len(o.Late))
	}
	sealed := tables.chunks.Edit(c.Chunk)
	sealed.Rulings, sealed.Quorums = nil, nil
	sealed.Sealed, sealed.Sheaf, sealed.Pack, sealed.Failed = true, c.Sheaf, c.Pack, sealed.Failed+failed
	st.Sealed++
	x.sealed(c.Chunk)
	s.indexStage(stage)
	s.gatherEvidence(stage)
}

// sheafFits reports whether tasks may be sealed with a sheaf, or without: released ones need one, and others may have
// one for the publisher to read.
func (s *jobTable) sheafFits(st *Stage, released bool, sheaf task.Digest) bool {
	if sheaf.IsZero() {
		return !released
	}
	return released || s.jobs.At(st.Job).ShowsProvisional()
}

// dropAround drops the records of a chunk's tasks but for the late ones: whole pages, and what stands beside a late one
// is marked as gone.
func (s *taskTable) dropAround(tasks *pages.Table[uint64, Task], o *Overflowed, from, to uint64) {
	for page := from; page < to; page += pages.Size {
		end := min(page+pages.Size, to)
		if !o.anyLate(page, end) {
			pages.Drop(tasks, page, end)
			continue
		}
		for i := page; i < end; i++ {
			if !o.isLate(i) {
				*tasks.Edit(i) = Task{State: TaskGone}
			}
		}
	}
}

// freeAttempt counts an attempt towards its stage, and gives its slot back.
func (s *Work) freeAttempt(slot uint32, st *Stage, released bool) {
	a := *s.attempts.At(slot)
	if a.State == AttemptOpen { // of a cancelled job
		s.closed(slot)
		s.touch(st.Job)
	}
	if !released {
		s.countClaim(slot, -1)
	}
	if !released && a.State == AttemptValid {
		if j := s.jobs.At(st.Job); j.Rules >= claimsSince {
			s.registry.countReleased(&a, j.Project)
		} else { // earlier versions pay for the result without counting it
			s.registry.earn(&a, j.Project, 0)
		}
	}
	st.SealedAttempts++
	st.SealedCredit += a.Credit()
	s.forgetAttempt(slot)
}

// gatherEvidence computes the root over a stage's sheaves when its last chunk is sealed: a leaf for each, its digest.
// That of late tasks follows the other one of its chunk.
func (s *taskTable) gatherEvidence(id task.StageID) {
	st := s.stages.At(id)
	if !s.stageReleased(id) || st.Sealed != st.Released {
		return
	}
	var tree task.Tree
	for c := range s.tasks[id].chunks.Len() {
		s.eachPart(id, c, func(p Part) { tree.Add(p.Sheaf[:]) })
	}
	s.stages.Edit(id).Evidence = tree.Root()
}

// mayBeSealed reports whether some records of a chunk may go: they are released, or never will be.
func (s *taskTable) mayBeSealed(st *Stage, chunk *Chunk) bool {
	return !chunk.Sealed && (chunk.Released || s.jobs.At(st.Job).State == JobCancelled ||
		chunk.Overflow != 0 && !s.overflow.At(chunk.Overflow).Sealed)
}

// indexChunk updates the sets of chunks that may be released or sealed.
func (s *Work) indexChunk(stage task.StageID, c uint64) {
	st, chunk, x := s.stages.At(stage), s.chunkAt(stage, c), s.index[stage]
	x.ready.Put(c, s.decidedAll(stage, c))
	x.sealable.Put(c, s.mayBeSealed(st, chunk))
	x.lagging.Put(c, s.mayOverflow(stage, c))
	s.indexStage(stage)
}

// ends says how a sheaf calls the states of attempts.
var ends = [...]sheaves.End{
	AttemptOpen: sheaves.Dropped, AttemptReported: sheaves.Reported, AttemptValid: sheaves.Valid, AttemptWrong: sheaves.Wrong,
	AttemptExpired: sheaves.Expired, AttemptReturned: sheaves.Returned, AttemptDropped: sheaves.Dropped, AttemptVoid: sheaves.Void, AttemptTold: sheaves.Told,
}

// Collect gathers what a sheaf keeps of what is to be sealed next of a chunk, and says whether that are its late tasks.
// The sheaf is nil where there is nothing to keep.
func (s *State) Collect(stage task.StageID, chunk uint64, room *SheafRoom) (kept *sheaves.Sheaf, late bool) {
	if !s.Work.hasChunk(stage, chunk) {
		return nil, false
	}
	o := s.Work.overflowed(stage, chunk)
	if o != nil && !o.Sealed {
		return s.Work.gather(stage, chunk, room, o.isEarly), false
	}
	if first := chunk * ChunkTasks; !s.Work.chunkAt(stage, chunk).Released {
		return s.Work.Provisional(stage, first, first+s.Work.sizeOf(stage, chunk), room), o != nil
	}
	return s.Work.Recorded(stage, chunk, room), o != nil
}

// SheafRoom is memory for a sheaf. The one that was gathered into it before is gone when the next one is.
type SheafRoom struct {
	sheaf  sheaves.Sheaf
	places map[task.HostID]int // in the sheaf's list of hosts
	// Those of all tasks behind each other, so that they are not thousands of allocations.
	attempts []sheaves.Attempt
}

// keptAttempts bounds the attempts that room is kept for: few chunks have more.
const keptAttempts = 8 * ChunkTasks

// begin makes room for a sheaf of n tasks.
func (r *SheafRoom) begin(n int) {
	if cap(r.attempts) > keptAttempts {
		*r = SheafRoom{}
	}
	if r.places == nil {
		r.places = map[task.HostID]int{}
	}
	clear(r.places)
	r.sheaf = sheaves.Sheaf{Hosts: slices.Grow(r.sheaf.Hosts[:0], 1), Tasks: slices.Grow(r.sheaf.Tasks[:0], n)}
	r.attempts = slices.Grow(r.attempts[:0], 2*n)
}

// Recorded is what there is of a chunk's tasks that are released and still have records, as a sheaf has it; nil if
// there is none.
func (s *Work) Recorded(stage task.StageID, chunk uint64, room *SheafRoom) *sheaves.Sheaf {
	k, ok := s.chunk(stage, chunk)
	if !ok || k.Sealed {
		return nil
	}
	if o := s.overflowed(stage, chunk); !k.Released && (o == nil || o.Sealed) {
		return nil
	}
	return s.gather(stage, chunk, room, func(i uint64) bool { return s.hasRecord(stage, i) && s.taskReleased(stage, i) })
}

// gather is the sheaf of some tasks of a chunk.
func (s *Work) gather(stage task.StageID, chunk uint64, room *SheafRoom, among func(i uint64) bool) *sheaves.Sheaf {
	return s.gatherRange(stage, chunk*ChunkTasks, chunk*ChunkTasks+s.sizeOf(stage, chunk), room, among)
}

func (s *Work) gatherRange(stage task.StageID, from, to uint64, room *SheafRoom, among func(i uint64) bool) *sheaves.Sheaf {
	st := s.stages.At(stage)
	room.begin(int(to - from))
	g := gathering{work: s, SheafRoom: room}
	g.sheaf.Job, g.sheaf.Level, g.sheaf.First = s.jobs.At(st.Job).ID, st.Level, from
	g.sheaf.Bound = s.checkOf(stage).Bound
	for i := from; i < to; i++ {
		t := sheaves.Task{Missing: true}
		switch {
		case !among(i):
		case s.taskAt(stage, i).reused():
			t = g.reused(s.Reused(stage, i))
		default:
			t = g.task(s.taskAt(stage, i))
			t.Audit.Settled = g.sheaf.Bound != 0 // tells older programs that there is no draw to repeat
			if st.Bound != 0 {
				g.audit(&t, s.trust.auditAt(stage, i))
			}
		}
		g.sheaf.Tasks = append(g.sheaf.Tasks, t)
	}
	return &g.sheaf
}

// gathering is a sheaf that is being gathered.
type gathering struct {
	work *Work
	*SheafRoom
}

func (g *gathering) task(t *Task) sheaves.Task {
	var out sheaves.Task
	first := len(g.attempts)
	if t.State == TaskFailed {
		out.Fail = uint8(t.Fail)
	} else {
		out.Result = g.work.attempts.At(t.Accepted).result()
	}
	for slot, a := range g.work.attempts.of(t) {
		entry := sheaves.Attempt{ID: attemptID(slot, a), Host: g.host(a.Host), End: ends[a.State]}
		switch {
		case a.State == AttemptValid && (a.Output != out.Result.Output || a.Exit != out.Result.Exit):
			entry.End = sheaves.Alike
		case g.work.trust.refuted(slot, a):
			entry.End = sheaves.Wrong
		}
		if entry.End.HasResult() {
			entry.Result, entry.Trail = a.result(), g.work.trails.Of(slot)
		}
		g.attempts = append(g.attempts, entry)
	}
	out.Attempts = g.attempts[first:len(g.attempts):len(g.attempts)]
	return out
}

func (g *gathering) reused(r *Reused) sheaves.Task {
	job := g.work.jobOf(r.Origin)
	return sheaves.Task{Result: sheaves.Result{Work: r.Work, Output: r.Output}, Origin: sheaves.Origin{Job: job.ID, Index: r.Task}}
}

// audit adds how a task was checked.
func (g *gathering) audit(t *sheaves.Task, x *Audit) {
	t.Audit = sheaves.Audit{Rate: uint32(x.Rate), Stratum: x.Stratum, Need: x.Need, Settled: x.Settled}
	for k := range t.Attempts {
		a := &t.Attempts[k]
		slot := uint32(a.ID)
		if v := g.work.trust.votes.Of(slot); v.Life != 0 {
			a.Vote = sheaves.Vote{Epoch: v.Epoch, Life: v.Life, Nonce: v.Nonce}
		}
		if slot == x.First {
			t.Audit.First = k + 1
		}
	}
}

func (g *gathering) host(id task.HostID) int {
	place, ok := g.places[id]
	if !ok {
		place = len(g.sheaf.Hosts)
		g.places[id] = place
		g.sheaf.Hosts = append(g.sheaf.Hosts, g.work.registry.hosts.At(id).Key)
	}
	return place
}

func (a *Attempt) result() sheaves.Result {
	return sheaves.Result{Exit: a.Exit, Work: a.Work, Output: a.Output}
}

// OutputGroup is the group under which nodes keep the small outputs of a task until it is sealed (storage.Small.Group):
// that of the page that its record is in, so that a late task keeps the outputs of few others.
func OutputGroup(stage task.StageID, i uint64) uint64 { return uint64(stage)<<32 | i/pages.Size }

// OutputGroups are the groups of a chunk's tasks.
func OutputGroups(stage task.StageID, chunk uint64) (groups []uint64) {
	for i := chunk * ChunkTasks; i < (chunk+1)*ChunkTasks; i += pages.Size {
		groups = append(groups, OutputGroup(stage, i))
	}
	return groups
}

// OutputGroupGone reports whether the outputs of a group are in packs, or needed by nobody.
func (s *taskTable) OutputGroupGone(group uint64) bool {
	stage, i := task.StageID(group>>32), group&math.MaxUint32*pages.Size
	if !s.stages.Names(stage) {
		return stage != 0 && stage < s.stages.Len() // its job is archived
	}
	tasks := &s.tasks[stage].tasks
	return i < tasks.Len() && !tasks.Has(i)
}

// TrailOf is the digest of an attempt's trail (task.Trail.Encode); zero where the attempt brought none, or is not known
// any more. It is as binding as the result that it came with.
func (s *taskTable) TrailOf(id task.AttemptID) task.Digest {
	slot, _ := s.attempts.find(id) // slot 0 has no trail
	return s.trails.Of(slot)
}
