package publisher_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestExecutions(t *testing.T) {
	const thousandth = task.BoundScale / 1000
	for _, c := range []struct {
		check     task.Check
		tasks     uint64
		low, high float64
	}{
		{task.Check{Replicate: 3}, 1e9, 3, 3},
		{task.Check{Replicate: 1, Bound: thousandth}, 1, 2, 2},
		{task.Check{Replicate: 1, Bound: thousandth}, 5000, 1.13, 1.14},
		{task.Check{Replicate: 1, Bound: thousandth}, 10_000, 1.09, 1.10},
		{task.Check{Replicate: 1, Bound: thousandth}, 100_000, 1.05, 1.06},
		{task.Check{Replicate: 1, Bound: thousandth}, 1e9, 1.05, 1.05001},
		{task.Check{Replicate: 1, Bound: 10 * thousandth}, 10_000, 1.09, 1.10},
	} {
		if got := publisher.Executions(c.check, c.tasks); got < c.low-1e-9 || got > c.high+1e-9 {
			t.Errorf("%d tasks, %+v: each computed %.3f times, want %.2f to %.2f", c.tasks, c.check, got, c.low, c.high)
		}
	}
}
