package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// What follows lists the blobs that the state refers to. A blob that it does not reach, directly or through an index, a
// sheaf or a list of outputs, is nobody's.

// UnusedKept is how long a blob is kept that nobody refers to, or no longer, in service time.
const UnusedKept task.Millis = charter.Day

// ProgramDigests calls fn for each published program, unless only forgotten jobs ran it: whoever verifies a result years
// later may want to run it again. That is asked of each project that has published it, so that nobody can have another's
// deleted. The cluster's runtime for Python and its application for BOINC stay in any case.
func (s *State) ProgramDigests(fn func(task.Digest)) {
	for _, program := range s.cluster.BoincApplication.Blobs() {
		fn(program)
	}
	spent := map[task.VersionID]bool{}
	for n, j := range s.Work.jobs.From(1) {
		for _, version := range [...]task.VersionID{j.Map, j.Reduce, j.Examiner} {
			others, met := spent[version]
			spent[version] = s.Forgotten(n) && (others || !met)
		}
	}
	needed := map[task.Digest]bool{}
	for _, runtime := range s.Python().Runtimes() {
		needed[runtime] = true
	}
	for spec := range s.Chains.Unfinished() {
		if spec.Private == nil {
			JobPrograms(spec, func(program task.Digest) { needed[program] = true })
		}
	}
	for id, v := range s.Registry.versions.From(1) {
		if forgotten, ran := spent[id]; !v.Private && (ran && !forgotten || !ran && !v.Archived) || needed[v.Program] {
			fn(v.Program)
		}
	}
}

// JobPrograms calls fn for each program of a job. Those of a private job are among its own files.
func JobPrograms(spec *task.JobSpec, fn func(task.Digest)) {
	fn(spec.Program)
	if spec.Reduce != nil {
		fn(spec.Reduce.Program)
	}
	if examiner, _ := spec.Examiner(); !examiner.IsZero() {
		fn(examiner)
	}
}

// NeedsInputs reports whether volunteers may still read what a job reads: it runs, or ended no earlier than since, in
// service time, and is not forgotten.
func (s *State) NeedsInputs(n task.JobNumber, since task.Millis) bool {
	j := s.Work.jobs.At(n)
	return j.State == JobRunning || j.ended() >= since && !s.Forgotten(n)
}

// MayLackInputs reports whether the inputs of a job that has ended may be gone without any damage. An examination keeps
// none of its own. Other jobs keep theirs as long as their results, but earlier releases deleted them after a day: all
// of them before cluster version 4, and then those of more than 64 MiB.
func MayLackInputs(j *Job, spec *task.JobSpec) bool {
	return j.Of != 0 || !j.Sampled() || j.Converted || j.Rules == sampledSince && protocol.Counted(spec).Inputs > 64<<20
}

// KeepsIndex reports whether the index of a job's split is there even if the job MayLackInputs. Results mean nothing
// without their parameters, and cannot be reused without their tasks' keys.
func KeepsIndex(spec *task.JobSpec) bool {
	return spec.Split.Kind == task.SplitTable || spec.Split.Kind == task.SplitLines && spec.Reuse
}

// MayLackReceipts reports whether an honest upload for a stage can be without a receipt. Until the cluster has version 5,
// it may go to a node of an earlier release, which stores receipts only if the cluster has had a private job.
func (s *State) MayLackReceipts(stage task.StageID) bool {
	return s.Work.jobOf(stage).Rules < 5 && !s.cluster.HasPrivate
}

// InputDigests calls fn for each blob that a job's specification names beside its programs. The pages of a lines index
// are named by the list that Index is.
func InputDigests(spec *task.JobSpec, fn func(task.Digest)) {
	for _, in := range spec.AllInputs() {
		fn(in.Blob)
		if !in.Pieces.IsZero() {
			fn(in.Pieces)
		}
	}
	if spec.Split.Kind == task.SplitLines {
		fn(spec.Split.Lines.Blob)
	}
}

// AttemptSlots is how many slots of attempts there are or have been; those from 1 on may be in use.
func (s *State) AttemptSlots() uint64 { return uint64(s.Work.attempts.Len()) }

// ReportedOutputs calls fn with the list of outputs of each result that has a record, in the slots from ≤ slot < to.
func (s *taskTable) ReportedOutputs(from, to uint64, fn func(slot uint64, list task.Digest)) {
	for slot, a := range s.attempts.From(uint32(max(from, 1))) {
		if uint64(slot) >= to {
			return
		}
		if a.hasResult() {
			fn(uint64(slot), a.Output)
		}
	}
}

// ReportedTrails calls fn with each trail of those results.
func (s *taskTable) ReportedTrails(from, to uint64, fn func(task.Digest)) {
	for slot, trail := range s.trails.From(uint32(from)) {
		if uint64(slot) >= to {
			return
		}
		if !trail.IsZero() {
			fn(*trail)
		}
	}
}

// Part is what was sealed of a chunk at once: all of it, or, of one that was released without its late tasks, the
// others or these.
type Part struct {
	Chunk       uint64
	Late        bool
	Provisional bool // its job was cancelled before its release: it has the tasks that were decided, for the publisher
	Private     bool // its sheaf is stored with the outputs
	Sheaf       task.Digest
	Pack        task.Digest // none if the accepted tasks left nothing behind
	size        uint64      // tasks of the chunk
	late        []uint16    // places of its late tasks, if there are
	root        task.Digest // of the chunk, if this is all of it
}

// Fits reports whether the part's sheaf has the tasks that it is to have and, where it has all of its chunk, the
// results that were released.
func (p *Part) Fits(kept *sheaves.Sheaf) bool {
	if kept.First != p.Chunk*ChunkTasks || uint64(len(kept.Tasks)) != p.size {
		return false
	}
	if p.Provisional {
		return true
	}
	for k := range kept.Tasks {
		if kept.Tasks[k].Missing == (slices.Contains(p.late, uint16(k)) == p.Late) {
			return false
		}
	}
	return len(p.late) > 0 || kept.Root() == p.root
}

// Completes reports whether a chunk, made whole with its late tasks, has the results that were released.
func (p *Part) Completes(whole *sheaves.Sheaf) bool { return whole.Root() == p.root }

// SealedParts is KeptParts for what was released, and so is public.
func (s *State) SealedParts(stage task.StageID, from, to uint64, fn func(Part)) (more bool) {
	return s.KeptParts(stage, from, to, func(p Part) {
		if !p.Provisional {
			fn(p)
		}
	})
}

// KeptParts calls fn for what was sealed of a stage and kept, in the chunks from ≤ chunk < to, and reports whether
// there are more. Of a job that is forgotten nothing is kept.
func (s *State) KeptParts(stage task.StageID, from, to uint64, fn func(Part)) (more bool) {
	if s.Forgotten(s.JobOf(stage)) {
		return false
	}
	chunks := &s.Work.tasks[stage].chunks
	for c := from; c < min(to, chunks.Len()); c++ {
		s.Work.eachPart(stage, c, fn)
	}
	return to < chunks.Len()
}

// eachPart calls fn for what was sealed of a chunk and kept; late tasks come last.
func (s *taskTable) eachPart(stage task.StageID, c uint64, fn func(Part)) {
	k, size := s.chunkAt(stage, c), s.sizeOf(stage, c)
	private := s.specs[s.stages.At(stage).Job].Private != nil
	var late []uint16
	if o := s.overflowed(stage, c); o != nil {
		late = o.Late
		if o.Sealed {
			fn(Part{Chunk: c, Private: private, Sheaf: o.Sheaf, Pack: o.Pack, size: size, late: late})
		}
	}
	if k.Sealed && !k.Sheaf.IsZero() {
		fn(Part{Chunk: c, Private: private, Late: late != nil, Provisional: !k.Released, Sheaf: k.Sheaf, Pack: k.Pack, size: size, late: late, root: k.Root})
	}
}

// PackOf is the pack that holds what a task left behind, and the place of its part there; none if it is not sealed, or
// none was made. Until a reused result is sealed, it is where its origin has it.
func (s *taskTable) PackOf(stage task.StageID, i uint64) (pack task.Digest, place uint64) {
	if r := s.Reused(stage, i); r != nil {
		stage, i = r.Origin, r.Task
	}
	if i >= s.tasks[stage].tasks.Len() {
		return pack, 0
	}
	o := s.overflowed(stage, i/ChunkTasks)
	s.eachPart(stage, i/ChunkTasks, func(p Part) {
		if o == nil || o.isLate(i) == p.Late {
			pack = p.Pack
		}
	})
	return pack, i % ChunkTasks
}
