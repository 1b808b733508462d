package rules_test

import (
	"errors"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// here is a machine with four processors that feels everything.
var here = &plan.Machine{Cores: 4, Senses: plan.Senses{Known: plan.AllSenses}}

// TestWhatIsLeftOutIsSafe: a file without a line means what the standard preset says, and no project.
func TestWhatIsLeftOutIsSafe(t *testing.T) {
	usual := settings.Usual(here)
	if usual.Cores != 2 || usual.Memory != 1<<30 || usual.When.Battery != plan.OnlyMains || usual.When.CoresInUse != 1 || !usual.When.Unmetered || usual.AllowAll {
		t.Fatalf("a new client has %+v", usual)
	}
	usual.AllowAll = true
	whole := string(rules.Encode(usual))
	for line := range strings.Lines(whole) {
		for what, text := range map[string]string{"without": "", "as a comment": "# " + line} {
			want := usual
			if strings.HasPrefix(line, "projects:") {
				want.AllowAll = false
			}
			if r, err := rules.Parse([]byte(strings.Replace(whole, line, text, 1)), here); err != nil || !reflect.DeepEqual(r, want) {
				t.Errorf("%s %.30q: %+v, %v", what, line, r, err)
			}
		}
	}
	earlier := "others_percent: any # of the processors that other programs may take; above, no task runs"
	if r, err := rules.Parse([]byte(earlier), here); err != nil || r.When.Load != plan.AllLoad {
		t.Errorf("where tasks made way they do not any more: %+v, %v", r, err)
	}
	if r, err := rules.Parse([]byte("network_mib_per_day: 0\nothers_percent: 0"), here); err != nil || r.When.Volume != 0 || r.When.Load != 0 {
		t.Errorf("0 in a file is any: %+v, %v", r, err)
	}
	usual.AllowAll = false
	if r, err := rules.Parse(nil, here); err != nil || !reflect.DeepEqual(r, usual) {
		t.Errorf("an empty file: %+v, %v", r, err)
	}
}

func TestRulesComeBackAsTheyWere(t *testing.T) {
	for name, r := range map[string]plan.Rules{
		"nothing":               {},
		"all":                   {Projects: plan.Projects{AllowAll: true}, Cores: 4, Memory: 2 << 30, Finishing: true},
		"some":                  {Projects: plan.Projects{Allow: []string{"primes", "digits"}, Native: []string{"digits"}}, Cores: 1, Memory: 64 << 20, Paused: true},
		"a while":               {Projects: plan.Projects{Allow: []string{"primes"}}, Paused: true, PausedUntil: time.Date(2026, 12, 20, 18, 0, 0, 0, time.UTC)},
		"weights":               {Projects: plan.Projects{Allow: []string{"primes", "digits"}, Weights: map[string]int{"primes": 3, "digits": 1}}, Cores: 1},
		"all, and more for one": {Projects: plan.Projects{AllowAll: true, Weights: map[string]int{"primes": 100}}, Cores: 1},
		"when": {Cores: 2, When: plan.Conditions{
			HeedUser: true, CoresInUse: 1, Grace: 90 * time.Minute, Battery: 40, Load: 25, Heat: 80, Programs: []string{"blender", "x.bin"},
			Hours: []plan.Hours{{First: time.Monday, Last: time.Friday, From: 19 * 60, To: 7 * 60}, {First: time.Saturday, Last: time.Sunday, To: plan.EndOfDay}},
		}},
		"odd names": {Cores: 1, When: plan.Conditions{Programs: []string{"- x", "-", "a- b", "true", "1.0"}}},
		"on mains":  {Cores: 2, When: plan.Conditions{Battery: plan.OnlyMains, Unmetered: true, Volume: 500}},
	} {
		path := filepath.Join(t.TempDir(), rules.FileName)
		if err := rules.Save(path, r, here); err != nil {
			t.Fatal(err)
		}
		if got, err := rules.Load(path, here); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%s: got %+v, %v, want %+v from\n%s", name, got, err, r, rules.Encode(r))
		}
	}
	if _, err := rules.Load(filepath.Join(t.TempDir(), "none"), here); !rules.Missing(err) {
		t.Errorf("no file: %v", err)
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"projcts: all":                            `line 1: "projcts" is not a known key; did you mean "projects"?`,
		"cores: many":                             `line 1: cores: invalid value "many": expected a whole number`,
		"projects: [a b]":                         "allowed projects",
		"native: [digits]":                        "is not allowed",
		"paused: soon":                            "expected yes, no, or an end time",
		"cores: 1\ncores: 2":                      `line 2: "cores" is given twice`,
		"finishing: 1":                            "expected yes or no",
		"projects: [all]":                         "all cannot be part of a list",
		"projects: {a: 1}":                        "expected a list of projects",
		"memory_mib: -1":                          "memory_mib",
		"cores_in_use: few":                       "expected a whole number, or any",
		"on_battery: 101":                         "expected yes, no, or a percentage",
		"keep_awake: any":                         "expected yes or no",
		"metered: perhaps":                        "expected yes or no",
		"hours: [mon-fri 19-7, noon]":             `cannot parse the hours "noon"`,
		"unless_running: {a: 1}":                  "expected programs that pause all tasks",
		"projects: [a]\nweights: 3":               `line 2: weights: found the number 3, expected projects and their weights`,
		"projects: [a]\nweights: {a: much}":       `line 2: weights: a: found the text "much", expected a whole number from 1 to 100`,
		"projects: [a]\nweights:\n  a: 0":         "line 3: weights: a: invalid weight 0",
		"projects: [a]\nweights:\n  a: 1\n  b: 2": `line 4: weights: the project "b" is not allowed`,
		"projects: [a]\nweights: {a: 1, a: 2}":    "given twice",
		"\tcores: 1":                              "indent with spaces, not with tabs",
		strings.Repeat("#", 1<<20) + "\n":         "but the limit is 1 MiB",
	} {
		if _, err := rules.Parse([]byte(text), here); !errors.Is(err, rules.ErrRules) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(rules.Encode(plan.Rules{Projects: plan.Projects{Allow: []string{"primes"}}, Cores: 2, Memory: 1 << 30}))
	f.Add([]byte("projects: all\nweights: {a: 3, b-c: 1}"))
	f.Add([]byte("projects: all\npaused: 2026-12-20T18:00:00Z"))
	f.Add([]byte("hours: [22:30-06:05, sat 0:01-24:00]"))
	f.Add([]byte("cores_in_use: 0\non_battery: 50\nhours: [mon-fri 19-7, sat]\nin_use_for: 1h3m"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := rules.Parse(b, here)
		if err != nil {
			return
		}
		if again, err := rules.Parse(rules.Encode(r), here); err != nil || !reflect.DeepEqual(again.Allow, r.Allow) || again.Cores != r.Cores || !reflect.DeepEqual(again.Weights, r.Weights) || again.Paused != r.Paused {
			t.Errorf("%q gives %+v, and written again %+v, %v", b, r, again, err)
		}
	})
}
