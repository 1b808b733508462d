package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// A native program's files are saved often, because an interruption also loses the work since the program last wrote
// them. To spare the disk, larger files wait for longer, up to Checkpoint.Every.
const (
	shortestSaveInterval = 10 * time.Second
	saveTimePerByte      = 10 * time.Microsecond

	lastSaveWithin = 5 * time.Second // after the run is cancelled
)

// saves asks a supervisor for its program's files. The parent pauses the program meanwhile, because only the parent can
// keep a Hold from waking it.
type saves struct {
	keeper  *keeper
	resumed bool
	renewed bool    // the child has sent a part of a newer state
	from    *uint64 // the work with which the program started, once that is known

	started  chan struct{} // closed when the program runs
	asked    atomic.Bool
	answered chan int64 // receives the size of each state, once it has ended
}

// resumeNative runs a native program once, from its checkpoint if it has one. If the checkpoint turns out to be unusable,
// it is removed, and the error is child.ErrNotStarted.
func (r run) resumeNative(ctx context.Context, memory uint64) (o Outcome, err error) {
	if r.Checkpoint == nil || !r.Setup.Space().Checkpoint {
		return r.runChild(ctx, memory)
	}
	k := newKeeper(&r.Request)
	defer k.drop()
	if r.saved, r.state, err = k.open(); err != nil {
		return o, err
	}
	if r.saved != nil {
		defer r.saved.Close()
	}
	r.saves = &saves{keeper: k, resumed: r.saved != nil, started: make(chan struct{}), answered: make(chan int64, 1)}
	if o, err = r.runChild(ctx, memory); !errors.Is(err, ErrCheckpoint) {
		return o, err
	}
	if r.saves.renewed { // newer states descend from the suspect, and have replaced the older ones
		_ = os.Remove(k.Path + PreviousSuffix)
	}
	if err := k.refuse(err); err != nil {
		return o, err
	}
	return o, child.ErrNotStarted
}

// killWhenDone kills the child when ctx ends, unless stop is called first. A native program with checkpoints is saved
// regularly until then, and once more before it is killed.
func (r *run) killWhenDone(ctx context.Context, p *process) (stop func() bool) {
	if inBrowser || r.saves == nil {
		return context.AfterFunc(ctx, p.kill)
	}
	go r.saves.run(ctx, p)
	return context.AfterFunc(ctx, func() {
		p.hurrySave()
		time.AfterFunc(lastSaveWithin, p.kill)
	})
}

// run asks for checkpoints until the child is gone.
func (s *saves) run(ctx context.Context, p *process) {
	defer p.kill()
	select {
	case <-s.started:
	case <-ctx.Done():
		return
	}
	for wait := cmp.Or(s.keeper.First, min(s.keeper.Every, shortestSaveInterval)); ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			if why := context.Cause(ctx); !errors.Is(why, ErrWallLimit) && !errors.Is(why, ErrOutgrown) {
				s.ask(p)
			}
			return
		}
		size, took := s.ask(p)
		wait = max(min(s.keeper.Every, max(shortestSaveInterval, time.Duration(size)*saveTimePerByte)), share*took)
	}
}

// ask has the program saved, and returns the size of its state and the time that this took.
func (s *saves) ask(p *process) (size int64, took time.Duration) {
	end := p.beginSave()
	s.asked.Store(true)
	_ = writeFrame(p.requests, frameSave, newFrame(0)) // if this fails, the child is about to be gone
	select {
	case size = <-s.answered:
	case <-p.done:
	}
	return size, end()
}

// The following methods belong to the goroutine that reads the child's replies. progress and suspects accept nil.

// progress takes a sign of life. The first one says that the program has started.
func (s *saves) progress(p Progress) {
	if s != nil && s.from == nil {
		s.from = &p.Work
		close(s.started)
	}
}

// receive takes a part of the answer to ask.
func (s *saves) receive(kind frameKind, payload []byte) error {
	k := s.keeper
	switch {
	case !s.asked.Load():
		return errUnasked
	case kind == frameUnsaved:
		k.Lost("could not save a new checkpoint: " + task.CleanText(string(payload)))
		k.started = false
		k.drop()
	default:
		s.renewed = true
		k.take(payload)
	}
	if !k.started {
		s.asked.Store(false)
		s.answered <- k.size
	}
	return nil
}

// suspects reports whether the checkpoint may be to blame for how the program ended. It can have caught a file half
// written, which a program usually notices as it starts. Reporting that as the result would get an honest host convicted.
// A later failure counts, or programs that succeed with other codes than 0 could never finish after an interruption.
func (s *saves) suspects(o *Outcome) bool {
	const soon = uint64(10 * time.Minute) // of CPU time
	return s != nil && s.resumed && o.Exit != 0 && o.Exit != task.ExitWorkLimit && (s.from == nil || o.Work < *s.from+soon)
}

// exitDeclined is the exit code with which a resumed program says that its files were saved at a bad moment.
const exitDeclined task.Exit = 62

// ErrDeclined is an ErrCheckpoint that the program expected, and that is therefore no fault of the program.
var ErrDeclined = fmt.Errorf("%w: the program cannot resume from that moment", ErrCheckpoint)

func failedResuming(exit task.Exit) error {
	if exit == exitDeclined {
		return ErrDeclined
	}
	return fmt.Errorf("%w: the program failed soon after resuming from it (%s)", ErrCheckpoint, exit)
}
