package trial

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// compare asks the job's comparing program, if any, about runs that left other bytes than the first.
func (t *trial) compare(ctx context.Context, samples []*Sample) error {
	c := t.Plan.Spec.Compare
	if c == nil {
		return nil
	}
	for _, s := range samples {
		first := s.First()
		for i := range s.Runs {
			r := &s.Runs[i]
			if r.Err != nil || r.Exit != first.Exit || r.Outputs.Digest() == first.Outputs.Digest() {
				continue
			}
			said, err := t.examine(ctx, c.Comparison(t.share(r), t.share(first)))
			if err != nil {
				return fmt.Errorf("comparing results of task %d: %w", s.Index, err)
			}
			r.Equal, r.Differs = said == "", said
		}
		for i := range s.Runs[1:] {
			s.Runs[1+i].Contents = nil
		}
	}
	return nil
}

// prove has the job's program that checks results, if there is one, look at that of the first run of each task.
func (t *trial) prove(ctx context.Context, samples []*Sample) (err error) {
	p := t.Plan.Spec.Prove
	if p == nil {
		return nil
	}
	for _, s := range samples {
		r := &s.Runs[0]
		if r.Err != nil || r.Exit != 0 {
			continue
		}
		if s.Refused, err = t.examine(ctx, p.Proof(&s.task, t.share(r))); err != nil {
			return fmt.Errorf("checking the result of task %d: %w", s.Index, err)
		}
	}
	return nil
}

// share lets other tasks read the outputs of a run, and lists them.
func (t *trial) share(r *Run) task.OutputList {
	for k, f := range r.Outputs {
		t.files.Add(f.Digest, bytes.NewReader(r.Contents[k]))
	}
	return r.Outputs
}

// examine runs the job's comparison or proof program. It returns the program's objection, or "" if it accepts the results.
func (t *trial) examine(ctx context.Context, e task.Exam) (said string, err error) {
	t.tell(Progress{All: 1})
	defer t.tell(Progress{Done: 1})
	q, err := t.files.Exam(ctx, e)
	if err != nil {
		return "", err
	}
	o, err := t.execute(ctx, t.Engines[0], q)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return fmt.Sprintf("it could not be run: %v", err), nil
	case o.Exit != 0:
		return cmp.Or(o.Diagnostic, o.Exit.String()), nil
	}
	return "", nil
}

// reduce runs the job's reduction on what the samples left, as if they were the first tasks of their groups. With
// several levels it makes two groups and reduces these again, as a reduction reads its own output there.
func (t *trial) reduce(ctx context.Context, samples []*Sample) ([]*Sample, error) {
	spec := &t.Plan.Spec
	left := good(samples)
	if spec.Reduce == nil || len(left) == 0 {
		return nil, nil
	}
	groups := [][]*Run{left}
	if half := len(left) / 2; spec.Levels() > 2 && half > 0 {
		groups = [][]*Run{left[:half], left[half:]}
	}
	first, err := t.reduceGroups(ctx, 1, groups)
	if err != nil || spec.Levels() == 2 {
		return first, err
	}
	if left = good(first); len(left) == 0 {
		return first, nil
	}
	second, err := t.reduceGroups(ctx, 2, [][]*Run{left})
	return append(first, second...), err
}

// good are the runs that left something to go on with.
func good(samples []*Sample) (runs []*Run) {
	for _, s := range samples {
		if r := &s.Runs[0]; r.Err == nil && r.Exit == 0 {
			runs = append(runs, r)
		}
	}
	return runs
}

// reduceGroups runs the first tasks of a level, one for each group.
func (t *trial) reduceGroups(ctx context.Context, level uint8, groups [][]*Run) ([]*Sample, error) {
	var samples []*Sample
	for i, runs := range groups {
		var page task.ReducePage
		from, to := t.Plan.Spec.ReduceGroup(level, uint64(i))
		for k, r := range runs[:min(len(runs), int(to-from))] {
			page.Inputs = append(page.Inputs, task.ReduceInput{Index: from + uint64(k), Outputs: t.share(r)})
		}
		s, err := t.sample(ctx, level, uint64(i), page.Encode())
		if err != nil {
			return nil, err
		}
		samples = append(samples, s)
	}
	return samples, t.run(ctx, samples)
}

// restart runs samples whose program can be saved once more on each engine that compiles. Each is ended after it was
// saved, as when a machine is switched off, and goes on from there.
func (t *trial) restart(ctx context.Context, samples []*Sample, engines []sandbox.Engine) error {
	for _, s := range samples {
		if s.CPU() == 0 || s.First().Exit != 0 || !s.request.Resumable() {
			continue
		}
		on, first := engines, s.CPU()/4
		if s.native() { // it needs time to write a checkpoint of its own
			on, first = engines[:1], min(s.Runs[0].took, s.Runs[1].took)/2
		}
		t.tell(Progress{All: len(on)})
		for _, e := range on {
			run := t.interrupt(ctx, s, e, first)
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("task %d, resuming from a checkpoint: %w", s.Index, err)
			}
			if !errors.Is(run.Err, sandbox.ErrDeclined) {
				s.Runs = append(s.Runs, run)
			}
			t.tell(Progress{Done: 1})
		}
	}
	return nil
}

// interrupt runs a sample on one engine, interrupting it once after the given time.
func (t *trial) interrupt(ctx context.Context, s *Sample, e sandbox.Engine, after time.Duration) Run {
	runner := t.Runner
	runner.Engine = e
	run := Run{Engine: e, Native: s.native()}
	q, fetched := counting(s.request)
	run.Outcome, run.Restarted, run.Err = runner.RunInterrupted(ctx, q, after, func(sandbox.Progress) { t.tell(Progress{}) })
	run.Fetched = fetched()
	if t.Plan.Spec.Compare == nil {
		run.Contents = nil
	}
	return run
}
