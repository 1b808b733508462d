package schedule_test

import (
	"slices"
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

// Only job 1 was measured. If it kept the host's reserve full, no core would ever be free to try job 2.
func TestAMeasuredJobDoesNotShutOutANewOne(t *testing.T) {
	large, small := job(1, 1000, 2), job(1, 1, 2)
	large.Wall, large.Open = 3_600_000, 4
	computed := map[task.StageID]map[uint64][]task.AccountID{2: {0: {1}}}
	for name, c := range map[string]struct {
		view table
		open int
		want []task.StageID
	}{
		"no core is free":                 {open: 2},
		"a core is free":                  {open: 1, want: []task.StageID{2, 1}},
		"job 2 waits for another account": {view: table{want: map[task.StageID][]int{2: {1}}, taken: computed}, open: 2, want: []task.StageID{1, 1}},
	} {
		h := host(1)
		h.Open = c.open
		h.Limit = &schedule.TimeLimit{
			Left: 60_000, Cores: 2,
			Measured: func(s task.StageID) task.Millis { return map[task.StageID]task.Millis{1: 1000}[s] },
		}
		c.view.jobs = []schedule.JobFacts{large, small}
		picks, _ := schedule.For(&c.view, schedule.NewOverlay(), h, 2, zero)
		var got []task.StageID
		for _, p := range picks {
			got = append(got, p.Stage)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got tasks of the jobs %v, want %v", name, got, c.want)
		}
	}
}
