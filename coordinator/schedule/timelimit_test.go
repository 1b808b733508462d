package schedule_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/task"
)

func TestTasksMustFitTheTimeLeft(t *testing.T) {
	for name, c := range map[string]struct {
		measured task.Millis
		credits  uint64 // of the job's one result
		reduces  bool
		want     int
		why      task.Reason
	}{
		"no history":               {want: 2, why: task.ReasonHostFull},
		"short":                    {measured: 1000, want: 6},
		"two in a row fit":         {measured: 25_000, want: 4, why: task.ReasonHostFull},
		"too long":                 {measured: 61_000, why: task.ReasonTime},
		"too much work":            {credits: 1e6, why: task.ReasonTime},
		"much work, but quick":     {credits: 1e6, measured: 1000, want: 6},
		"much work in other tasks": {credits: 1e6, reduces: true, want: 2, why: task.ReasonHostFull},
	} {
		j, h, skipped := job(1, 100, 1), host(1), false
		j.Wall, j.Used, j.Results, j.Reduces = 3_600_000, c.credits, min(c.credits, 1), c.reduces
		h.Limit = &schedule.TimeLimit{
			Left: 60_000, Cores: 2,
			Measured: func(task.StageID) task.Millis { return c.measured },
			Skipped:  func(task.StageID, task.Millis) { skipped = true },
		}
		picks, why := schedule.For(&table{jobs: []schedule.JobFacts{j}}, schedule.NewOverlay(), h, 6, zero)
		if len(picks) != c.want || why != c.why || skipped != (c.want == 0) {
			t.Errorf("%s: got %d tasks because %q (skipped: %t), want %d because %q", name, len(picks), why, skipped, c.want, c.why)
		}
	}
}
