package plan_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

func TestLoweredLimitsKeepWorkThatHasBegun(t *testing.T) {
	fewerCores := func(r *plan.Rules, _ *plan.Attempt) { r.Cores = 1 }
	lessMemory := func(r *plan.Rules, _ *plan.Attempt) { r.Memory = 1 << 10 }
	lessDisk := func(_ *plan.Rules, a *plan.Attempt) { a.TooLarge = true }
	for _, c := range []struct {
		name  string
		lower func(*plan.Rules, *plan.Attempt)
		stage plan.Stage
		saved bool
		after time.Duration
		want  string
	}{
		{"running", fewerCores, plan.StageRunning, false, 0, "hold 1"},
		{"held briefly", fewerCores, plan.StageHeld, true, time.Minute, ""},
		{"held for long, with a checkpoint", fewerCores, plan.StageHeld, true, time.Hour, "stop 1"},
		{"held for long, without one", fewerCores, plan.StageHeld, false, time.Hour, ""},
		{"stopped", fewerCores, plan.StageReady, true, time.Hour, ""},
		{"after a restart", fewerCores, plan.StageAccepted, true, time.Hour, ""},
		{"downloading after a restart", fewerCores, plan.StageFetching, true, 0, "stop 1"},
		{"not begun", fewerCores, plan.StageReady, false, 0, "give back 1"},
		{"at the deadline", fewerCores, plan.StageHeld, false, 2 * time.Hour, "give back 1"},
		{"finishing", func(r *plan.Rules, _ *plan.Attempt) { r.Cores, r.Finishing = 1, true }, plan.StageReady, true, 0, "give back 1"},
		{"less memory", lessMemory, plan.StageRunning, true, 0, "hold 1"},
		{"less memory, stopped", lessMemory, plan.StageReady, true, time.Hour, ""},
		{"memory is freed soon", lessMemory, plan.StageHeld, false, 10 * time.Minute, "stop 1"},
		{"less disk", lessDisk, plan.StageAccepted, true, time.Hour, ""},
	} {
		rules, a := open(), attempt(1, c.stage)
		a.Cores, a.Saved, a.Since, a.Deadline = 2, c.saved, noon, in(2*time.Hour)
		c.lower(&rules, &a)
		d := plan.Decide(in(c.after), rules, machine(), plan.Queue{Attempts: []plan.Attempt{a}, Contact: plan.Contact{Busy: true}})
		if got := did(d); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		kept := c.want != "give back 1"
		if kept && (d.Wake.IsZero() || d.Wake.After(a.Deadline) || !strings.Contains(d.Reason.Text, "raise the limit")) {
			t.Errorf("%s: it wakes at %v, and says %q", c.name, d.Wake, d.Reason.Text)
		}
	}
}

func TestAParkedTaskLeavesItsCoresToOthers(t *testing.T) {
	rules, queue := open(), plan.Queue{Attempts: stages(plan.StageRunning)}
	rules.Cores, queue.Attempts[0].Cores = 1, 2
	expect := func(want string) {
		t.Helper()
		if got := did(plan.Decide(noon, rules, machine(), queue)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect("hold 1, exchange for 2")

	queue.Attempts, queue.Contact.Busy = append(queue.Attempts, attempt(2, plan.StageReady)), true
	expect("hold 1, start 2")

	queue.Attempts[0].Stage, queue.Attempts[0].Since, rules.Cores = plan.StageHeld, noon, 3
	expect("resume 1, start 2")
}
