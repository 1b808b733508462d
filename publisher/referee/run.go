package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// largestInput bounds the size of a program or an input, in bytes.
func (j *job) largestInput() int64 {
	if j.spec.Split.Kind == task.SplitExams { // its tasks name their own inputs
		return int64(j.maxForeignInputs())
	}
	return int64(max(protocol.Counted(j.spec).Inputs, wasm.MaxLargeBytes))
}

// filesFor returns the files for one task, which may read some results. The caller must close them.
func (j *job) filesFor(reads ...result) *local.Files {
	sources := map[task.Digest]opener{}
	for _, r := range reads {
		for k, f := range r.Files {
			sources[f.Digest] = func(ctx context.Context) (io.ReadCloser, error) { return openOutput(ctx, f, r.output(k)) }
		}
	}
	files := local.NewFiles(&publisher.Plan{Spec: *j.spec})
	files.Elsewhere = func(ctx context.Context, d task.Digest) (io.ReadCloser, error) {
		if open := sources[d]; open != nil {
			return open(ctx)
		}
		return j.openFile(ctx, d, j.largestInput())
	}
	files.Share(&j.programs)
	return files
}

// run runs one program when a core is free. If interrupt is set and the program can be resumed, it is interrupted once,
// after about that time.
func (j *job) run(ctx context.Context, interrupt time.Duration, request func() (sandbox.Request, error)) (sandbox.Outcome, error) {
	select {
	case j.cores <- struct{}{}:
		defer func() { <-j.cores }()
	case <-ctx.Done():
	}
	runner, err := j.runner()
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return sandbox.Outcome{}, err
	}
	q, err := request()
	if err != nil {
		return sandbox.Outcome{}, err
	}
	for _, in := range q.Inputs {
		if in.File != "" { // it is in the store, and must look as it does to volunteers
			err = errors.Join(err, sandbox.ShareFile(in.File))
		}
	}
	if err != nil {
		return sandbox.Outcome{}, err
	}
	if q.Limits.Tensors > 0 {
		runner.Card = j.card(ctx)
	}
	if interrupt > 0 && q.Resumable() {
		o, _, err := runner.RunInterrupted(ctx, q, interrupt, nil)
		if !errors.Is(err, sandbox.ErrCheckpoint) { // after which a volunteer starts over too
			return o, err
		}
	}
	return runner.Run(ctx, q, nil)
}

// Rerun runs one task of a cluster's job on this machine. A reduction reads its inputs without errata, as the cluster's
// did, so that it gives the stored bytes.
func (r *Referee) Rerun(ctx context.Context, id task.JobID, level uint8, i uint64) (o sandbox.Outcome, err error) {
	encoded, err := r.specOf(ctx, protocol.JobView{Job: id})
	if err != nil {
		return o, err
	}
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return o, err
	}
	if level >= spec.Levels() || i >= spec.Count(level) {
		return o, fmt.Errorf("%w: job %s has no such task", publisher.ErrAnswer, id)
	}
	j := r.newJob(id, spec, nil)
	below := map[uint64]result{}
	if level > 0 { // a rerun is no secret, so it need not read the whole level
		from, to := spec.ReduceGroup(level, i)
		err := r.readRange(ctx, id, level-1, from, to, true, nil, func(k uint64, got result) { below[k] = got })
		if err != nil || uint64(len(below)) != to-from {
			return o, cmp.Or(err, errIncomplete)
		}
	}
	return j.runTask(ctx, level, i, below, 0)
}

// runTask runs a task. A task of a reduction reads the results in below.
func (j *job) runTask(ctx context.Context, level uint8, i uint64, below map[uint64]result, interrupt time.Duration) (sandbox.Outcome, error) {
	var reads []result
	var page task.ReducePage
	if level > 0 {
		for k, to := j.spec.ReduceGroup(level, i); k < to; k++ {
			if r := below[k]; r.Exit == 0 {
				reads, page.Inputs = append(reads, r), append(page.Inputs, task.ReduceInput{Index: k, Outputs: r.Files})
			}
		}
	}
	files := j.filesFor(reads...)
	defer files.Close()
	return j.run(ctx, interrupt, func() (sandbox.Request, error) {
		t, err := files.Task(ctx, level, i, page.Encode())
		if err != nil {
			return sandbox.Request{}, err
		}
		return files.Request(ctx, &t)
	})
}

// compute returns this machine's result for a task.
func (j *job) compute(ctx context.Context, level uint8, i uint64, below map[uint64]result, interrupt time.Duration) (own, error) {
	o, err := j.runTask(ctx, level, i, below, interrupt)
	if j.gaveUp(level, o.Exit) || errors.Is(err, sandbox.ErrWallLimit) || errors.Is(err, sandbox.ErrOutgrown) || len(o.Outputs) > j.spec.MaxOutputs(level) {
		return own{Outcome: protocol.Outcome{Exit: task.ExitFailed}}, nil
	}
	got := own{Outcome: protocol.Outcome{Exit: o.Exit, Output: o.Outputs.Digest()}, Work: o.Work}
	if examiner, _ := j.spec.Examiner(); !examiner.IsZero() || level > 0 { // another program will read the outputs
		got.Files = o.Outputs
		for k := 0; k < len(o.Outputs) && err == nil; k++ {
			err = keep(ctx, o.Outputs[k].Digest, o.Outputs[k].Size, fromMemory(o.Contents[k]))
		}
	}
	return got, err
}

// examine reports whether the job's proof program accepts a result, or its compare program finds two results equal.
func (j *job) examine(ctx context.Context, i uint64, results ...result) (bool, error) {
	files := j.filesFor(results...)
	defer files.Close()
	o, err := j.run(ctx, 0, func() (sandbox.Request, error) {
		if j.spec.Compare != nil {
			return files.Exam(ctx, j.spec.Compare.Comparison(results[0].Files, results[1].Files))
		}
		t, err := files.Task(ctx, 0, i, nil)
		if err != nil {
			return sandbox.Request{}, err
		}
		return files.Exam(ctx, j.spec.Prove.Proof(&t, results[0].Files))
	})
	return o.Exit == 0, err
}

// equal reports whether two results of a task count as the same.
func (j *job) equal(ctx context.Context, i uint64, a, b result) (bool, error) {
	if a.Outcome == b.Outcome || a.Exit != b.Exit || j.spec.Compare == nil {
		return a.Outcome == b.Outcome, nil
	}
	return j.examine(ctx, i, a, b)
}

// gaveUp reports whether a task ended without an answer. A native program's work is CPU time, which varies by machine.
func (j *job) gaveUp(level uint8, exit task.Exit) bool {
	return exit == task.ExitFailed || exit == task.ExitWorkLimit && j.native(level)
}

func (j *job) native(level uint8) bool { return task.PlatformOf(j.spec.MeterOf(level)).Native() }

func (j *job) hasNativeProgram() bool { return j.native(0) || j.native(j.spec.Levels()-1) }
