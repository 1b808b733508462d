package doctor

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

//go:generate clang-14 --target=wasm32-wasi --sysroot=/usr -O1 -Wall -Werror -mexec-model=reactor -B../../../publisher/toolchain/support -Wl,--strip-all -o program/selftest.wasm program/selftest.c
//go:embed program/selftest.wasm
var program []byte

// knownResults holds the instruction count and output digest that every machine must get for a behavior.
var knownResults = map[string]string{
	"short": "1873156 af2c97360a82c1fdf8ab8bc8",
	"long":  "1871235322 ed865558ad54cd3ef2227f7a",
}

// request returns a task for one of the behaviors in program/selftest.c.
func request(behavior string) sandbox.Request {
	return sandbox.Request{
		Module: program, Meter: wasm.FolderMatrixMeter, Args: []string{behavior},
		Limits: task.Limits{Work: task.MaxWork, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000},
	}
}

// runKnown runs a task, and compares its result with the known one.
func runKnown(ctx context.Context, r sandbox.Runner, q sandbox.Request) error {
	o, err := r.Run(ctx, q, nil)
	if err != nil {
		return err
	}
	if o.Exit != 0 {
		return fmt.Errorf("the test program failed: %s", o.Exit)
	}
	got, want := fmt.Sprintf("%d %.24s", o.Work, o.Outputs.Digest()), knownResults[q.Args[0]]
	if got != want {
		return fmt.Errorf("wrong instruction count or digest: got %s, expected %s", got, want)
	}
	return nil
}

// testResults runs a task twice. The second run uses the machine code that the first one has cached.
func testResults(ctx context.Context, r sandbox.Runner) error {
	dir, err := os.MkdirTemp("", "sheaf-selftest-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r.Code = sandbox.NewCodeCache(dir, 64<<20)
	if err := runKnown(ctx, r, request("short")); err != nil {
		return err
	}
	return runKnown(ctx, r, request("short"))
}

// testTraps matters because engines catch some traps with each system's own exception handling.
func testTraps(ctx context.Context, r sandbox.Runner) error {
	return errors.Join(
		expectExit(ctx, r, request("out of bounds"), task.ExitMemoryBounds),
		expectExit(ctx, r, request("divide"), task.ExitDivideByZero),
		expectExit(ctx, r, request("recurse"), task.ExitStackOverflow),
	)
}

func expectExit(ctx context.Context, r sandbox.Runner, q sandbox.Request, want task.Exit) error {
	o, err := r.Run(ctx, q, nil)
	if err == nil && o.Exit != want {
		err = errors.New(o.Exit.String())
	}
	if err != nil {
		return fmt.Errorf("expected %q, but got: %w", want, err)
	}
	return nil
}

func testLimits(ctx context.Context, r sandbox.Runner) error {
	growing, costly, slow := request("grow"), request("endless"), request("endless")
	costly.Limits.Work, slow.Limits.Wall = 1e6, 500
	o, err := r.Run(ctx, growing, nil)
	if err != nil {
		return err
	}
	if o.Exit != 0 || o.Memory != growing.Limits.Memory {
		return fmt.Errorf("a task got %d bytes of memory instead of %d (%s)", o.Memory, growing.Limits.Memory, o.Exit)
	}
	_, err = r.Run(ctx, slow, nil)
	if !errors.Is(err, sandbox.ErrWallLimit) {
		return errors.Join(err, errors.New("an endless task ended before its time limit"))
	}
	return errors.Join(expectExit(ctx, r, costly, task.ExitWorkLimit), expectExit(ctx, r, request("print"), task.ExitOutputLimit))
}

// testPause pauses a task at its first heartbeat. It expects silence, and then another heartbeat after resuming.
func testPause(ctx context.Context, r sandbox.Runner) error {
	const pause, inFlight = 2500 * time.Millisecond, 1500 * time.Millisecond // heartbeats come once a second
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	q, success := request("endless"), errors.New("the task resumed")
	q.Hold = new(sandbox.Hold)
	var pausedAt time.Time
	var resumed atomic.Bool
	_, err := r.Run(ctx, q, func(sandbox.Progress) {
		switch {
		case pausedAt.IsZero():
			q.Hold.Pause()
			pausedAt = time.Now()
			time.AfterFunc(pause, func() {
				resumed.Store(true)
				q.Hold.Resume()
			})
		case resumed.Load():
			stop(success)
		case time.Since(pausedAt) > inFlight:
			stop(errors.New("a paused task kept running"))
		}
	})
	if errors.Is(err, success) {
		return nil
	}
	return errors.Join(err, errors.New("the task did not pause and resume"))
}

// testCheckpoint kills a task after its first checkpoint, and has another process finish it.
func testCheckpoint(ctx context.Context, r sandbox.Runner) error {
	dir, err := os.MkdirTemp("", "sheaf-selftest-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	first, kill := context.WithCancel(ctx)
	defer kill()
	q, path := request("long"), filepath.Join(dir, "checkpoint")
	q.Checkpoint = &sandbox.Checkpoint{Path: path, Every: time.Millisecond, Kept: kill}
	_, err = r.Run(first, q, nil)
	if first.Err() == nil {
		return errors.Join(err, errors.New("no checkpoint was saved"))
	}
	q.Checkpoint = &sandbox.Checkpoint{Path: path, Precious: true} // fails instead of starting over
	return runKnown(ctx, r, q)
}
