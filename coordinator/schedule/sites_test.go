package schedule_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/task"
)

// T2 also holds for picks that have not been applied yet.
func TestPendingPicksCountPerMachineOfASite(t *testing.T) {
	for asks, want := range map[bool][]int{true: {1, 0, 0, 1}, false: {1, 0, 0, 0}} {
		v, o := &table{}, schedule.NewOverlay()
		v.jobs = append(v.jobs, job(1, 1, 2))
		v.jobs[0].Sites = asks
		for i, machine := range []uint64{7, 7, 0, 8} {
			h := host(1)
			h.ID, h.Machine = task.HostID(i+1), machine
			if picks, _ := schedule.For(v, o, h, 2, func(uint64) uint64 { return 0 }); len(picks) != want[i] {
				t.Errorf("asks=%v: host %d got %d tasks, want %d", asks, h.ID, len(picks), want[i])
			}
		}
	}
}
