// Package inventory lists the blobs that a state needs, and finds out which of them a node lacks.
package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Area is which kind of blobs a blob belongs to.
type Area uint8

// The areas.
const (
	Public  Area = 1 // programs, inputs, indexes, sheaves
	Outputs Area = 2 // what hosts returned
)

// String is the name that the area has among coordinators.
func (a Area) String() string {
	if a == Public {
		return "blobs"
	}
	return "outputs"
}

// Needed is a blob that a state needs.
type Needed struct {
	Area   Area
	Digest task.Digest
	Size   int64  // bytes; UnknownSize where the state does not say
	For    string // what needs it, for people
	// Stage and Index are the task whose output it is, while the task has a record. Once its chunk is sealed, a small
	// output is in the chunk's pack alone.
	Stage task.StageID
	Index uint64
	// Spent: nothing that goes on needs it, since its job has ended. A cluster may have removed it.
	Spent bool
	Of    Origin // has no job unless tasks produced the blob
}

// Origin says which task produced a blob.
type Origin struct {
	Job   task.JobID
	Level uint8
	Task  uint64
	Sheaf task.Digest // of the task's chunk, once that is sealed
	Pack  bool        // the blob is the chunk's pack, and Task is its first task
}

// output returns the entry for a blob that task i produced.
func (o Origin) output(what string, i uint64, digest task.Digest, size int64) Needed {
	o.Task = i
	return Needed{Area: Outputs, Digest: digest, Size: size, For: o.describe(what, i), Of: o}
}

func (o Origin) describe(what string, i uint64) string {
	if o.Level > 0 {
		return fmt.Sprintf("job %s, level %d: %s task %d", o.Job, o.Level, what, i)
	}
	return fmt.Sprintf("job %s: %s task %d", o.Job, what, i)
}

// Group is what stores keep the blob for (storage.Small).
func (n *Needed) Group() uint64 {
	if n.Stage == 0 {
		return 0
	}
	return state.OutputGroup(n.Stage, n.Index)
}

// UnknownSize stands for the size of a blob that is known by its digest alone.
const UnknownSize = int64(-1)

// Library has the blobs that Walk names.
type Library interface {
	// Take is told of blobs that are needed.
	Take(ctx context.Context, needed []Needed) error
	// Open is Take, and hands over the bytes of each that is there, in order.
	Open(ctx context.Context, needed []Needed, fn func(i int, b []byte) error) error
	// Read is Take of one blob of any size, and lets fn read it, if it is there.
	Read(ctx context.Context, needed Needed, fn func(r io.Reader) error) error
	// Sealed reports whether everything that a sheaf names was taken before.
	Sealed(sheaf task.Digest) bool
	// Complete is told that everything that a sheaf names has been taken.
	Complete(sheaf task.Digest) error
}

// group is how many blobs are asked for together: the lists of that many tasks.
const group = 256

// Walk tells a library of every blob that a state needs: programs, inputs and indexes of jobs, sheaves, outputs of
// every result that counts or may come to count, and the public log. A blob may be named more than once.
func Walk(ctx context.Context, s *state.State, lib Library) error {
	return WalkLive(ctx, fixed{s}, lib)
}

// Node is a state that may change between views.
type Node interface {
	View(fn func(*state.State))
}

type fixed struct{ state *state.State }

func (f fixed) View(fn func(*state.State)) { fn(f.state) }

// WalkLive is Walk on a running node. It calls the library only between views.
func WalkLive(ctx context.Context, node Node, lib Library) error {
	w := walker{Node: node, lib: lib, files: Public}
	var steps []*task.JobSpec
	w.View(func(s *state.State) { steps = slices.Collect(s.Chains.Unfinished()) })
	jobs := w.resident()
	// What the state will soon not need any more comes first.
	if err := WalkUnsealed(ctx, node, lib); err != nil {
		return err
	}
	if err := w.permanent(ctx); err != nil {
		return err
	}
	for _, n := range jobs {
		if err := w.job(ctx, n); err != nil {
			return err
		}
	}
	for _, spec := range steps {
		name := spec.Name
		if spec.Private != nil { // everyone can see what is lost
			name = "(private)"
		}
		if err := w.forJob(spec).inputs(ctx, spec, fmt.Sprintf("chain step %s: ", name), false); err != nil {
			return err
		}
	}
	return nil
}

// WalkUnsealed tells a library of the outputs of results that are not yet in a sheaf.
func WalkUnsealed(ctx context.Context, node Node, lib Library) error {
	w := walker{Node: node, lib: lib, files: Public}
	for _, n := range w.resident() {
		if err := w.live(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

type walker struct {
	Node
	lib   Library
	files Area // where the current job has its inputs, indexes and sheaves

	public []task.Digest // the exceptions; see task.JobSpec.PublicFiles
}

func (w *walker) areaOf(input task.Digest) Area {
	if slices.Contains(w.public, input) {
		return Public
	}
	return w.files
}

// forJob returns the walker for a job.
func (w *walker) forJob(spec *task.JobSpec) *walker {
	if spec.Private != nil {
		return &walker{w.Node, w.lib, Outputs, spec.PublicFiles}
	}
	return &walker{w.Node, w.lib, Public, nil}
}

func (w *walker) resident() (jobs []task.JobNumber) {
	w.View(func(s *state.State) {
		for n := range s.Work.Resident(1) {
			jobs = append(jobs, n)
		}
	})
	return jobs
}

// permanent takes the programs, the public log and the records of archived jobs.
func (w *walker) permanent(ctx context.Context) error {
	var need []Needed
	w.View(func(s *state.State) {
		s.ProgramDigests(func(program task.Digest) {
			need = append(need, Needed{Area: Public, Digest: program, Size: UnknownSize, For: "an app version: its program " + program.Short()})
		})
		s.Log.Bundles(0, math.MaxUint64, func(b *state.Bundled) {
			need = append(need, Needed{Area: Public, Digest: b.Digest, Size: UnknownSize, For: "a bundle of the public log"})
		})
		for _, page := range s.Archive.Pages(0) {
			need = append(need, Needed{Area: Outputs, Digest: *page, Size: UnknownSize, For: "a page of forgotten jobs' records"})
		}
	})
	return w.lib.Take(ctx, need)
}

// copyJob returns a job and the index of each of its stages. They are all zero if the job is forgotten.
func (w *walker) copyJob(n task.JobNumber) (j state.Job, spec *task.JobSpec, indexes []task.Digest) {
	w.View(func(s *state.State) {
		if s.Forgotten(n) {
			return
		}
		shared, its := s.Job(n)
		j, spec = *shared, its
		for _, id := range j.Stages {
			indexes = append(indexes, s.Stage(id).Index)
		}
	})
	return j, spec, indexes
}

// inputs takes what a specification names beside its programs.
func (w *walker) inputs(ctx context.Context, spec *task.JobSpec, what string, spent bool) error {
	var need []Needed
	if spec.Private != nil {
		state.JobPrograms(spec, func(d task.Digest) {
			need = append(need, Needed{Area: w.areaOf(d), Digest: d, Size: UnknownSize, For: what + "its program"})
		})
	}
	add := func(d task.Digest, size int64, name string) {
		if spec.Private != nil { // everyone can see what is lost
			name = "one of its inputs"
		}
		if !d.IsZero() {
			need = append(need, Needed{Area: w.areaOf(d), Digest: d, Size: size, For: what + name, Spent: spent})
		}
	}
	if lock := spec.Lock(); lock != nil && spent {
		need = append(need, Needed{Area: w.areaOf(lock.Blob), Digest: lock.Blob, Size: lock.Size, For: what + "its environment's lock"})
	}
	for _, in := range spec.AllInputs() {
		add(in.Blob, in.Size, "its input "+in.Path)
		add(in.Pieces, task.PieceListSize(in.Size), "the piece list of its input "+in.Path)
	}
	if spec.Split.Kind == task.SplitLines {
		add(spec.Split.Lines.Blob, spec.Split.Lines.Size, "its split.lines file")
	}
	if spec.Split.Kind == task.SplitLines || spec.Split.Kind == task.SplitTable {
		pages, err := w.pages(ctx, spec.Split.Index(), what, spent && !state.KeepsIndex(spec))
		if len(spec.Split.InputColumns()) == 0 {
			need, pages = append(need, pages...), nil
		}
		for some := range slices.Chunk(pages, group) {
			err = cmp.Or(err, w.lib.Open(ctx, some, func(_ int, b []byte) error {
				files, _, err := spec.Split.Table.Files(b)
				for _, f := range files {
					add(f.Blob, f.Size, "its input "+f.Name)
				}
				return err
			}))
		}
		if err != nil {
			return err
		}
	}
	for some := range slices.Chunk(need, group) {
		if err := w.lib.Take(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) job(ctx context.Context, n task.JobNumber) error {
	j, spec, indexes := w.copyJob(n)
	if spec == nil {
		return nil
	}
	w = w.forJob(spec)
	what, spent := fmt.Sprintf("job %s: ", j.ID), j.State != state.JobRunning
	if err := w.inputs(ctx, spec, what, spent && state.MayLackInputs(&j, spec)); err != nil {
		return err
	}
	for level, id := range j.Stages {
		of := Origin{Job: j.ID, Level: uint8(level)}
		if level > 0 {
			if err := w.index(ctx, indexes[level], of, what, spent); err != nil {
				return err
			}
		}
		if err := w.sealed(ctx, n, id, of); err != nil {
			return err
		}
	}
	return nil
}

// pages takes the list of an index, and returns the pages that it names.
func (w *walker) pages(ctx context.Context, list task.Digest, what string, spent bool) (pages []Needed, _ error) {
	first := []Needed{{Area: w.files, Digest: list, Size: UnknownSize, For: what + "its index", Spent: spent}}
	err := w.lib.Open(ctx, first, func(_ int, b []byte) error {
		for i := range uint64(len(b) / len(task.Digest{})) {
			d, err := task.PageDigest(b, i)
			if err != nil {
				return fmt.Errorf("%sits index: %w", what, err)
			}
			pages = append(pages, Needed{Area: w.files, Digest: d, Size: UnknownSize, For: what + "a page of its index", Spent: spent})
		}
		return nil
	})
	return pages, err
}

// index takes the pages that describe the tasks of a reduction's level, and the outputs that they name: volunteers
// fetch those as inputs.
func (w *walker) index(ctx context.Context, list task.Digest, of Origin, what string, spent bool) error {
	pages, err := w.pages(ctx, list, what, spent)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(pages, group) {
		var need []Needed
		err := w.lib.Open(ctx, some, func(_ int, b []byte) error {
			p, err := task.DecodeReducePage(b)
			for _, in := range p.Inputs {
				below := Origin{Job: of.Job, Level: of.Level - 1, Task: in.Index}
				for _, f := range in.Outputs {
					need = append(need, Needed{Area: w.files, Digest: f.Digest, Size: f.Size, For: below.describe("the reduction's input from", in.Index), Of: below, Spent: spent})
				}
			}
			return err
		})
		if err == nil {
			err = w.lib.Take(ctx, need)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sealed takes the sheaves and packs of a stage.
func (w *walker) sealed(ctx context.Context, n task.JobNumber, id task.StageID, of Origin) error {
	for c, more := uint64(0), true; more; c++ {
		var parts []state.Part
		w.View(func(s *state.State) {
			more = !s.Forgotten(n) && s.KeptParts(id, c, c+1, func(p state.Part) { parts = append(parts, p) })
		})
		for _, p := range parts {
			if w.lib.Sealed(p.Sheaf) {
				continue
			}
			if err := w.sheaf(ctx, &p, of); err != nil {
				return err
			}
		}
	}
	return nil
}

// sheaf takes the sheaf of what was sealed of a chunk, its pack, and those outputs of the results in it that are too
// large for the pack.
func (w *walker) sheaf(ctx context.Context, part *state.Part, of Origin) error {
	what := of.describe("the sheaf from", part.Chunk*state.ChunkTasks)
	need := []Needed{{Area: w.files, Digest: part.Sheaf, Size: UnknownSize, For: what, Of: Origin{Sheaf: part.Sheaf}}}
	var tasks []packedTask
	err := w.lib.Open(ctx, need, func(_ int, b []byte) error {
		s, err := sheaves.Decode(b)
		if err == nil && !part.Fits(s) {
			err = errors.New("its results differ from the released results")
		}
		if err != nil {
			return fmt.Errorf("job %s: sheaf %s: %w", of.Job, part.Sheaf, err)
		}
		for i := range s.Tasks {
			tasks = append(tasks, packedTask{s.Tasks[i].Result.Output, s.Tasks[i].Trails()})
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !part.Pack.IsZero() {
		if err := w.pack(ctx, part, tasks, of); err != nil {
			return err
		}
	}
	return w.lib.Complete(part.Sheaf)
}

// pack takes a pack, and what the lists in it name and is not in it.
func (w *walker) pack(ctx context.Context, part *state.Part, tasks []packedTask, of Origin) error {
	digest, first := part.Pack, part.Chunk*state.ChunkTasks
	of.Sheaf = part.Sheaf
	pack := of.output("the pack of outputs from", first, digest, UnknownSize)
	pack.Of.Pack = true
	var large []Needed
	err := w.lib.Read(ctx, pack, func(r io.Reader) error {
		return readPack(r, tasks, func(place uint64, list task.OutputList) {
			for _, f := range list {
				if f.Size > sheaves.MaxPacked {
					large = append(large, of.output("an output of", first+place, f.Digest, f.Size))
				}
			}
		})
	})
	if err == nil {
		err = w.lib.Take(ctx, large)
	}
	if err != nil {
		return fmt.Errorf("job %s: pack %s: %w", of.Job, digest, err)
	}
	return nil
}

// live takes the outputs of a job's results that are in the state: of accepted ones, and of those that wait for a
// verdict.
func (w *walker) live(ctx context.Context, n task.JobNumber) error {
	j, _, _ := w.copyJob(n)
	for level, id := range j.Stages {
		of := Origin{Job: j.ID, Level: uint8(level)}
		for c, more := uint64(0), true; more; c++ {
			var lists, trails []Needed
			w.View(func(s *state.State) {
				if s.Forgotten(n) {
					more = false
				} else if chunk, ok := s.Chunk(id, c); !ok || chunk.Sealed {
					more = ok
				} else {
					lists, trails = reported(s, id, c, of, j.State != state.JobRunning && !j.ShowsProvisional())
				}
			})
			if err := w.liveChunk(ctx, lists, trails); err != nil {
				return err
			}
		}
	}
	return nil
}

// reported returns the lists of outputs and the trails of an unsealed chunk. Files that BOINC clients have uploaded, but
// not yet reported, are among the trails.
func reported(s *state.State, id task.StageID, chunk uint64, of Origin, onlyReleased bool) (lists, trails []Needed) {
	seen := map[task.Digest]bool{{}: true} // within a chunk, each is needed once
	end := min((chunk+1)*state.ChunkTasks, s.Stage(id).Cursor)
	for i := chunk * state.ChunkTasks; i < end; i++ {
		add := func(to *[]Needed, what string, d task.Digest) {
			if !seen[d] {
				n := of.output(what, i, d, UnknownSize)
				n.Stage, n.Index, n.Spent = id, i, onlyReleased && !s.TaskReleased(id, i)
				seen[d], *to = true, append(*to, n)
			}
		}
		s.Attempts(id, i, func(attempt task.AttemptID, a *state.Attempt) {
			add(&trails, "the checkpoint hashes of", s.Work.TrailOf(attempt))
			switch a.State {
			case state.AttemptReported, state.AttemptValid:
				add(&lists, "the list of outputs of", a.Output)
			case state.AttemptOpen, state.AttemptExpired:
				for _, f := range s.Work.Uploaded(attempt) {
					add(&trails, "an output of", f.Digest)
				}
			}
		})
	}
	return lists, trails
}

func (w *walker) liveChunk(ctx context.Context, lists, trails []Needed) error {
	seen := map[task.Digest]bool{}
	if err := w.lib.Take(ctx, trails); err != nil {
		return err
	}
	for some := range slices.Chunk(lists, group) {
		var files []Needed
		err := w.lib.Open(ctx, some, func(i int, b []byte) error {
			list, err := task.DecodeOutputList(b)
			for _, f := range list {
				if !seen[f.Digest] {
					seen[f.Digest] = true
					n := some[i]
					n.Digest, n.Size, n.For = f.Digest, f.Size, n.Of.describe("an output of", n.Index)
					files = append(files, n)
				}
			}
			return err
		})
		if err == nil {
			err = w.lib.Take(ctx, files)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
