package schedule_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/task"
)

const (
	hour = 2 * schedule.Slot
	noon = 20_000*24*hour + 12*hour
)

// place is one of 10 cores whose power is as clean in each hour as the list says.
func place(grams ...uint16) (p schedule.Place) {
	for _, g := range grams {
		p.Grams, p.Cores = append(p.Grams, g, g), append(p.Cores, 10, 10)
	}
	return p
}

// patient is a job with 24 hours from noon on. A core computes one of its tasks in an hour.
func patient(count uint64) schedule.JobFacts {
	j := job(1, count, 1)
	j.Asked, j.Due, j.Used, j.Results = noon, noon+24*hour, 100_000, 100
	return j
}

// day is one that is dirty from 12 to 18, clean from 18 to 22 and in between for the rest.
var day = []uint16{300, 300, 300, 300, 300, 300, 100, 100, 100, 100, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200}

// A job with slack goes out when power is among the cleanest that is needed to be done in time.
func TestWorkWaitsForCleanPower(t *testing.T) {
	fresh := patient(1000)
	fresh.Used, fresh.Results = 0, 0
	late := patient(1000)
	late.Used, late.Results, late.Asked, late.Due = 0, 0, noon-14*hour, noon+10*hour
	hurried := patient(16)
	hurried.Due = noon + 3*hour
	for _, c := range []struct {
		name   string
		jobs   []schedule.JobFacts
		places []schedule.Place
		others bool
		now    task.Millis
		place  int
		n      int
		why    string
	}{
		{"four clean hours are enough", []schedule.JobFacts{patient(30)}, []schedule.Place{place(day...)}, false, noon, 1, 0, "Work is waiting for cleaner electricity, expected at 18:00 UTC."},
		{"they are now", []schedule.JobFacts{patient(30)}, []schedule.Place{place(day[6:]...)}, false, noon + 6*hour, 1, 20, ""},
		{"all but the dirty ones are needed", []schedule.JobFacts{patient(70)}, []schedule.Place{place(day...)}, false, noon, 1, 0, "Work is waiting for cleaner electricity, expected at 18:00 UTC."},
		{"every hour is needed", []schedule.JobFacts{patient(130)}, []schedule.Place{place(day...)}, false, noon, 1, 20, ""},
		{"it is due before power is clean", []schedule.JobFacts{hurried}, []schedule.Place{place(day...)}, false, noon, 1, 16, ""},
		{"it has no slack", []schedule.JobFacts{job(1, 30, 1)}, []schedule.Place{place(day...)}, false, noon, 1, 20, ""},
		{"other work takes the clean hours", []schedule.JobFacts{patient(30), {Project: 2, Count: 300, Replicate: 1, Used: 1000, Results: 1, Burden: 1000}}, []schedule.Place{place(day...)}, false, noon, 1, 20, ""},
		{"some are computed to know how long they take", []schedule.JobFacts{fresh}, []schedule.Place{place(day...)}, false, noon, 1, 8, "Work is waiting for cleaner electricity, expected at 18:00 UTC."},
		{"none came back in half of its time", []schedule.JobFacts{late}, []schedule.Place{place(day...)}, false, noon, 1, 20, ""},
		{"nothing is known of the host's power", []schedule.JobFacts{patient(30)}, []schedule.Place{place(day...)}, true, noon, 0, 20, ""},
		{"nothing is known of it any more", []schedule.JobFacts{patient(30)}, []schedule.Place{place()}, false, noon, 1, 20, ""},
		{"another place is cleaner", []schedule.JobFacts{patient(30)}, []schedule.Place{place(day...), place(50, 50, 50, 50, 50, 50)}, false, noon, 1, 0, "Work is waiting for cleaner electricity; it is not urgent."},
		{"this place is the cleaner one", []schedule.JobFacts{patient(30)}, []schedule.Place{place(day...), place(50, 50, 50, 50, 50, 50)}, false, noon, 2, 20, ""},
		{"a job that waits hides no other", []schedule.JobFacts{patient(30), job(2, 5, 1)}, []schedule.Place{place(day...), place(50, 50, 50, 50, 50, 50)}, false, noon, 1, 5, "Work is waiting for cleaner electricity; it is not urgent."},
	} {
		v := &table{jobs: c.jobs, power: &schedule.Power{Now: c.now, Places: c.places, Others: c.others, Speed: 1000}}
		h := host(1)
		h.Place = c.place
		picks, why := schedule.For(v, schedule.NewOverlay(), h, 20, zero)
		if len(picks) != c.n || c.why != "" && why.Sentence() != c.why {
			t.Errorf("%s: got %d tasks, %q; want %d, %q", c.name, len(picks), why.Sentence(), c.n, c.why)
		}
	}
}

// A plan is made anew when something new is known, and what waited goes out.
func TestWhatWaitsGoesOutLater(t *testing.T) {
	v, o := &table{jobs: []schedule.JobFacts{patient(30)}}, schedule.NewOverlay()
	h := host(1)
	h.Place = 1
	for i, want := range []int{0, 0, 30, 30} {
		at := noon + task.Millis(3*i)*hour
		v.power = &schedule.Power{Now: at, Places: []schedule.Place{place(day[3*i:]...)}, Speed: 1000}
		picks, why := schedule.For(v, o, h, 50, zero)
		o.Settle(picks, false, h)
		if len(picks) != want {
			t.Errorf("at %d:00 UTC: got %d tasks, %s; want %d", 12+3*i, len(picks), why, want)
		}
	}
	v.power = nil
	if picks, _ := schedule.For(v, o, h, 50, zero); len(picks) != 30 {
		t.Errorf("with nothing known: got %d tasks, want 30", len(picks))
	}
}
