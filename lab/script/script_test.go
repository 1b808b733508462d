package script_test

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/script"
)

// wednesday is in the week of a script, and a time of day long after it was begun.
func wednesday(hour, minute int) time.Time {
	return time.Date(2026, 11, 25, hour, minute, 0, 0, time.UTC)
}

func example(t *testing.T, name string) *script.Script {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../../examples/machines", name))
	if err != nil {
		t.Fatal(err)
	}
	s, err := script.Parse(b, time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A day of an office laptop, as the client feels it and decides by it.
func TestOfficeLaptop(t *testing.T) {
	s := example(t, "office-laptop.yaml")
	rules := plan.Rules{Cores: 2, Memory: 1 << 30, Projects: plan.Projects{AllowAll: true}, When: plan.Conditions{
		HeedUser: true, Grace: 3 * time.Minute, Battery: plan.OnlyMains, Load: 50, Heat: 90, Programs: []string{"zoom", "blender"},
	}}
	for _, c := range []struct {
		at    time.Time
		power script.Power
		says  plan.Code
	}{
		{wednesday(3, 0), script.Asleep, plan.CodeCalling},
		{wednesday(9, 0), script.On, plan.CodeInUse},
		{wednesday(10, 2), script.On, plan.CodeInUse},
		{wednesday(10, 3), script.On, plan.CodeCalling},
		{wednesday(11, 0), script.On, plan.CodePrograms},
		{wednesday(12, 30), script.On, plan.CodeCalling},
		{wednesday(20, 0), script.On, plan.CodeBattery},
	} {
		d := plan.Decide(c.at, rules, plan.Machine{Cores: 4, Senses: s.Feel(c.at, &rules.When)}, plan.Queue{})
		if got := s.At(c.at); got.Power != c.power || d.Reason.Code != c.says {
			t.Errorf("%s: power %d, %s; want %d, %s", c.at.Format("Mon 15:04"), got.Power, d.Reason.Text, c.power, c.says)
		}
	}
	if got := s.Next(wednesday(12, 0)); !got.Equal(wednesday(13, 0)) {
		t.Errorf("after lunch begins, the next change is at %s", got)
	}
	monday := time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC)
	if got := s.Next(monday.Add(-time.Minute)); !got.Equal(monday) {
		t.Errorf("the last change of a week is at %s", got)
	}
	if got, want := s.UsedAt(monday.Add(time.Hour)), monday.Add(-12*time.Hour); !got.Equal(want) {
		t.Errorf("on Monday at 1:00 it was last used at %s, want %s", got, want)
	}
}

// A day can pass in ten minutes; then it begins on Monday morning, and grace is shorter, too.
func TestPlay(t *testing.T) {
	s := example(t, "office-laptop.yaml")
	began := wednesday(3, 0)
	p := s.Play(began, 24*time.Minute) // an hour in a minute
	if !s.Play(wednesday(9, 0), 0).Awake(wednesday(9, 0)) || p.Awake(began) || !p.Awake(began.Add(time.Minute)) {
		t.Error("it is not on when the script says so")
	}
	lunch := began.Add(4*time.Minute + 30*time.Second)
	if got := p.Feel(lunch, &plan.Conditions{}).UsedAt; lunch.Sub(got) != 30*time.Minute {
		t.Errorf("at 12:30 it was last used %s ago", lunch.Sub(got))
	}
}

// Who watches a demonstration reads what changes, when it does.
func TestChangesAreTold(t *testing.T) {
	s, err := script.Parse([]byte("mon-tue:\n  9:00:  plugged in,   used\n  17:30: asleep"), time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	began := wednesday(9, 0)
	want := []struct {
		after time.Duration
		says  string
	}{{time.Minute, "Mon 09:00: plugged in, used"}, {570 * time.Second, "Mon 17:30: asleep"}, {25 * time.Minute, "Tue 09:00: plugged in, used"}}
	i := 0
	for when, says := range s.Play(began, 24*time.Minute).Changes(began) { // an hour takes a minute, from 8:00 on
		if got := when.Sub(began); got != want[i].after || says != want[i].says {
			t.Errorf("after %s: %q; want %+v", got, says, want[i])
		}
		if i++; i == len(want) {
			break
		}
	}
}

// A line for several days has its mistake once.
func TestMistakesAreToldOnce(t *testing.T) {
	_, err := script.Parse([]byte("mon-sun:\n  8:00: usd"), time.UTC)
	if err == nil || strings.Count(err.Error(), "line 2") != 1 {
		t.Errorf("got %v, want one mistake", err)
	}
}

// A home with panels on its roof: tasks wait for clean power, or for the sun, as on a real machine.
func TestGreenHome(t *testing.T) {
	s := example(t, "green-home.yaml")
	below := plan.Conditions{Power: plan.Power{Below: 200}}
	best := plan.Conditions{Power: plan.Power{Hours: 3}}
	sun := plan.Conditions{Power: plan.Power{Surplus: 300}}
	for _, c := range []struct {
		at   time.Time
		when plan.Conditions
		says plan.Code
	}{
		{wednesday(8, 0), below, plan.CodePower},
		{wednesday(11, 0), below, plan.CodeCalling},
		{wednesday(11, 0), best, plan.CodePower},
		{wednesday(13, 30), best, plan.CodeCalling},
		{wednesday(15, 0), best, plan.CodePower},
		{wednesday(8, 0), sun, plan.CodeSun},
		{wednesday(13, 0), sun, plan.CodeCalling},
	} {
		rules := plan.Rules{Cores: 2, Memory: 1 << 30, Projects: plan.Projects{AllowAll: true}, When: c.when}
		d := plan.Decide(c.at, rules, plan.Machine{Cores: 4, Senses: s.Feel(c.at, &rules.When)}, plan.Queue{})
		if d.Reason.Code != c.says {
			t.Errorf("%s: %s; want %s", c.at.Format("15:04"), d.Reason.Text, c.says)
		}
	}
	began := wednesday(3, 0)
	p := s.Play(began, 24*time.Minute) // from 8:00 on, an hour in a minute
	if next := p.Feel(began, &below).Grid.Next; next.Sub(began) != 2*time.Minute {
		t.Errorf("power is clean at 10:00, which comes in %s", next.Sub(began))
	}
	if grams, from := p.Intensity(began); grams != 320 || from == "" {
		t.Errorf("%d g, from %s", grams, from)
	}
	calm := example(t, "home-desktop.yaml")
	if g := calm.Feel(began, &below).Grid; g.Known || !strings.Contains(g.Missing, "power 120 g") {
		t.Errorf("a script that says nothing of power: %+v", g)
	}
}

func TestExamplesAreReadable(t *testing.T) {
	for name, want := range map[string]script.State{
		"home-desktop.yaml": {Used: true, Charge: 100, Load: 95, Heat: 84, Programs: []string{"blender"}},
		"on-the-road.yaml":  {Power: script.Off, Charge: 80, Heat: 45},
	} {
		if got := example(t, name).At(wednesday(19, 30)); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: on Wednesday at 19:30 it is %+v, want %+v", name, got, want)
		}
	}
}

// Mistakes are named with their lines, all at once.
func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "the script is empty",
		"[1, 2]":                              "expected days",
		"always: {8:00: on}":                  `line 1: "always" is not a day or range of days`,
		"mon 8-9: {8:00: on}":                 "is not a day or range of days",
		"mon: asleep":                         "expected times",
		"mon: {25:00: on}":                    `"25:00" is not a time of day`,
		"mon:\n  8:00: usd, battery 120 %":    `line 2: "usd" is not known; did you mean "used"?`,
		"mon: {8:00: battery 120 %}":          "want a number from 0 to 100, as in: battery 50 %",
		"mon: {8:00: ends zoom}":              "that program is not running",
		"mon: {8:00: [on]}":                   "expected what changes then",
		"mon-tue: {8:00: on}\ntue: {8:00: x}": "the same time also appears on line 1",
	} {
		if _, err := script.Parse([]byte(text), time.UTC); !errors.Is(err, script.ErrScript) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("mon-fri:\n  8:30: on, used, battery 80 %, runs x\n  9:00: ends x")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := script.Parse([]byte(text), time.UTC)
		if err != nil {
			return
		}
		at := wednesday(12, 0)
		for range 20 {
			s.At(at)
			s.UsedAt(at)
			next := s.Next(at)
			if !next.After(at) {
				t.Fatalf("after %s comes %s", at, next)
			}
			at = next
		}
	})
}
