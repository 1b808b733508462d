package publisher_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A task's seed follows from its position in the split, so a gap in the rows must not move new tasks onto old positions.
func TestExtendRepeatsNoSeedAfterJobIsForgotten(t *testing.T) {
	grid := func(values ...string) task.Split {
		return task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "x", Values: values}}}
	}
	plan := &publisher.Plan{Spec: task.JobSpec{
		Program: task.EmptyDigest, Split: grid("1", "2", "3"), Check: task.Check{Replicate: 1, MaxAttempts: 1},
		Limits: task.Limits{Work: 1e9, Memory: 1 << 24, Output: 1 << 20, Wall: 60_000, Deadline: 600_000},
	}}
	rows, err := table.Rows(task.JobID{1}, &plan.Spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	next, err := plan.Extend([]table.Row{rows[0], rows[2]}, grid("4"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if s := &next[0].Spec; s.Count(0) != 1 || s.Point(0) != 3 {
		t.Errorf("got %d tasks from position %d, want 1 from position 3", s.Count(0), s.Point(0))
	}
}
