package batch

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// Slurm signals every process of a job, in no particular order. A task that gets the signal before the client seems to
// have failed. A native program even seems to have a result: it has crashed, or its handler has exited early. Such
// endings therefore count only if the client is not stopped right afterwards.
const (
	afterFailure = time.Second
	afterNative  = 100 * time.Millisecond // every native task pays this, so it is short
	afterLong    = 5 * time.Second        // long tasks can afford more: 2% of their run time, up to this
)

// preemptible is a sandbox that treats a task as interrupted if the job's signal may have ended it.
type preemptible struct{ client.Sandbox }

func (s preemptible) Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	began := time.Now()
	o, err := s.Sandbox.Run(ctx, q, onProgress)
	if err == nil && !task.PlatformOf(q.Meter).Native() {
		return o, nil // WebAssembly cannot see signals
	}
	wait := afterFailure
	if err == nil && o.Exit == 0 {
		wait = afterNative
	}
	wait = max(wait, min(time.Since(began)/50, afterLong))
	if !pace.Sleep(ctx, wait) {
		return sandbox.Outcome{}, context.Cause(ctx)
	}
	return o, err
}
