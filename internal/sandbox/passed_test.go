package sandbox_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// wholeTrail checks that a folder keeps what a trail names, and nothing else.
func wholeTrail(t *testing.T, dir string, trail *task.Trail) {
	t.Helper()
	for _, d := range trail.States {
		f, err := sandbox.OpenPassed(dir, d)
		if err != nil {
			t.Error(err)
			continue
		}
		sum := sha256.New()
		n, err := io.Copy(sum, f)
		if task.Digest(sum.Sum(nil)) != d || err != nil || f.Close() != nil {
			t.Errorf("state %s has other bytes: %v", d, err)
		}
		if size, err := sandbox.SizeOfPassed(dir, d); size != n || err != nil {
			t.Errorf("state %s has %d bytes, it says %d, %v", d, n, size, err)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != len(trail.States) {
		t.Errorf("%d files (%v), the trail has %d states", len(files), err, len(trail.States))
	}
}

// What a program went through is kept beside its result, and the same after an
// interruption.
func TestStatesOfATrailAreKept(t *testing.T) {
	needsLong(t)
	for name, q := range saved(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			want := run(t, runner(t), q)
			if len(want.Trail.States) < 3 {
				t.Fatalf("%d states", len(want.Trail.States))
			}
			q.Checkpoint = &sandbox.Checkpoint{
				Path: filepath.Join(dir, "state"), Every: time.Millisecond, Passed: &sandbox.Passed{Dir: filepath.Join(dir, "passed")},
			}
			compare(t, run(t, runner(t), q), want)
			wholeTrail(t, q.Checkpoint.Passed.Dir, &want.Trail)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			q.Checkpoint.Path += "2"
			q.Checkpoint.Kept = cancel
			if _, err := runner(t).Run(ctx, q, nil); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v, want to interrupt it", err)
			}
			q.Checkpoint.Kept = nil
			compare(t, run(t, runner(t), q), want)
			wholeTrail(t, q.Checkpoint.Passed.Dir, &want.Trail)
		})
	}
}

// Where there is no room for states, the result is the same.
func TestNoRoomForStates(t *testing.T) {
	t.Parallel()
	q := saved(t)["begins again"]
	want := run(t, runner(t), q)
	left := 5
	q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(t.TempDir(), "state"), Passed: &sandbox.Passed{
		Dir: t.TempDir(), Room: func(int64) bool { left--; return left > 0 },
	}}
	compare(t, run(t, runner(t), q), want)
	if files, err := os.ReadDir(q.Checkpoint.Passed.Dir); err != nil || len(files) == 0 || len(files) >= len(want.Trail.States) {
		t.Errorf("%d files (%v) of %d states", len(files), err, len(want.Trail.States))
	}
}
