package plan_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// A card has limits of its own, which never stop a task.
func TestCardRests(t *testing.T) {
	cool := plan.Senses{Known: plan.AllSenses, CardHeat: 79}
	with := func(change func(*plan.Senses)) plan.Senses { s := cool; change(&s); return s }
	used := with(func(s *plan.Senses) { s.UsedAt = noon.Add(-time.Minute) })
	battery := with(func(s *plan.Senses) { s.Battery = true })
	hot := with(func(s *plan.Senses) { s.CardHeat = 80 })
	for _, c := range []struct {
		set    string
		senses plan.Senses
		want   string // in the reason; nothing: the card may work
	}{
		{"", cool, "gpu=yes"},
		{"gpu=always gpu=no", cool, "gpu=yes"},
		{"gpu=yes", cool, ""},
		{"gpu=yes cores=0", cool, "tasks are not allowed to run"},
		{"gpu=always", used, "the machine was in use less than 3 min"},
		{"gpu=yes in_use_for=30s", used, ""},
		{"gpu=yes gpu_in_use=yes", used, ""},
		{"gpu=yes", battery, "gpu_on_battery=yes"},
		{"gpu=yes gpu_on_battery=yes", battery, ""},
		{"gpu=yes", hot, "reached 80 °C"},
		{"gpu=yes gpu_celsius=81", hot, ""},
		{"gpu=yes gpu_celsius=any", hot, ""},
		{"gpu=yes", plan.Senses{}, "cannot tell whether someone is using it"},
		{"gpu=yes gpu_in_use=yes", plan.Senses{}, "cannot tell whether it is on battery"},
		{"gpu=yes gpu_in_use=yes gpu_on_battery=yes", plan.Senses{}, "cannot read the GPU temperature"},
		{"gpu=yes gpu_in_use=yes gpu_on_battery=yes gpu_celsius=any", plan.Senses{}, ""},
	} {
		r, m := plan.Rules{Cores: 2, Memory: 1 << 30}, plan.Machine{Cores: 2, Senses: c.senses}
		for setting := range strings.FieldsSeq(c.set) {
			name, value, _ := strings.Cut(setting, "=")
			if err := settings.Choose(&r, name, value); err != nil {
				t.Fatal(err)
			}
		}
		if got := plan.CardRests(noon, r, m); (got.Code == "") != (c.want == "") || !strings.Contains(got.Text, c.want) {
			t.Errorf("%s: %q, want %q", c.set, got.Text, c.want)
		}
		if n := plan.Allowed(noon, r, m); n != r.Cores {
			t.Errorf("%s: %d tasks may run, want %d", c.set, n, r.Cores)
		}
	}
}

func TestPresetsLeaveTheCardAlone(t *testing.T) {
	for _, card := range []plan.CardRules{{}, {Allowed: true, Heat: 70}} {
		for _, name := range settings.Presets {
			r := plan.Rules{When: plan.Conditions{Card: card}}
			if _, err := settings.Preset(&r, name, &plan.Machine{Cores: 4}); err != nil || r.When.Card != card {
				t.Errorf("%s makes %+v of %+v: %v", name, r.When.Card, card, err)
			}
		}
	}
}

func TestTasksQueueForTheCardAndLeaveTheCoresToOthers(t *testing.T) {
	const ready, running = plan.StageReady, plan.StageRunning
	for _, c := range []struct {
		name   string
		stages []plan.Stage
		lanes  []int
		want   string
	}{
		{"two large ones", []plan.Stage{ready, ready, ready}, []int{2, 2, 0}, "start 1, start 3"},
		{"three small ones", []plan.Stage{ready, ready, ready}, []int{1, 1, 1}, "start 1, start 2"},
		{"the queue blocks no download", []plan.Stage{running, ready, ready, plan.StageAccepted}, []int{2, 2, 2, 0}, "fetch 4"},
		{"the card gets a core", []plan.Stage{running, running, ready}, []int{0, 0, 2}, "hold 2, start 3"},
		{"but only if it has room", []plan.Stage{running, running, ready}, []int{0, 2, 2}, ""},
	} {
		queue := plan.Queue{Attempts: stages(c.stages...), Contact: plan.Contact{Busy: true}}
		for i, lanes := range c.lanes {
			queue.Attempts[i].Lanes = lanes
		}
		if got := did(plan.Decide(noon, open(), machine(), queue)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTheCardHasItsOwnQueueOfDeadlines(t *testing.T) {
	rules, queue := open(), plan.Queue{Attempts: stages(plan.StageReady, plan.StageReady, plan.StageReady), Contact: plan.Contact{Busy: true}}
	rules.Cores = 8
	queue.Paces.Note(plan.Pace{Took: 4 * time.Minute})
	for i := range queue.Attempts {
		queue.Attempts[i].Lanes = plan.CardLanes
		queue.Attempts[i].Deadline = in(10 * time.Minute)
	}
	if got := did(plan.Decide(noon, rules, machine(), queue)); got != "give back 3, start 1" {
		t.Error(got)
	}
}
