// Package trial tries programs and jobs on this machine before volunteers compute them. Inspect examines a program
// without running it. Try runs a sample of a job's tasks, several times on each engine. Judge decides from those runs
// whether the job is fit for volunteers, and Report.Quote estimates what it would cost on a cluster.
//
// A program sees exactly what it will see on a volunteer's machine: tasks are split as a coordinator splits them, are
// laid out as a client lays them out, and have the same limits. A reduction runs on the outputs of the sampled tasks. A
// program that supports checkpoints is also interrupted and resumed.
//
// Try owns the goroutines that it starts, and each program runs in its own process (package sandbox). Try opens no
// connection, and writes only checkpoints, to a temporary directory that it removes.
package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// Config says what is tried and how.
type Config struct {
	Plan     *publisher.Plan
	Runner   sandbox.Runner   // runs the programs; its Engine is not looked at
	Engines  []sandbox.Engine // the first one gives the figures
	Tasks    int              // how many tasks are tried, at least 1; the first one is among them, then the last
	Parallel int              // how many programs run at a time, at least 1

	// Tell, where it is not nil, hears how far it is. It is called from one goroutine at a time.
	Tell func(Progress)
}

// Progress counts runs of programs. All grows with runs of the interpreter, and with a reduction.
type Progress struct {
	Done, All int

	// Running is how long a program has run that gave a sign of life just now, and Level and Task which task's it is; 0
	// where the news is another one. The interpreter's runs are left out: they take long, and are known to end.
	Running time.Duration
	Level   uint8
	Task    uint64
}

// InterpreterWork is the most counted instructions that the interpreter repeats: that takes some seconds.
const InterpreterWork = 500_000_000

// Repeats is how often a task runs on each engine.
const Repeats = 2

// How far a task may go beyond its limit on work, to find out what it needs.
const (
	beyond               = 1000 // times the limit
	patience task.Millis = 60_000
)

// Sample is a task that was tried.
type Sample struct {
	Level  uint8
	Index  uint64
	Runs   []Run // never empty; those on the first engine come first
	Inputs int64 // bytes of all inputs
	Own    int64 // bytes of them that no other task reads

	// Needs is the work that the task needs to its end, where its limit on work stopped it and that was found out;
	// otherwise 0.
	Needs uint64

	// Refused is what the job's program that checks results says of that of the first run, where it does not accept it.
	Refused string

	task    task.Task
	request sandbox.Request
}

// Run is one run of a task.
type Run struct {
	Engine sandbox.Engine
	sandbox.Outcome
	Native    bool  // no engine ran it: it is an executable
	Restarted bool  // it was ended in between, and went on from a checkpoint
	Fetched   int64 // bytes of inputs that a volunteer's client would have fetched for it
	Err       error // why there is no outcome; nil where there is one

	// Where the job has a program that compares results: whether it finds the run equal to the first one, although it
	// left other bytes, and what it says if it does not.
	Equal   bool
	Differs string

	took       time.Duration // from its start to its end
	progressed bool          // it reported how far it was
}

// On names what ran the program.
func (r *Run) On() string {
	if r.Native {
		return "native"
	}
	return r.Engine.String()
}

type trial struct {
	Config
	files *local.Files
	mu    sync.Mutex
	now   Progress
}

// Try runs tasks of a job: samples of level 0, in the order of their numbers, and then of its reduction. Its errors say
// why nothing could be found out; what a program did wrong is in the runs.
func Try(ctx context.Context, c Config) (samples, reductions []*Sample, err error) {
	t := &trial{Config: c, files: local.NewFiles(c.Plan)}
	defer t.files.Close()
	for _, i := range choose(c.Plan.Spec.Count(0), c.Tasks) {
		s, err := t.sample(ctx, 0, i, nil)
		if err != nil {
			return nil, nil, err
		}
		samples = append(samples, s)
	}
	if err := t.run(ctx, samples); err != nil {
		return nil, nil, err
	}
	if err := t.measure(ctx, samples); err != nil {
		return nil, nil, err
	}
	if err := errors.Join(t.compare(ctx, samples), t.prove(ctx, samples)); err != nil {
		return nil, nil, err
	}
	if reductions, err = t.reduce(ctx, samples); err != nil {
		return nil, nil, err
	}
	return samples, reductions, t.compare(ctx, reductions)
}

// measure repeats the first task that its limit on work stopped with a higher one, to tell which would do.
func (t *trial) measure(ctx context.Context, samples []*Sample) error {
	i := slices.IndexFunc(samples, func(s *Sample) bool { return s.Runs[0].Err == nil && s.Runs[0].Exit == task.ExitWorkLimit })
	if i < 0 {
		return nil
	}
	t.tell(Progress{All: 1})
	q := samples[i].request
	q.Limits.Work, q.Limits.Wall = min(q.Limits.Work, task.MaxWork/beyond)*beyond, patience
	o, err := t.execute(ctx, t.Engines[0], q)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil && o.Exit != task.ExitWorkLimit {
		samples[i].Needs = o.Work
	}
	t.tell(Progress{Done: 1})
	return nil
}

// choose picks up to n of count tasks: the first, the last, and others evenly between them.
func choose(count uint64, n int) []uint64 {
	n = int(min(count, uint64(max(1, n))))
	list := make([]uint64, n)
	for i := 1; i < n; i++ {
		list[i] = uint64(i) * (count - 1) / uint64(n-1)
	}
	return list
}

// run runs samples on all engines: first on those that compile, then small ones on the interpreter.
func (t *trial) run(ctx context.Context, samples []*Sample) error {
	compiling := slices.DeleteFunc(slices.Clone(t.Engines), func(e sandbox.Engine) bool { return e == sandbox.EngineInterpreter })
	if err := t.runOn(ctx, samples, compiling); err != nil {
		return err
	}
	if err := t.restart(ctx, samples, compiling); err != nil || len(compiling) == len(t.Engines) {
		return err
	}
	var small []*Sample
	for _, s := range samples {
		if !s.native() && (len(s.Runs) == 0 || s.Runs[0].Err == nil && s.Runs[0].Work <= InterpreterWork) {
			small = append(small, s)
		}
	}
	return t.runOn(ctx, small, []sandbox.Engine{sandbox.EngineInterpreter})
}

// native reports whether no engine runs the task's program.
func (s *Sample) native() bool { return task.PlatformOf(s.request.Meter).Native() }

// runOn runs each sample Repeats times on each engine, and a native program as often without any.
func (t *trial) runOn(ctx context.Context, samples []*Sample, engines []sandbox.Engine) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(max(1, t.Parallel/t.Plan.Spec.Setup.Cores()))
	for _, s := range samples {
		before, on := len(s.Runs), engines
		if s.native() {
			on = engines[:1]
		}
		for _, e := range on {
			for range Repeats {
				s.Runs = append(s.Runs, Run{Engine: e, Native: s.native()})
			}
		}
		t.tell(Progress{All: len(s.Runs) - before})
		for i := range s.Runs[before:] {
			run := &s.Runs[before+i]
			g.Go(func() error { return t.runOnce(ctx, s, run) })
		}
	}
	return g.Wait()
}

// runOnce runs a task once. Only the end of ctx or a fault of an input ends the trial; the rest is a finding.
func (t *trial) runOnce(ctx context.Context, s *Sample, run *Run) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	q, fetched := counting(s.request)
	if run.Engine == sandbox.EngineInterpreter {
		q.Limits.Wall = task.MaxDeadline // the job's limit on time is for compiled programs
	}
	runner := t.Runner
	runner.Engine = run.Engine
	began := time.Now()
	run.Outcome, run.Err = runner.Run(ctx, q, func(p sandbox.Progress) {
		run.progressed = run.progressed || p.Done > 0
		alive := Progress{}
		if run.Engine != sandbox.EngineInterpreter {
			alive = Progress{Running: time.Since(began), Level: s.Level, Task: s.Index}
		}
		t.tell(alive)
	})
	run.took = time.Since(began)
	run.Fetched, run.Err = fetched(), t.files.ExplainMemory(q.Digest, run.Err)
	if program, _ := t.Plan.Spec.Examiner(); program.IsZero() && (run != &s.Runs[0] || t.Plan.Spec.Reduce == nil) {
		run.Contents = nil // only a reduction reads them, and there may be many
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(run.Err, sandbox.ErrInput):
		return fmt.Errorf("task %d: %w", s.Index, run.Err)
	case errors.Is(run.Err, sandbox.ErrNoNative):
		return run.Err
	}
	t.tell(Progress{Done: 1})
	return nil
}

// execute runs a request on an engine, and keeps the progress display alive meanwhile.
func (t *trial) execute(ctx context.Context, e sandbox.Engine, q sandbox.Request) (sandbox.Outcome, error) {
	runner := t.Runner
	runner.Engine = e
	return runner.Run(ctx, q, func(sandbox.Progress) { t.tell(Progress{}) })
}

func (t *trial) tell(more Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now.Done += more.Done
	t.now.All += more.All
	if t.Tell != nil {
		more.Done, more.All = t.now.Done, t.now.All
		t.Tell(more)
	}
}

// First is the first run that has an outcome, or nil.
func (s *Sample) First() *Run {
	for i := range s.Runs {
		if s.Runs[i].Err == nil {
			return &s.Runs[i]
		}
	}
	return nil
}

// CPU is the least processor time of the runs on the first engine: other programs only add to it.
func (s *Sample) CPU() time.Duration {
	least := time.Duration(0)
	for _, r := range s.Runs {
		if r.Err == nil && !r.Restarted && r.Engine == s.Runs[0].Engine && (least == 0 || r.CPU < least) {
			least = r.CPU
		}
	}
	return least
}

// sample makes task i of a level. For a reduction, page says what it reads.
func (t *trial) sample(ctx context.Context, level uint8, i uint64, page []byte) (s *Sample, err error) {
	s = &Sample{Level: level, Index: i}
	if s.task, err = t.files.Task(ctx, level, i, page); err != nil {
		return nil, err
	}
	for _, in := range s.task.Inputs {
		s.Inputs += in.Length
		if in.Digest != in.Blob || level > 0 {
			s.Own += in.Length
		}
	}
	s.request, err = t.files.Request(ctx, &s.task)
	return s, err
}

// counting returns a copy of a request that counts the input bytes that a client would download. For a large input,
// only the pieces that the program reads are counted.
func counting(q sandbox.Request) (counted sandbox.Request, fetched func() int64) {
	var n atomic.Int64
	q.Inputs = slices.Clone(q.Inputs)
	for i, in := range q.Inputs {
		if in.Piece == nil {
			n.Add(in.Size)
			continue
		}
		seen := map[int64]bool{}
		q.Inputs[i].Piece = func(ctx context.Context, k int64, b []byte) error {
			if !seen[k] {
				seen[k] = true
				n.Add(int64(len(b)))
			}
			return in.Piece(ctx, k, b)
		}
	}
	return q, n.Load
}
