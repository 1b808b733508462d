package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

func TestCensusCountsOnlyOtherPrograms(t *testing.T) {
	all := []process{
		{id: 7, name: "client", cpus: 0.25},
		{id: 8, parent: 7, name: "starting task", cpus: 0.25},
		{id: 9, parent: 3, name: "another client's task", low: true, cpus: 2},
		{id: 10, name: "game", cpus: 1},
		{id: 11, name: "browser", cpus: 0.25},
		{id: 12, name: "browser", cpus: 0.25},
	}
	lists := 0
	c := census{self: 7, cpus: 4, every: time.Second, list: func() []process { lists++; return all }}
	before, _ := c.times(noon)
	now := noon
	for range 6 {
		now = now.Add(200 * time.Millisecond)
		after, err := c.times(now)
		if left := usage.Left(before, after); err != nil || left != 500*time.Millisecond {
			t.Errorf("2.5 free CPUs gave %s in 200 ms: %v", left, err)
		}
		before = after
	}
	if percent, known := c.percent(now); percent != 37 || !known || lists != 2 {
		t.Errorf("others use %d %%, known %v, after %d lists", percent, known, lists)
	}
	if names := c.busiest(now); !slices.Equal(names, []string{"game", "browser"}) {
		t.Errorf("the busiest programs are %q", names)
	}

	all = []process{{id: 10, cpus: 4.5}} // a rounded figure can exceed the machine
	after, _ := c.times(now.Add(time.Second))
	if percent := usage.OthersPercent(before, after); percent != 100 {
		t.Errorf("others use %g %% of a full machine", percent)
	}
	all = nil
	if _, err := c.times(now.Add(time.Minute)); err == nil {
		t.Error("the load is known without a process list")
	}
}
