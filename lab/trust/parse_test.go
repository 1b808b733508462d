package trust_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/scenario"
	"github.com/sheafgrid/sheaf/lab/trust"
)

// whole has every field, each with another value than it has by itself.
const whole = `
hosts: 1_000
tasks: 1e5
epsilon: 1e-2
seed: 7
referee: {share: 0.0005}
output_bits: 1
segments: 64
check: {replicate: 3}
abandon_rate: 0.1
audit_delay: 2.5
speed: {heavy_tail: 5}
honest: {results: 8, share: 0.7}
sample: bound
publisher_cores: 16
extreme_rows: 2
task_seconds: 0.5
groups:
  - name: everything
    share: 0.2
    cheat: 0.5
    answers: own
    targets: {every: 10}
    wake: {between: [10, 100]}
    lifetime: {mean: 12}
    joins: 0.25
    leaves: 0.75
    fastest: true
    networks: 3
    drift: {high: 0.05, low: 0.01, every: 50}
    returns_only_mates: true
    reads_strata: true
    engine: other
    aims_at: floor
  - {wake: 60, lifetime: {results: 5}}
`

func TestParse(t *testing.T) {
	plain := trust.Group{Name: "ring", Share: 0.1, Cheat: 0.1, Common: true, Every: 1, Leaves: 1}
	later := plain
	later.Wake, later.Lifetime.Results = [2]int{60, 60}, 5
	honest := trust.Default()
	honest.Honest = trust.Leaving{Results: 8, Share: 0.7}
	grouped := trust.Default()
	grouped.Groups = []trust.Group{plain}
	bounded := trust.Default()
	bounded.Epsilon, bounded.Check.Kind = 0.01, trust.Bound
	absent := trust.Default()
	absent.Publisher.Absent, absent.Referee = true, 0
	all := trust.Scenario{
		Hosts: 1000, Tasks: 100_000, Epsilon: 0.01, Seed: 7, Referee: 0.0005, OutputBits: 1, Segments: 64,
		Check: trust.Check{Kind: trust.Replicated, Replicate: 3}, Abandon: 0.1, AuditDelay: 2.5, HeavyTail: 5, Honest: honest.Honest,
		Publisher: trust.Publisher{Sample: trust.BoundSample, Cores: 16, ExtremeRows: 2}, TaskSeconds: 0.5,
		Groups: []trust.Group{{
			Name: "everything", Share: 0.2, Cheat: 0.5, Every: 10, Wake: [2]int{10, 100}, Lifetime: trust.Lifetime{Mean: 12}, Joins: 0.25, Leaves: 0.75,
			Fastest: true, Networks: 3, Drift: trust.Drift{High: 0.05, Low: 0.01, Every: 50}, ReturnsOnlyMates: true, ReadsStrata: true, OtherEngine: true,
			Aim: trust.AimAtFloor,
		}, later},
	}
	for _, k := range []struct {
		text string
		want trust.Scenario
	}{
		{"hosts: 10000\ntasks: 1000000", trust.Default()},
		{
			`{referee: full, output_bits: 256, segments: 0, check: default, abandon_rate: 0, audit_delay: 1, speed: uniform, honest: {lifetime: none}, groups: []}`,
			trust.Default(),
		},
		{"honest: none", trust.Default()},
		{"honest: {lifetime: {results: 8, share: 0.7}}", honest},
		{"groups: [{}]", grouped},
		{"groups: [{name: ring, answers: common, targets: all, wake: 0, lifetime: none, fastest: false, networks: many, drift: none, engine: same}]", grouped},
		{"epsilon: 0.01", bounded},
		{"publisher: absent", absent},
		{whole, all},
	} {
		got, err := trust.Parse([]byte(k.text))
		if err != nil {
			t.Errorf("%s: %v", k.text, err)
		} else if !reflect.DeepEqual(*got, k.want) {
			t.Errorf("%s:\ngot  %+v\nwant %+v", k.text, *got, k.want)
		}
	}
}

func TestParseMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   `the file is empty`,
		"# nothing":                          `the file is empty`,
		"hots: 5":                            `line 1: "hots" is not a known key; did you mean "hosts"?`,
		"tasks: 5\nhosts: many":              `line 2: hosts: found the text "many", expected a whole number from 1 to 1000000`,
		"hosts: 0":                           `hosts: 0 is out of range; expected 1 to 1000000`,
		"hosts: 1.5":                         `expected a whole number`,
		"hosts: .nan":                        `expected a whole number`,
		"hosts: 5\nhosts: 6":                 `line 2: "hosts" is given twice`,
		"epsilon: 0":                         `epsilon: found the number 0, expected a number from 0.000001 to 0.1`,
		"referee: some":                      `expected full, none or {share: 0.0005}`,
		"referee: {}":                        `referee: share is missing`,
		"check: {replicate: 0}":              `check.replicate: 0 is out of range; expected 1 to 15`,
		"check: {replicat: 2}":               `"check.replicat" is not a known key; did you mean "replicate"?`,
		"check: twice":                       `expected default, bound, boinc or {replicate: 2}`,
		"publisher: asleep":                  `expected absent or waits`,
		"{publisher: absent, referee: full}": `nobody referees a job whose publisher is absent`,
		"sample: large":                      `expected default, bound or off`,
		"groups: [{aims_at: all}]":           `expected none, floor or full`,
		"speed: fast":                        `expected uniform or {heavy_tail: 5}`,
		"speed: {heavy_tail: 1}":             `expected a number from 1.2`,
		"honest: [1]":                        `honest: found a list, expected none or {results: 8, share: 0.7}`,
		"honest: {lifetime: short}":          `honest.lifetime: found the text "short"`,

		"groups: {name: ring}":                 `groups: found a mapping, expected a list`,
		"groups: [ring]":                       `groups[0]: found the text "ring", expected a mapping`,
		"groups:\n- name: a\n- share: 2":       `line 3: groups[1].share: found the number 2`,
		"groups: [{share: 0.6}, {share: 0.6}]": `their shares add up to 1.2 of all hosts`,
		"groups: [{answers: wrong}]":           `expected common or own`,
		"groups: [{targets: {every: 0}}]":      `groups[0].targets.every: 0 is out of range`,
		"groups: [{targets: some}]":            `expected all or {every: 10}`,
		"groups: [{wake: {between: [5]}}]":     `expected two numbers, such as [0, 100]`,
		"groups: [{wake: {between: [5, 1]}}]":  `1 is out of range; expected 5 to`,

		"groups: [{lifetime: {results: 5, mean: 2}}]": `want either results or mean`,
		"groups: [{lifetime: 5}]":                     `expected none, {results: 5} or {mean: 12}`,
		"groups: [{joins: 0.5, leaves: 0.5}]":         `does not join until 0.5`,
		"groups: [{fastest: 1}]":                      `expected yes or no`,
		"groups: [{networks: few}]":                   `expected many, or a number of networks`,
		"groups: [{drift: up}]":                       `expected none or {high: 0.05, low: 0, every: 50}`,
		"groups: [{engine: v8}]":                      `expected other or same`,

		"groups: &a [*a]":         `&a is a YAML anchor`,
		"hosts: 5\n---\nhosts: 6": `a second YAML document begins here`,
		"hosts: [":                `invalid YAML`,
		"- hosts":                 `found a list, expected a mapping with the keys hosts, tasks`,

		"a: 1\nb: 2\n" + strings.Repeat("z{}: 1\n", 100): `is given twice`,
	} {
		_, err := trust.Parse([]byte(text))
		if !errors.Is(err, scenario.Err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// Whatever a file says, it is refused or can be run.
func FuzzParse(f *testing.F) {
	f.Add([]byte(whole))
	f.Add([]byte("groups: [{}]"))
	f.Add([]byte("publisher: absent\ngroups: [{share: 1, aims_at: full, lifetime: {results: 3}}]"))
	f.Add([]byte("referee: none\ncheck: boinc"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := trust.Parse(b)
		if err != nil {
			return
		}
		s.Hosts, s.Tasks = min(s.Hosts, 5), min(s.Tasks, 10) // as long as a test may take
		w, err := trust.New(s)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Run(t.Context(), func(uint64, uint64) {}); err != nil {
			t.Fatal(err)
		}
	})
}
