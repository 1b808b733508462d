package schedule_test

import (
	"maps"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/task"
)

func TestShortTasksComeFirstForATab(t *testing.T) {
	long, unknown, short := job(1, 100, 1), job(2, 100, 1), job(3, 6, 1)
	long.Used, long.Results, unknown.Long, short.Used, short.Results = 5000, 1, true, 200, 2
	for name, c := range map[string]struct {
		reach uint64
		unfit []task.StageID
		asks  int
		want  map[task.StageID]int
		why   task.Reason
	}{
		"an installed client":       {asks: 3, want: map[task.StageID]int{1: 1, 2: 1, 3: 1}},
		"a new tab":                 {reach: 100, asks: 3, want: map[task.StageID]int{3: 3}},
		"no short ones are left":    {reach: 100, unfit: []task.StageID{2}, asks: 7, want: map[task.StageID]int{1: 1, 3: 6}},
		"a tab that has stayed":     {reach: 5000, asks: 2, want: map[task.StageID]int{1: 1, 3: 1}},
		"and stayed for long":       {reach: 1e7, asks: 3, want: map[task.StageID]int{1: 1, 2: 1, 3: 1}},
		"it has given back of each": {reach: 100, unfit: []task.StageID{1, 2, 3}, asks: 1, why: task.ReasonBrowser},
	} {
		h, got := host(1), map[task.StageID]int{}
		h.Reach, h.Unfit = c.reach, c.unfit
		picks, why := schedule.For(&table{jobs: []schedule.JobFacts{long, unknown, short}}, schedule.NewOverlay(), h, c.asks, zero)
		for _, p := range picks {
			got[p.Stage]++
		}
		if !maps.Equal(got, c.want) || why != c.why {
			t.Errorf("%s: got %v because %q, want %v because %q", name, got, why, c.want, c.why)
		}
	}
}
