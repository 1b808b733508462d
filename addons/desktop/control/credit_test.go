package control_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
)

func TestPartText(t *testing.T) {
	for want, j := range map[string]diary.Job{
		"Your 41 tasks were 4 % of digits.":          {Name: "digits", State: "done", Results: 41, Tasks: 1000},
		"Your task is 0.5 % of digits.":              {Name: "digits", State: "running", Results: 1, Tasks: 200},
		"Your 1,500 tasks are less than 0.1 % of x.": {Name: "x", State: "running", Results: 1500, Tasks: 1e9},
		"Your 999 tasks were 99 % of x.":             {Name: "x", State: "done", Results: 999, Tasks: 1000},
		"Your 5 tasks were 100 % of x.":              {Name: "x", State: "done", Results: 5, Tasks: 4},
		"Your 2 tasks were part of primes/count.":    {Project: "primes", App: "count", State: diary.Unlisted, Results: 2},

		"Your 3 tasks were 30 % of x. Other volunteers got a different result for 1 of your tasks.": {Name: "x", State: "done", Results: 3, Tasks: 10, Wrong: 1},
	} {
		if got := control.PartText(j); got != want {
			t.Errorf("%+v: %q, want %q", j, got, want)
		}
	}
}
