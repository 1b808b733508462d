package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

func (r *run) start(ctx context.Context, h *held) {
	ctx, h.stop = forAttempt(ctx, &h.attempt)
	h.stage, h.began, h.gauge, h.hold = plan.StageRunning, time.Now(), &gauge{saved: r.saved.has(h.attempt.ID)}, &sandbox.Hold{}
	r.learned.declined.Began()
	r.tell(EventStarted, h, "")
	c := computation{run: r, attempt: &h.attempt, hold: h.hold, bundle: h.bundle, gauge: h.gauge, place: sandbox.OnCPU}
	if h.lanes > 0 {
		c.place = sandbox.OnCard
	}
	r.workers.Go(func() { r.makeRoom(ctx, c.hold, c.attempt.Task.Setup.Cores()) })
	r.work(func() func() error {
		result, err := c.compute(ctx)
		return func() error {
			h.log = c.log
			return r.computed(ctx, h, result, c.text, err)
		}
	})
}

// pause pauses a running attempt, or resumes it. The time that it was paused does not count as computing time.
func (r *run) pause(h *held, pause bool, why string) {
	if now := time.Now(); pause {
		h.hold.Pause()
		h.stage, h.since = plan.StageHeld, now
		r.tell(EventHeld, h, why)
	} else {
		h.hold.Resume()
		h.stage, h.began = plan.StageRunning, h.began.Add(now.Sub(h.since))
		r.tell(EventResumed, h, why)
	}
}

type computation struct {
	*run
	attempt *protocol.Attempt
	hold    *sandbox.Hold
	bundle  *bundle
	gauge   *gauge
	place   sandbox.Place
	pieces  []*pieces // its inputs that are read in pieces
	text    string    // how it ended, for people
	log     *task.Log
}

func (c *computation) compute(ctx context.Context) (*journal.Result, error) {
	q := c.request()
	s := &spool{outputs: c.outputs}
	defer s.discard()
	q.Output = s.next
	ctx, end := context.WithCancel(ctx)
	defer end()
	disputed := c.openDispute(ctx, c.attempt, end)
	defer disputed.close()
	if disputed != nil {
		q.Checkpoint.From, q.Checkpoint.Passed.Told = disputed.from, disputed.passed
		if disputed.from != "" {
			q.Checkpoint.Path = disputed.saved()
		}
	}
	o, err := c.cfg.Sandbox.Run(ctx, q, c.gauge.set)
	c.log = o.Log
	for _, p := range c.pieces {
		p.end()
	}
	if err == nil {
		disputed.ended(validation.Vote{Exit: o.Exit, Output: o.Outputs.Digest(), Work: o.Work})
	}
	if result := disputed.report(&c.attempt.Task); result != nil {
		c.text = fmt.Sprintf("recomputing part of the task shows that %d of the conflicting results are wrong", len(result.Report.Refuted))
		return result, nil
	}
	if err := cmp.Or(s.failed, err); err != nil {
		return nil, err
	}
	c.walls.Do(func() { c.tellWalls(o.Landlock) })
	if err := o.Outputs.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", sandbox.ErrBadReply, err)
	}
	if !o.Exit.Valid() {
		return nil, fmt.Errorf("%w: exit code %d", sandbox.ErrBadReply, o.Exit)
	}
	if err := s.settle(o.Outputs); err != nil {
		return nil, err
	}
	result := &journal.Result{Report: ReportOutcome(c.attempt, &o, s.inline())}
	result.Uploads = onDisk(&result.Report)
	c.text = o.Exit.String()
	if o.Exit.Trap() && o.Diagnostic != "" {
		c.text += "; stderr: " + note(o.Diagnostic)
	}
	return result, nil
}

func (r *run) tellWalls(landlock int) {
	if runtime.GOOS == "linux" && landlock < sandbox.EnoughLandlock {
		r.cfg.Logger.Warn("the kernel is too old or has Landlock disabled: apart from the WebAssembly sandbox, programs are isolated by "+
			"a seccomp filter only; Linux 6.7 and later support both seccomp and Landlock", "landlock", landlock)
		return
	}
	r.cfg.Logger.Debug("sandbox isolation", "landlock", landlock)
}

func (c *computation) request() sandbox.Request {
	q := sandbox.ForTask(&c.attempt.Task, nil)
	q.Place = c.place
	q.Stored = c.bundle.program.content()
	q.Checkpoint, q.Hold = c.saved.of(c.attempt, c.cfg.Logger), c.hold
	q.Checkpoint.Kept = func() { c.gauge.unsaved.Store(false) }
	q.Checkpoint.Lost = func(text string) {
		if !c.gauge.unsaved.Swap(true) { // a task may fail to save every few seconds
			c.cfg.Logger.Warn("a task "+text, "project", c.attempt.Version.Project, "attempt", c.attempt.ID)
		}
	}
	q.Checkpoint.Passed = c.states.of(c.attempt.ID)
	room, renewFarewell := q.Checkpoint.Room, sync.OnceFunc(c.nudge) // a tab that closes from now on keeps this task
	q.Checkpoint.Room = func(size int64) bool {
		defer renewFarewell()
		return room(size)
	}
	if c.bundle.image != nil {
		q.Image = c.bundle.image.Name()
	}
	for i := range q.Inputs {
		file, in := &q.Inputs[i], &c.attempt.Task.Inputs[i]
		file.Origin += c.cfg.Dir // the agents of other clusters share the card, and a cluster can claim any digest
		switch has := c.bundle.inputs[i]; {
		case has.pieces != nil:
			p := c.readPieces(in, has.pieces)
			c.pieces = append(c.pieces, p)
			file.Content, file.Piece = nil, p.piece
		case has.file != "":
			file.File = has.file
		case has.whole != nil:
			file.Content = has.whole
		}
	}
	return q
}

func (r *run) computed(ctx context.Context, h *held, result *journal.Result, text string, err error) error {
	stopped := ctx.Err() != nil
	h.stop()
	r.counts.CPU += h.gauge.read().CPU
	now, rules := time.Now(), r.Rules()
	went := h.progress(now)
	r.learned.shares.Note(&rules, h.attempt.Version.Project, h.ran(now)*time.Duration(h.cores()))
	h.reached = plan.Mark{}
	r.batch.noteCompiled(h)
	r.batch.noteFailure(h, err, now)
	if began := h.gauge.began.Load(); began != nil {
		h.runTime += min(now.Sub(*began), h.ran(now))
	}
	saved := r.saved.has(h.attempt.ID)
	if err != nil && saved {
		h.reached = went.Mark
	}
	h.stop, h.gauge, h.hold = nil, nil, nil
	switch {
	case h.stopping && (h.then != plan.Stop || err != nil):
		if result != nil {
			r.outputs.drop(onDisk(&result.Report))
		}
		if took, known := h.pace(went, went.Work, saved); known {
			r.learned.paces.GaveUp(took)
		}
		return r.settle(h, h.then, h.why)
	case err == nil:
		h.stopping = false
		r.counts.Computed++
		r.trouble.computed()
		if took, known := h.pace(went, result.Report.Work, saved); known {
			r.learned.paces.Note(took)
		}
		if r.cfg.Succeeded != nil && result.Report.Exit == 0 {
			r.cfg.Succeeded(h.subject(), func(name string, most int64) []byte { return r.outputs.read(&result.Report, name, most) })
		}
		return r.finish(h, result, EventComputed, text)
	case stopped, errors.Is(err, offload.ErrLost), errors.Is(err, offload.ErrFull):
		h.cardFull = h.cardFull || errors.Is(err, offload.ErrFull)
		h.stage = plan.StageReady
		return nil
	case errors.Is(err, errDisk), fsutil.IsBusy(err), fsutil.IsNoSpace(err) && !errors.Is(err, sandbox.ErrNoNative): // running out of namespaces is ENOSPC too
		h.stage = plan.StageReady
		r.inTrouble(err)
		return nil
	case errors.Is(err, sandbox.ErrTerminated) && h.retries < maxRetries: // it goes on from its checkpoint, unless the client is stopped too
		h.retries++
		h.stage = plan.StageReady
		return nil
	case errors.Is(err, sandbox.ErrInput) && retry(h, err):
		h.release()
		h.stage = plan.StageAccepted
		return nil
	}
	return r.fail(h, failureOf(err), err.Error())
}

func failureOf(err error) protocol.Failure {
	switch {
	case errors.Is(err, sandbox.ErrUnfit), errors.Is(err, sandbox.ErrTerminated):
		return protocol.FailureAbandoned
	case errors.Is(err, sandbox.ErrWallLimit):
		return protocol.FailureWall
	case errors.Is(err, sandbox.ErrInput):
		return protocol.FailureInput
	case errors.Is(err, sandbox.ErrBadProgram), errors.Is(err, sandbox.ErrBadRequest), errors.As(err, &refusal{}):
		return protocol.FailureProgram
	}
	return protocol.FailureEngine
}

// finish records how an attempt ended. From here on it is delivered, whatever happens to this machine.
func (r *run) finish(h *held, result *journal.Result, kind EventKind, text string) error {
	result.Report.Attempt = h.attempt.ID
	if err := r.journal.Finish(*result); err != nil {
		return err
	}
	h.release()
	r.saved.drop(h.attempt.ID)
	h.result = result
	h.retries, h.retryAt = 0, time.Time{}
	h.reportable()
	if len(result.Uploads) > 0 {
		h.stage = plan.StageFinished
	}
	r.tell(kind, h, text)
	return nil
}

// fail reports an attempt that brought no result. When the sandbox fails again and again, this machine pauses.
func (r *run) fail(h *held, why protocol.Failure, text string) error {
	if why != protocol.FailureAbandoned {
		r.counts.Failed++
		if why == protocol.FailureEngine && r.trouble.failed() {
			r.inTrouble(fmt.Errorf("several tasks in a row failed on this machine; last error: %s", text))
		}
	}
	return r.finish(h, failed(&h.attempt, why, text), EventFailed, fmt.Sprintf("%s: %s", why, text))
}

func failed(a *protocol.Attempt, why protocol.Failure, text string) *journal.Result {
	return &journal.Result{Report: protocol.Report{Attempt: a.ID, Task: a.Task.Sum(), Failure: why, Note: note(text)}}
}

func note(text string) string { return quantity.Clip(quantity.Printable(text), protocol.MaxNote) }

func (r *run) settle(h *held, kind plan.Kind, why string) error {
	h.stopping = false
	switch kind {
	case plan.Forget:
		if err := r.journal.Forget(h.attempt.ID); err != nil {
			return err
		}
		if r.Rules().Lent && !h.cancelled {
			r.callSoon() // the partner sees that the task is no longer held
		}
		r.tell(EventForgotten, h, why)
		r.remove(h)
		return nil
	case plan.GiveBack:
		return r.fail(h, protocol.FailureAbandoned, why)
	}
	switch h.stage {
	case plan.StageFetching:
		h.release()
		h.stage = plan.StageAccepted
	case plan.StageRunning, plan.StageHeld:
		h.stage = plan.StageReady
	case plan.StageUploading:
		h.stage = plan.StageFinished
	}
	r.tell(EventStopped, h, why)
	return nil
}

// held is an attempt that was accepted and is not confirmed. Run's goroutine owns it.
type held struct {
	attempt   protocol.Attempt
	brief     brief
	deadline  time.Time // by the monotonic clock of this run
	restored  bool      // out of the journal, which knows the deadline by the wall clock
	stage     plan.Stage
	reason    plan.Reason // from the latest decision
	cancelled bool
	retryAt   time.Time
	retries   int
	since     time.Time // it was accepted, can be reported, or is held

	lackedDisk uint64 // the disk limit under which it did not fit; 0: none

	lanes    int       // see plan.Attempt; it does not change during a run
	cardAt   time.Time // when it last could use the card; zero if it began on the CPU
	cardFull bool      // it did not fit

	stop     context.CancelFunc // of a fetch, a task or an upload; nil: none goes on
	stopping bool
	then     plan.Kind // what to do with it once it has stopped
	why      string    // in a sentence

	bundle  *bundle         // what it needs to run, while Ready or Running
	result  *journal.Result // from Finished on
	log     *task.Log       // goes with the report; it is not in the journal, so a restart loses it
	began   time.Time       // of the stage Running, later by the time that it was held
	hold    *sandbox.Hold   // of the stages Running and Held
	gauge   *gauge          // of the stages Running and Held
	reached plan.Mark       // how far it was when it last ran
	runTime time.Duration   // of its program in runs that have ended, without compiling
}

// gauge is how far a running task has come. The task's goroutine writes it.
type gauge struct {
	latest  atomic.Value              // a sandbox.Progress
	began   atomic.Pointer[time.Time] // when the program had been compiled and started; nil until then
	unsaved atomic.Bool               // its latest checkpoint is unusable, or could not be written

	saved bool                      // it goes on from a state
	from  atomic.Pointer[plan.Mark] // how far the state was; nil: not known yet
}

func (g *gauge) set(p sandbox.Progress) {
	if g.saved && g.from.Load() == nil && p.Work > 0 {
		g.from.Store(new(markOf(p)))
	}
	if !p.Compiling && g.began.Load() == nil {
		g.began.Store(new(time.Now()))
	}
	g.latest.Store(p)
}

func (g *gauge) read() sandbox.Progress {
	p, _ := g.latest.Load().(sandbox.Progress) // zero until the sandbox reports
	return p
}

// compiling reports whether the task is compiling its program. g may be nil.
func (g *gauge) compiling() bool { return g != nil && g.read().Compiling }

func markOf(p sandbox.Progress) plan.Mark {
	return plan.Mark{Work: p.Work, Done: uint32(1e6 * min(max(p.Done, 0), 1))}
}

// progress is that of a task that has run for so long since it started, or since it went on from a state at reached.
func (g *gauge) progress(l task.Limits, ran time.Duration, reached plan.Mark) plan.Progress {
	p := plan.Progress{Limit: l.Work, Wall: time.Duration(min(max(l.Wall, 0), task.MaxDeadline)) * time.Millisecond, Mark: reached}
	if g == nil {
		return p
	}
	if from := g.from.Load(); from != nil {
		p.From = *from
	} else if g.saved {
		return p // it is being read
	}
	p.Mark, p.Ran = markOf(g.read()), ran
	return p
}

func (h *held) cores() int { return h.attempt.Task.Setup.Cores() }

func (h *held) progress(now time.Time) plan.Progress {
	return h.gauge.progress(h.attempt.Task.Limits, h.ran(now), h.reached)
}

func (h *held) ran(now time.Time) time.Duration {
	if h.stage == plan.StageHeld {
		now = h.since
	}
	return now.Sub(h.began)
}

func (h *held) planned(now time.Time) plan.Attempt {
	return plan.Attempt{
		ID: h.attempt.ID, Project: h.attempt.Version.Project, Program: h.paceKey(),
		Platform: task.PlatformOf(h.attempt.Task.Meter), Memory: h.attempt.Task.Memory(), Cores: h.cores(),
		Deadline: h.deadline, Term: time.Duration(min(max(h.attempt.Task.Limits.Deadline, 0), task.MaxDeadline)) * time.Millisecond,
		Stage: h.stage, Cancelled: h.cancelled, Stopping: h.stopping, RetryAt: h.retryAt, Since: h.since, Progress: h.progress(now),
		Streams: h.stage < plan.StageFinished && !h.attempt.Task.Setup.HasWorkspace() &&
			slices.ContainsFunc(h.attempt.Task.Inputs, func(in task.InputRange) bool { return !in.Pieces.IsZero() }),
	}
}

// restored is an attempt out of the journal. If the wall clock was set back, its deadline stays no later than it was.
func restored(j journal.Held, now time.Time, sent []task.AttemptID) *held {
	h := &held{attempt: j.Attempt, deadline: now.Add(j.Deadline.Sub(now)), restored: true, result: j.Result}
	if latest := deadline(now, j.Attempt.DeadlineMillis); h.deadline.After(latest) {
		h.deadline = latest
	}
	switch {
	case j.Result == nil:
		h.stage = plan.StageAccepted
	case slices.Contains(sent, j.Attempt.ID):
		h.stage = plan.StageSent
	case len(j.Result.Uploads) > 0:
		h.stage = plan.StageFinished
	default:
		h.stage = plan.StageReportable
	}
	return h
}

func (h *held) reportable() { h.stage, h.since = plan.StageReportable, time.Now() }

func (h *held) release() {
	if h.bundle != nil {
		h.bundle.Close()
		h.bundle = nil
	}
}

// drawNonce draws the number that goes with a result. Whether others check it depends on that, so nobody can tell
// beforehand. It is kept in the journal, for repetitions of the report. 0 means none.
func drawNonce() uint64 {
	for {
		var b [8]byte
		_, _ = rand.Read(b[:]) // it never fails; where the system has no entropy, the program ends
		if n := binary.BigEndian.Uint64(b[:]); n != 0 {
			return n
		}
	}
}
