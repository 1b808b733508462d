package fleet_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/lab/fleet"
	"github.com/sheafgrid/sheaf/lab/scenario"
)

func run(t *testing.T, scenario string) *fleet.Result {
	t.Helper()
	s, err := fleet.Parse([]byte(scenario))
	if err != nil {
		t.Fatal(err)
	}
	r, err := fleet.Run(t.Context(), s, func(uint64, uint64) {})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func figure(t *testing.T, r *fleet.Result, name string) fleet.Figure {
	t.Helper()
	for _, f := range r.Figures {
		if f.Name == name {
			return f
		}
	}
	t.Fatalf("there is no figure %s: %+v", name, r.Figures)
	return fleet.Figure{}
}

// Machines that come and go with the day do all work that there is, and the account that
// the cluster keeps is what the harness sees.
func TestAFleetIsBusyWhileWorkWaits(t *testing.T) {
	r := run(t, `
hosts: [{count: 20}, {count: 20, online: {from: 20, hours: 9}}, {count: 10, memory: 256}]
projects: [{name: a, load: 2}, {name: b, class: civic, load: 0.02, every: 6, rhythm: 0.8}]
`)
	if f := figure(t, r, fleet.Busy); !f.OK {
		t.Errorf("%+v", f)
	}
	for _, c := range r.Classes {
		if c.Waited == 24 && (c.Got < c.Account-0.01 || c.Got > c.Account+0.01) {
			t.Errorf("%v got %v, by the cluster's account %v", c.Class, c.Got, c.Account)
		}
	}
	if r.Tasks < 10_000 {
		t.Errorf("%d results", r.Tasks)
	}
}

func TestTheSameScenarioGoesTheSameWay(t *testing.T) {
	const scenario = `
hosts: [{count: 15, online: {from: 3, hours: 15}}]
projects: [{name: a, load: 1, check: bound}, {name: b, class: newcomer, count: 3, tasks: 50, every: 4, check: {replicate: 2}}]
`
	if a, b := run(t, scenario), run(t, scenario); !reflect.DeepEqual(a, b) {
		t.Errorf("%+v became\n%+v", a, b)
	}
}

func TestExamples(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join("..", "..", "examples", "scenarios", "fleet", "*.yaml"))
	if err != nil || len(paths) < 4 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fleet.Parse(b); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// The example with every key has the values that hold where a file says nothing.
func TestDocumentedDefaults(t *testing.T) {
	b, err := os.ReadFile(filepath.Join("..", "..", "examples", "scenarios", "fleet", "all-keys.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := fleet.Parse(b)
	if err != nil {
		t.Fatal(err)
	}
	if s.Projects[0].Wall != 4*s.Projects[0].Minutes {
		t.Errorf("tasks take %v minutes, %v at most", s.Projects[0].Minutes, s.Projects[0].Wall)
	}
	s.Projects[0].Wall = 0
	if want := fleet.Default(); !reflect.DeepEqual(*s, want) {
		t.Errorf("documented is %+v, true %+v", *s, want)
	}
}

// An account has one share, however many projects it has, and whether they want work at the
// same time or one after the other.
func TestTakingTurnsGainsNothing(t *testing.T) {
	r := run(t, `
hosts: [{count: 50}]
projects: [{name: known, count: 9, load: 1}, {name: turns, parts: 50, tasks: 50, every: 0.3}]
`)
	if f := figure(t, r, fleet.Splits); !f.OK {
		t.Errorf("%+v", f)
	}
}

// Nor does it gain anything later, though each of its projects uses less than others do.
func TestManyProjectsGainNothingLater(t *testing.T) {
	r := run(t, `
days: 3
hosts: [{count: 30}]
projects: [{name: known, count: 5, load: 1}, {name: parts, parts: 30, load: 1}]
`)
	if f := figure(t, r, fleet.Splits); f.Value > 0.005 {
		t.Errorf("%+v", f)
	}
}

// Who has long tasks has as much of the fleet as others, though they are charged when they are
// handed out.
func TestLongTasksAreNotPaidAhead(t *testing.T) {
	r := run(t, `
days: 2
hosts: [{count: 120}]
projects: [{name: long, count: 3, load: 1, minutes: 180}, {name: short, count: 3, load: 1}]
`)
	if f := figure(t, r, fleet.Equals); !f.OK {
		t.Errorf("%+v", f)
	}
}

// Long tasks do not fill what a class leaves, and that is not counted as idle.
func TestWhatIsLentComesBack(t *testing.T) {
	r := run(t, `
hosts: [{count: 100}]
projects: [{name: long, load: 2, minutes: 200}, {name: school, class: education, load: 1, from: 6}]
`)
	for _, name := range []string{fleet.Busy, fleet.Floors} {
		if f := figure(t, r, name); !f.OK {
			t.Errorf("%+v", f)
		}
	}
}

// Jobs that have a day for it run where and when power is clean, and are done in time.
func TestSlackSavesCarbon(t *testing.T) {
	const day = "carbon: {DE: [300, 300, 300, 300, 300, 300, 300, 300, 300, 300, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 300, 300], FR: 80}\n"
	r := run(t, "days: 3\n"+day+`
hosts: [{region: DE, count: 15}, {region: FR, count: 5}]
projects: [{name: patient, count: 5, load: 0.08, every: 6, slack: 24}, {name: other, load: 0.02, every: 6}]
`)
	for _, name := range []string{fleet.Due, fleet.Green, fleet.Busy} {
		if f := figure(t, r, name); !f.OK {
			t.Errorf("%+v", f)
		}
	}
	time, place := figure(t, r, fleet.InTime).Value, figure(t, r, fleet.InPlace).Value
	if time < 0.1 || place < 0.1 {
		t.Errorf("other hours saved %v, other places %v", time, place)
	}
	r = run(t, "days: 2\n"+day+`
hosts: [{region: DE, count: 20}]
projects: [{name: patient, load: 0.02, every: 3, slack: 24}, {name: endless, load: 3}]
`)
	if f := figure(t, r, fleet.Busy); !f.OK {
		t.Errorf("work that waits for power keeps machines from other work: %+v", f)
	}
}

// What slack saves is a part of what a task costs, so it is the same where all power is ten times as clean.
func TestSavingsOfCleanPower(t *testing.T) {
	const fleetOf = "}\ndays: 2\nhosts: [{region: DE, count: 10}]\nprojects: [{name: patient, count: 5, load: 0.1, every: 6, slack: 24}]\n"
	dirty := run(t, "carbon: {DE: [300, 300, 300, 300, 300, 300, 300, 300, 300, 300, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 100, 300, 300]"+fleetOf)
	clean := run(t, "carbon: {DE: [30, 30, 30, 30, 30, 30, 30, 30, 30, 30, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 30, 30]"+fleetOf)
	for _, name := range []string{fleet.Green, fleet.InTime, fleet.InPlace} {
		if d, c := figure(t, dirty, name).Value, figure(t, clean, name).Value; math.Abs(d-c) > 0.001 {
			t.Errorf("%s is %v, and %v where power is cleaner", name, d, c)
		}
	}
}

func TestScenariosThatCannotBe(t *testing.T) {
	for _, text := range []string{
		"", "# nothing", "hosts: []", "hosts: 3", "projects: []", "days: 0", "projects: [{class: rich}]", "projects: [{name: A b}]", "hosts: [{count: 200000, cores: 1000}]",
		"projects: [{count: 1000, names: 1000}]", "hosts: [{online: sometimes}]", "projects: [{check: {replicate: 0}}]", "fleets: 1", "floors: {civic: 0.9}", "carbon: {DE: [1, 2]}", "carbon: {atlantis: 3}", "hosts: [{region: moon}]", "projects: [{every: 0.001}]", "projects: [{slack: 0.1}]", "projects: [{}, {}]", "projects: [{name: a, count: 2}, {name: a-1}]",
	} {
		if _, err := fleet.Parse([]byte(text)); !errors.Is(err, scenario.Err) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// Jobs come by day and hosts by evening, and 9 of 10 forecasts hold all the same.
func TestForecastsHoldInAWeekWithARhythm(t *testing.T) {
	r := run(t, `
days: 7
hosts: [{count: 10}, {count: 20, online: {from: 17, hours: 7}}]
projects: [{name: lab, count: 6, load: 0.1, every: 1, rhythm: 0.8}, {name: school, class: education, count: 2, load: 0.05, every: 2, rhythm: 1, minutes: 5}]
`)
	if f := figure(t, r, fleet.Forecasts); !f.OK {
		t.Errorf("%+v", f)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("hosts: [{count: 3, online: {from: 3}}]\nprojects: [{names: 3, check: bound}]"))
	f.Add([]byte("carbon: {DE: 1}\nfloors: {civic: 0.7}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := fleet.Parse(b)
		if err != nil {
			return
		}
		s.Days = 1 // and small enough that it takes no longer than a test may
		for i := range s.Hosts {
			h := &s.Hosts[i]
			h.Count, h.Cores, h.Speed = min(h.Count, 2), min(h.Cores, 2), min(h.Speed, 2)
		}
		for i := range s.Projects {
			p := &s.Projects[i]
			p.Count, p.Names, p.Parts, p.Jobs = min(p.Count, 2), min(p.Names, 2), min(p.Parts, 2), min(p.Jobs, 2)
			p.Minutes = max(p.Minutes, 30)
			if p.Every > 0 {
				p.Every = max(p.Every, 2)
			}
		}
		if _, err := fleet.Run(t.Context(), s, func(uint64, uint64) {}); err != nil {
			t.Fatal(err)
		}
	})
}
