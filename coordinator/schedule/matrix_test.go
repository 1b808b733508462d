package schedule

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// callAt has a host of some speed ask for tasks, some seconds later. One without a speed has an old client.
func (c *crowd) callAt(speed uint32, want int, seconds task.Millis) ([]Pick, task.Reason) {
	c.now += seconds * 1000
	h := Host{ID: task.HostID(speed + 1), Account: task.AccountID(speed + 1), MayHold: 1000, AllowAll: true, Region: "DE", Now: c.now}
	h.MatrixSpeed = speed
	if speed > 0 {
		h.Meter = wasm.NewestMeter
	}
	return For(c, c.o, h, want, c.rnd.Uint64N)
}

func TestMatrixJobsGoToFastHostsFirst(t *testing.T) {
	type call struct {
		speed   uint32
		seconds task.Millis
		gets    int
		why     task.Reason
	}
	for name, story := range map[string]struct {
		idle  uint32 // speed of a host that asked in vain before the job came
		calls []call
	}{
		"a fast host is idle":       {400, []call{{5, 1, 0, task.ReasonFaster}, {400, 1, 2, ""}, {5, 0, 2, ""}}},
		"it is not much faster":     {400, []call{{300, 1, 2, ""}}},
		"it has gone":               {400, []call{{5, 6, 2, ""}}},
		"it boasts and never comes": {1 << 31, []call{{400, 1, 0, task.ReasonFaster}, {400, 5, 2, ""}}},
		"an old client":             {0, []call{{0, 1, 0, task.ReasonOutdated}, {0, 600, 0, task.ReasonOutdated}, {5, 0, 2, ""}}},
	} {
		c := quiet()
		c.callAt(story.idle, 2, 1000)
		c.run(1, 10, nil).Meter = wasm.MatrixMeter
		for i, call := range story.calls {
			if picks, why := c.callAt(call.speed, 2, call.seconds); len(picks) != call.gets || why != call.why {
				t.Errorf("%s, call %d: %d tasks because %q, want %d because %q", name, i, len(picks), why, call.gets, call.why)
			}
		}
	}
}

// The fast host is idle again once it has its copy of the task, and must not be waited for with the second.
func TestNobodyWaitsForAFastHostThatHasCalled(t *testing.T) {
	c := quiet()
	c.callAt(400, 2, 1000)
	j := c.run(1, 1, nil)
	j.Meter, j.Replicate = wasm.MatrixMeter, 2
	for _, speed := range []uint32{400, 5} {
		if picks, why := c.callAt(speed, 2, 1); len(picks) != 1 {
			t.Errorf("the host of speed %d got %d tasks because %q", speed, len(picks), why)
		}
	}
}

// Two projects have equal shares, and two hosts ask in turn. The fast one's tasks should be those with matrices.
func TestSlowHostsTakeOtherJobsFirst(t *testing.T) {
	c := quiet()
	matrices := c.run(1, 1000, nil)
	matrices.Meter = wasm.MatrixMeter
	c.run(2, 1000, nil)
	c.callAt(400, 1, 1000)
	had := map[uint32]int{}
	for range 50 {
		for _, speed := range []uint32{5, 5, 400, 400} {
			picks, why := c.callAt(speed, 1, 1)
			if len(picks) != 1 {
				t.Fatalf("the host of speed %d is idle because %q", speed, why)
			}
			if picks[0].Stage == matrices.Stage {
				had[speed]++
			}
		}
	}
	if had[5] > 5 || had[5]+had[400] < 95 {
		t.Errorf("of 200 tasks the slow host had %d with matrices and the fast one %d, want about 0 and 100", had[5], had[400])
	}
}

// Jobs of a project with too many kinds stand among those for everybody.
func TestOldClientsGetNoMatrixJobWhereverItStands(t *testing.T) {
	c := quiet()
	for i := range 2 * maxPlaces {
		c.run(1, 1, &task.Regions{Require: []task.Region{"DE", task.Region(fmt.Sprint("FR-", i))}}).Meter = wasm.MatrixMeter
	}
	if picks, why := c.callAt(0, 100, 1); len(picks) != 0 || why != task.ReasonOutdated {
		t.Errorf("it got %d tasks because %q", len(picks), why)
	}
	if picks, _ := c.callAt(5, 100, 1); len(picks) != 2*maxPlaces {
		t.Errorf("a new client got %d tasks of %d", len(picks), 2*maxPlaces)
	}
}
