package plan_test

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

func TestRest(t *testing.T) {
	const noCall, longest = -1, 2 * time.Minute
	ran := func(d time.Duration) func(*situation) {
		return func(s *situation) {
			for i := range s.queue.Attempts {
				s.queue.Attempts[i].Progress.Ran, s.queue.Attempts[i].Deadline = d, in(24*time.Hour)
			}
		}
	}
	resting := func(s *situation) { s.queue.Contact.RestUntil = in(time.Minute) }
	paused := func(s *situation) { s.rules.Paused = true }
	wasPaused := func(s *situation) { s.queue.Contact.Paused = true }
	takes := func(d time.Duration) func(*situation) {
		return func(s *situation) { s.queue.Paces.Note(plan.Pace{Took: d}) }
	}
	type changes []func(*situation)
	for name, c := range map[string]struct {
		running int
		changes changes
		rest    time.Duration // that its call asks for
	}{
		"idle":                          {0, nil, 0},
		"a free core":                   {1, changes{ran(time.Hour)}, 0},
		"paused":                        {0, changes{paused}, longest},
		"new tasks of unknown length":   {2, changes{ran(time.Second)}, 4 * time.Second},
		"old tasks of unknown length":   {2, changes{ran(time.Hour)}, longest},
		"tasks that end soon":           {2, changes{ran(40 * time.Second), takes(45 * time.Second)}, 5 * time.Second},
		"new tasks that will take long": {2, changes{ran(time.Second), takes(time.Hour)}, longest},
		"resting and busy":              {2, changes{ran(time.Hour), resting}, noCall},
		"resting and paused":            {0, changes{paused, wasPaused, resting}, noCall},
		"resting, and a core is freed":  {1, changes{ran(time.Hour), resting}, 0},
		"resting, and resumed":          {2, changes{ran(time.Hour), resting, wasPaused}, longest},
	} {
		s := given(stages(plan.StageRunning, plan.StageRunning)[:c.running], nil)
		s.queue.Contact.NotBefore, s.queue.Contact.NotAfter = noon, noon
		for _, change := range c.changes {
			change(&s)
		}
		got := time.Duration(noCall)
		for _, a := range plan.Decide(noon, s.rules, s.machine, s.queue).Actions {
			if a.Kind == plan.Exchange {
				got = a.Rest
			}
		}
		if got != c.rest {
			t.Errorf("%s: asks for a rest of %v, want %v", name, got, c.rest)
		}
	}
}
