package client

import (
	"os"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// TestInterruptible: when the client may end without that much work is lost.
func TestInterruptible(t *testing.T) {
	saved, err := openCheckpoints(t.TempDir(), 1<<20, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(saved.path(7), nil, 0o600); err != nil || !saved.room(7, 1) {
		t.Fatalf("the state has no room: %v", err)
	}
	const long, short = time.Hour, time.Second
	for name, c := range map[string]struct {
		id    task.AttemptID
		stage plan.Stage
		took  time.Duration // of a processor; for how long it was there does not matter
		want  bool
	}{
		"has just begun":            {1, plan.StageRunning, short, true},
		"runs long, with a state":   {7, plan.StageRunning, long, true},
		"runs long, without one":    {1, plan.StageRunning, long, false},
		"stands still, without one": {1, plan.StageHeld, long, false},
		"brings its result":         {1, plan.StageUploading, long, true},
	} {
		a := &Agent{saved: saved, room: &Room{}}
		g := &gauge{}
		g.set(sandbox.Progress{CPU: c.took})
		a.status.Tasks = []TaskStatus{{Subject: Subject{Attempt: 7}, Stage: plan.StageReady}, {Subject: Subject{Attempt: c.id}, Stage: c.stage, began: time.Now().Add(-2 * long), gauge: g}}
		if got := a.Interruptible(time.Minute); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
