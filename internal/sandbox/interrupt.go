package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

// Resumable reports whether the program can be saved and resumed. Unlike Run, it parses a module in this process.
func (r *Request) Resumable() bool {
	if r.native() {
		return r.Setup.Space().Checkpoint
	}
	loaded := *r
	if err := loaded.load(); err != nil {
		return false
	}
	info, err := wasm.Inspect(loaded.Module)
	return err == nil && (info.Steps || info.Checkpoints())
}

// RunInterrupted is like Run, but ends the program at its first checkpoint after the given time, as if the machine had
// been switched off, and then resumes it. An outcome that differs from Run's shows that the program resumes inexactly.
//
// If the program ends before it is saved, or declines its checkpoint, it starts again with a shorter time: a module
// once, and a native program up to three times. If it still was not saved, resumed is false. q.Checkpoint is ignored,
// and q.Output may be asked for the same output more than once.
func (r Runner) RunInterrupted(ctx context.Context, q Request, after time.Duration, onProgress func(Progress)) (o Outcome, resumed bool, err error) {
	delays := []time.Duration{after, 0}
	if q.native() { // it needs time to write a checkpoint of its own
		delays = []time.Duration{after, after / 4, after / 16, after / 64}
	}
	for _, delay := range delays {
		o, resumed, err = r.interruptOnce(ctx, q, max(time.Microsecond, delay), onProgress)
		tooLate := err == nil && !resumed
		if !tooLate && !errors.Is(err, ErrDeclined) {
			break
		}
	}
	return o, resumed, err
}

func (r Runner) interruptOnce(ctx context.Context, q Request, after time.Duration, onProgress func(Progress)) (o Outcome, resumed bool, err error) {
	dir, err := os.MkdirTemp("", "sheaf-checkpoint-")
	if err != nil {
		return o, false, fmt.Errorf("sandbox: making room for a checkpoint: %w", err)
	}
	defer os.RemoveAll(dir)
	first, interrupt := context.WithCancel(ctx)
	defer interrupt()
	q.Checkpoint = &Checkpoint{Path: filepath.Join(dir, "state"), Every: after, First: after, Kept: interrupt, Precious: q.native()}
	o, err = r.Run(first, q, onProgress)
	saved := first.Err() != nil && ctx.Err() == nil
	if !saved || err != nil && !errors.Is(err, context.Canceled) { // a quick program finishes before it is stopped
		return o, false, err
	}
	o, err = r.Run(ctx, q, onProgress)
	return o, true, err
}
