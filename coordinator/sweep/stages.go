package sweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// maxListBytes bounds a list of outputs, in bytes: 1,026 names of 255 bytes.
const maxListBytes = 1 << 20

// nextLevel is a job whose current level is released and has one above it.
type nextLevel struct {
	released
	job   task.JobNumber
	id    task.JobID
	spec  *task.JobSpec
	level uint8 // the one to open
}

// released is a level whose results are read.
type released struct {
	stage     task.StageID
	corrected map[uint64]state.Correction // those that turned out to be wrong, by task

	// The chunk that was read last: one that is not sealed yet is gathered anew each time.
	chunk *sheaves.Sheaf
	of    input // its stage and number
}

// withCorrections returns a released level, with the corrections that are known so far.
func withCorrections(st *state.State, stage task.StageID) released {
	level := released{stage: stage, corrected: map[uint64]state.Correction{}}
	st.Trust.Corrections(stage, 0, func(c *state.Correction) bool {
		level.corrected[c.Index] = *c
		return true
	})
	return level
}

// result finds a released result of a level, and where it is: the right one, if it turned out to be wrong.
func (s *Sweeper) result(ctx context.Context, d *released, i uint64) (t *sheaves.Task, in input, err error) {
	in = input{d.stage, i}
	if c, ok := d.corrected[i]; ok {
		s.node.View(func(st *state.State) { in = input{st.CurrentStage(c.Exam), c.Task} })
	}
	if of := (input{in.stage, in.index / state.ChunkTasks}); d.chunk == nil || d.of != of {
		if d.chunk, err = s.archive.Chunk(ctx, of.stage, of.index); err != nil {
			return nil, in, err
		}
		d.of = of
	}
	t = d.chunk.Task(in.index)
	if t == nil {
		err = fmt.Errorf("task %d is not released", i)
	}
	return t, in, err
}

// input is a result that a reduction reads: a task, by its number in a stage.
type input struct {
	stage task.StageID
	index uint64
}

// openStages opens the next level of jobs whose current one is released.
func (s *Sweeper) openStages(ctx context.Context) (bool, error) {
	var due []nextLevel
	s.node.View(func(st *state.State) {
		for stage, ok := st.NextReleased(0); ok; stage, ok = st.NextReleased(stage + 1) {
			n := st.Stage(stage).Job
			j, spec := st.Job(n)
			due = append(due, nextLevel{job: n, id: j.ID, spec: spec, released: released{stage: stage}, level: st.Stage(stage).Level + 1})
		}
	})
	// A job whose outputs cannot be read now holds up no other.
	var failed []error
	for _, d := range due {
		var index task.Digest
		err := s.unopenable.try(d.stage, func() (err error) {
			index, err = s.buildIndex(ctx, d)
			return err
		})
		if err != nil {
			failed = append(failed, fmt.Errorf("level %d of job %s: %w", d.level, d.id, err))
			continue
		}
		if err := s.commit(ctx, &state.OpenStage{Job: d.job, Level: d.level, Index: index}); err != nil {
			return true, err
		}
		s.log.Info("opened a level of a reduction", "job", d.id, "level", d.level, "tasks", d.spec.Count(d.level))
	}
	return len(due) > 0, errors.Join(failed...)
}

// buildIndex writes the pages that describe the tasks of a reduction's level, and makes the outputs that they read
// readable for volunteers.
func (s *Sweeper) buildIndex(ctx context.Context, d nextLevel) (task.Digest, error) {
	read := s.publicationFor(d.spec)
	var pages []task.Digest
	for i := range d.spec.Count(d.level) {
		page, err := s.buildPage(ctx, &d, i, &read)
		if err == nil {
			err = read.add(ctx, page)
		}
		if err != nil {
			return task.Digest{}, err
		}
		pages = append(pages, task.Sum(page))
	}
	list := task.EncodeIndex(pages)
	return task.Sum(list), errors.Join(read.add(ctx, list), read.end(ctx))
}

func (s *Sweeper) buildPage(ctx context.Context, d *nextLevel, i uint64, read *publication) ([]byte, error) {
	var page task.ReducePage
	from, to := d.spec.ReduceGroup(d.level, i)
	for k := from; k < to; k++ {
		t, in, err := s.result(ctx, &d.released, k)
		if err != nil {
			return nil, err
		}
		if t.Fail != 0 || t.Result.Exit != 0 {
			continue
		}
		list, err := s.readList(ctx, in, t.Result.Output)
		if err == nil {
			err = s.publishList(ctx, in, list, read)
		}
		if err != nil {
			return nil, fmt.Errorf("outputs of task %d: %w", k, err)
		}
		page.Inputs = append(page.Inputs, task.ReduceInput{Index: k, Outputs: list})
	}
	return page.Encode(), nil
}

func (s *Sweeper) readList(ctx context.Context, in input, digest task.Digest) (task.OutputList, error) {
	b, err := s.archive.ReadOutput(ctx, in.stage, in.index, digest, maxListBytes)
	if err != nil {
		return nil, err
	}
	return task.DecodeOutputList(b)
}

// publishList makes a task's outputs readable for the volunteers whose tasks use them.
func (s *Sweeper) publishList(ctx context.Context, in input, list task.OutputList, read *publication) error {
	return read.outputs(ctx, list, func(f *task.OutputFile) ([]byte, error) {
		return s.archive.ReadOutput(ctx, in.stage, in.index, f.Digest, f.Size)
	})
}

// publication makes blobs readable for volunteers, and writes many small ones together: each write waits for the disks
// of a majority.
type publication struct {
	public, results Blobs
	private         bool // so public is results
	small           []storage.Small
	bytes           int
}

func (s *Sweeper) publicationFor(spec *task.JobSpec) publication {
	if spec.Private != nil {
		return publication{public: s.outputs, results: s.outputs, private: true}
	}
	return publication{public: s.public, results: s.outputs}
}

// publishedTogether is how many bytes of small blobs are written together, or somewhat more.
const publishedTogether = 4 << 20

// add publishes bytes of the cluster's own.
func (p *publication) add(ctx context.Context, b []byte) error {
	if len(b) > storage.MaxSmallSize {
		return p.public.Put(ctx, task.Sum(b), int64(len(b)), bytes.NewReader(b))
	}
	p.small, p.bytes = append(p.small, storage.SmallOf(b)), p.bytes+len(b)
	if p.bytes < publishedTogether {
		return nil
	}
	return p.end(ctx)
}

// outputs publishes those of a result; read reads a small one.
func (p *publication) outputs(ctx context.Context, list task.OutputList, read func(*task.OutputFile) ([]byte, error)) error {
	for i := range list {
		if list[i].Size > storage.MaxSmallSize {
			if p.private { // it is in the right place
				continue
			}
			if err := p.results.Publish(ctx, list[i].Digest); err != nil {
				return err
			}
			continue
		}
		b, err := read(&list[i])
		if err == nil {
			err = p.add(ctx, b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// end writes what is left.
func (p *publication) end(ctx context.Context) error {
	small := p.small
	p.small, p.bytes = nil, 0
	if len(small) == 0 {
		return nil
	}
	return p.public.PutBatch(ctx, small)
}
