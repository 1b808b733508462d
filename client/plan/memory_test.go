package plan_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client/plan"
)

// TestMemoryIsNotPromisedTwice: on a small machine as many tasks run as have room together, and the
// next in turn is not passed over for smaller ones.
func TestMemoryIsNotPromisedTwice(t *testing.T) {
	const ready, running, held = plan.StageReady, plan.StageRunning, plan.StageHeld
	for _, c := range []struct {
		name   string
		memory uint64 // of the machine, in MiB
		stages []plan.Stage
		needs  []uint64 // MiB
		does   string
		says   string // of the last one
	}{
		{"nobody knows", 0, []plan.Stage{ready, ready, ready}, []uint64{600, 600, 600}, "start 1, start 2, start 3", ""},
		{"room for two", 1024, []plan.Stage{ready, ready, ready}, []uint64{400, 400, 400}, "start 1, start 2", "waiting for free memory"},
		{"one runs", 1024, []plan.Stage{running, ready, ready}, []uint64{600, 600, 100}, "", "waiting for free memory"},
		{"one stands still", 1024, []plan.Stage{held, ready}, []uint64{600, 600}, "resume 1", "waiting for free memory"},
		{"too large for it", 1024, []plan.Stage{ready, ready}, []uint64{2000, 100}, "give back 1, start 2", ""},
	} {
		s := given(stages(c.stages...), func(s *situation) {
			s.rules.Cores, s.rules.Memory, s.machine.Memory = 4, 4<<30, c.memory<<20
			for i := range s.queue.Attempts {
				s.queue.Attempts[i].Memory = c.needs[i] << 20
			}
		})
		d := plan.Decide(noon, s.rules, s.machine, s.queue)
		if last := d.Attempts[len(d.Attempts)-1].Text; did(d) != c.does || !strings.Contains(last, c.says) {
			t.Errorf("%s: it does %q, want %q; %s", c.name, did(d), c.does, last)
		}
	}
}

func TestDividedMemoryIsNotDividedAgain(t *testing.T) {
	s := given(stages(plan.StageReady, plan.StageReady), func(s *situation) {
		s.rules.Cores, s.rules.Memory = 4, 1<<30
		s.machine.Memory, s.machine.Divided, s.machine.Shared = 1<<30, true, plan.Shared{Others: 2, Due: 2_000_000}
		s.queue.Attempts[0].Memory, s.queue.Attempts[1].Memory = 500<<20, 500<<20
	})
	if got := did(plan.Decide(noon, s.rules, s.machine, s.queue)); got != "start 1, start 2" {
		t.Errorf("got %q, want both tasks to start", got)
	}
}
