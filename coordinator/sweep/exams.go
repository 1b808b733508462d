package sweep

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// examination is a batch of results that are to be examined.
type examination struct {
	stage   task.StageID
	level   uint8
	job     task.JobID
	spec    *task.JobSpec
	index   task.Digest // of the stage's own tasks
	below   nextLevel   // with what is right by now of the level that a reduction's tasks read
	exams   []state.Exam
	outputs []task.Digest // lists of outputs, one for each; nil: the tasks are computed once more
	first   []task.Digest // those that they are compared with; nil: each is checked by itself
}

// Examine begins the examination of results that came with proofs, that a program compares, or that may need errata, and
// concludes those that have ended. It reports whether there was something to do.
func (s *Sweeper) Examine(ctx context.Context) (bool, error) {
	concluded, err := s.conclude(ctx)
	revised, other := s.reviseNext(ctx)
	err = errors.Join(err, other)
	if revised {
		return true, err
	}
	var due []examination
	s.node.View(func(st *state.State) {
		for stage, ok := st.NextRipe(0); ok; stage, ok = st.NextRipe(stage + 1) {
			if j, _ := st.Job(st.Stage(stage).Job); j.Examiner != 0 && j.Exam == 0 && j.Sampled() {
				if x := gather(st, stage); len(x.exams) > 0 {
					due = append(due, x)
				}
			}
		}
	})
	// A job whose outputs cannot be read now holds up no other.
	var failed []error
	for i := range due {
		if err := s.begin(ctx, &due[i]); err != nil {
			failed = append(failed, fmt.Errorf("checking results of job %s: %w", due[i].job, err))
		}
	}
	return concluded || len(due) > len(failed), errors.Join(append(failed, err)...)
}

// gather finds results of a stage that wait for being examined.
func gather(st *state.State, stage task.StageID) examination {
	j, spec := st.Job(st.Stage(stage).Job)
	x := examination{stage: stage, job: j.ID, spec: spec, index: st.Stage(stage).Index}
	if spec.Compare != nil {
		x.pairs(st)
		return x
	}
	for i, ok := st.Ripe(stage, 0); ok && st.Stage(stage).Level == 0 && len(x.exams) < task.MaxExams; i, ok = st.Ripe(stage, i+1) {
		st.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
			if a.State == state.AttemptReported && a.Exit == 0 && len(x.exams) < task.MaxExams {
				x.exams = append(x.exams, state.Exam{Index: i, Attempt: id, Host: a.Host})
				x.outputs = append(x.outputs, a.Output)
			}
		})
	}
	return x
}

// pairs finds results that wait for being compared.
func (x *examination) pairs(st *state.State) {
	for i, ok := st.Ripe(x.stage, 0); ok; i, ok = st.Ripe(x.stage, i+1) {
		pairs := st.Trust.Unsorted(x.stage, i)
		if len(x.exams)+len(pairs) > task.MaxExams {
			return
		}
		for _, e := range pairs {
			result, _ := st.Attempt(e.Attempt)
			first, _ := st.Attempt(e.First)
			x.exams, x.outputs, x.first = append(x.exams, e), append(x.outputs, result.Output), append(x.first, first.Output)
		}
	}
}

// begin has an examination begin.
func (s *Sweeper) begin(ctx context.Context, x *examination) error {
	index, err := s.describe(ctx, x)
	if err != nil {
		return err
	}
	return s.commit(ctx, &state.Examine{Stage: x.stage, Exams: x.exams, Index: index})
}

// describe writes the pages that describe the tasks of an examination, and makes what the results left readable for
// volunteers.
func (s *Sweeper) describe(ctx context.Context, x *examination) (index task.Digest, err error) {
	read := s.publicationFor(x.spec)
	var pages []task.Digest
	for from := 0; from < len(x.exams); from += task.ExamsPerPage {
		var page []task.Exam
		for k := from; k < min(from+task.ExamsPerPage, len(x.exams)); k++ {
			exam, err := s.exam(ctx, x, k, &read)
			if err != nil {
				return index, fmt.Errorf("task %d: %w", x.exams[k].Index, err)
			}
			page = append(page, exam)
		}
		b := task.EncodeExams(page)
		if err := read.add(ctx, b); err != nil {
			return index, err
		}
		pages = append(pages, task.Sum(b))
	}
	list := task.EncodeIndex(pages)
	return task.Sum(list), errors.Join(read.add(ctx, list), read.end(ctx))
}

// exam makes one task of an examination.
func (s *Sweeper) exam(ctx context.Context, x *examination, k int, read *publication) (e task.Exam, err error) {
	var result task.OutputList
	if x.outputs != nil {
		if result, err = s.publishReported(ctx, x.outputs[k], read); err != nil {
			return e, err
		}
	}
	if x.first != nil {
		first, err := s.publishReported(ctx, x.first[k], read)
		return x.spec.Compare.Comparison(result, first), err
	}
	var t task.Task
	if x.level == 0 {
		t, err = s.maker.Of(ctx, x.job, x.spec, 0, x.index, x.exams[k].Index)
	} else if page, wrong := s.buildPage(ctx, &x.below, x.exams[k].Index, read); wrong != nil {
		err = wrong
	} else {
		t, err = x.spec.Task(x.job, x.level, x.exams[k].Index, page)
	}
	if err == nil && x.level == 0 && x.spec.Prove != nil {
		return x.spec.Prove.Proof(&t, result), nil
	}
	return task.ExamOf(&t, result), err
}

// publishReported makes the outputs of a result readable for volunteers that has no verdict yet.
func (s *Sweeper) publishReported(ctx context.Context, digest task.Digest, read *publication) (task.OutputList, error) {
	b, err := s.outputs.ReadAll(ctx, digest, maxListBytes)
	if err != nil {
		return nil, err
	}
	list, err := task.DecodeOutputList(b)
	if err != nil {
		return nil, err
	}
	return list, read.outputs(ctx, list, func(f *task.OutputFile) ([]byte, error) { return s.outputs.ReadAll(ctx, f.Digest, f.Size) })
}

// longestExam is how long an examination may take before its results are examined anew: what its tasks read is kept for
// a day.
const longestExam task.Millis = 12 * 60 * 60 * 1000

// ended is an examination that has ended, or takes too long.
type ended struct {
	exam  task.JobNumber
	stage task.StageID // its own
	done  bool
	of    task.StageID
	exams []state.Exam
}

// conclude takes the verdicts of examinations that have ended.
func (s *Sweeper) conclude(ctx context.Context) (bool, error) {
	var all []ended
	now := s.node.Now()
	s.node.View(func(st *state.State) {
		st.Trust.Examined(func(_, exam task.JobNumber) {
			if j, _ := st.Job(exam); j.State != state.JobRunning || st.ServiceTime(now)-j.Began() > longestExam {
				all = append(all, ended{exam: exam, stage: j.Stages[0], done: j.State == state.JobDone, of: j.Of, exams: slices.Clone(j.Exams)})
			}
		})
	})
	var failed error
	for _, e := range all {
		c := &state.Conclude{Job: e.exam}
		if e.done {
			if err := s.judgeExam(ctx, &e, c); err != nil && !s.futile(e.of, err) {
				failed = fmt.Errorf("results of a verification job: %w", err)
				continue
			}
		}
		if err := s.commit(ctx, c); err != nil {
			return true, err
		}
	}
	return len(all) > 0, failed
}

// judgeExam reads what an examination has found.
func (s *Sweeper) judgeExam(ctx context.Context, e *ended, c *state.Conclude) error {
	found, err := s.archive.Chunk(ctx, e.stage, 0)
	if err != nil {
		return err
	}
	for i, x := range e.exams {
		t := found.Task(uint64(i))
		if x.Attempt != 0 { // a program has said it
			said := state.ExamWrong
			switch {
			case t == nil || t.Fail != 0:
				said = state.ExamUnsaid
			case t.Result.Exit == 0:
				said = state.ExamRight
			}
			c.Right = append(c.Right, said)
			continue
		}
		was, err := s.archive.Task(ctx, e.of, x.Index)
		if err != nil {
			return err
		}
		if t == nil || t.Fail != 0 || was == nil || was.Fail != 0 {
			continue // nobody can say
		}
		if before, now := outcomeOf(was), outcomeOf(t); before != now {
			c.Errata = append(c.Errata, state.Erratum{Index: x.Index, Was: before, Now: now})
		}
	}
	return nil
}

func outcomeOf(t *sheaves.Task) protocol.Outcome {
	return protocol.Outcome{Exit: t.Result.Exit, Output: t.Result.Output}
}

// reviseNext revises the first stage that is due and whose results can be read.
func (s *Sweeper) reviseNext(ctx context.Context) (revised bool, failed error) {
	for from := task.StageID(0); ctx.Err() == nil; {
		r, found := s.nextRevision(from)
		if !found {
			break
		}
		err := s.unrevisable.try(r.stage, func() error { return s.revise(ctx, r) })
		if s.futile(r.stage, err) {
			err = s.commit(ctx, &state.Revise{Stage: r.stage, Next: r.next})
		}
		if err == nil {
			return true, nil // an error would pause the loop; the round that revises nothing reports it
		}
		from, failed = r.stage+1, errors.Join(failed, fmt.Errorf("searching job %s for wrong results: %w", r.job, err))
	}
	return false, failed
}

// futile reports whether to give up a search for errata, because it needs a lost blob and only keeps its job from being
// forgotten.
func (s *Sweeper) futile(stage task.StageID, err error) (futile bool) {
	if storage.IsMissingOrDamaged(err) {
		now := s.node.Now()
		s.node.View(func(st *state.State) { futile = st.KeptOnlyForErrata(st.JobOf(stage), now) })
	}
	return futile
}

// nextRevision finds the first revision that is due, from a stage on.
func (s *Sweeper) nextRevision(from task.StageID) (r *revision, found bool) {
	r = new(revision)
	s.node.View(func(st *state.State) {
		r.stage, found = st.Trust.NextUnrevised(from)
		if !found {
			return
		}
		n := st.JobOf(r.stage)
		j, spec := st.Job(n)
		r.job, r.spec, r.index, r.level = j.ID, spec, st.Stage(r.stage).Index, st.Stage(r.stage).Level
		r.from, r.next = st.Stage(r.stage).Revised, st.Stage(r.stage).Count
		if r.level > 0 {
			r.below = nextLevel{job: n, id: j.ID, spec: spec, level: r.level, released: withCorrections(st, j.Stages[r.level-1])}
		}
	})
	return r, found
}

// revise searches the released results of a job that has ended, and has those recomputed that may be wrong.
func (s *Sweeper) revise(ctx context.Context, r *revision) (err error) {
	if err := s.suspects(ctx, r); err != nil {
		return err
	}
	c := &state.Revise{Stage: r.stage, Next: r.next, Exams: r.exams}
	if len(r.exams) > 0 {
		if c.Index, err = s.describe(ctx, &r.examination); err != nil {
			return err
		}
		s.log.Info("recomputing released results that may be wrong", "job", r.job, "level", r.level, "tasks", len(r.exams))
	}
	return s.commit(ctx, c)
}

// revision is an examination of released results.
type revision struct {
	examination
	from, next uint64 // tasks
}

// reducedTogether is how many tasks of a reduction one examination computes: each may read many files, which are all
// described on one page.
const reducedTogether = 16

// readsCorrection reports whether a task of a reduction read a result that has since been corrected.
func (r *revision) readsCorrection(i uint64) bool {
	if r.level == 0 {
		return false
	}
	for k, to := r.spec.ReduceGroup(r.level, i); k < to; k++ {
		if _, ok := r.below.corrected[k]; ok {
			return true
		}
	}
	return false
}
