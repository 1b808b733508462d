package policyfile

import (
	"errors"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task/charter"
)

// What is printed is a file that says the same.
func TestPolicyFilesSayWhatThePolicyIs(t *testing.T) {
	want := charter.Default()
	want.Floors.Newcomer, want.Prices.Storage, want.Vouchers, want.Keep = 125, 7, 3, 730
	got, err := Read([]byte(Text(&want)), charter.Default())
	if err != nil || got != want {
		t.Errorf("%s\nis read as %+v, %v", Text(&want), got, err)
	}
	before := charter.Default()
	if rows := Changes(&before, &want); len(rows) != 4 || strings.Join(rows[0], " ") != "floors.newcomer 10% 12.5%" {
		t.Errorf("changes: %v", rows)
	}
}

func TestAPolicyKeepsOnlyTheDigestOfAnInvitation(t *testing.T) {
	const code = "tulip-4711-harbour"
	p, err := Read([]byte("boinc:\n  enabled: no\n  invitation: "+code+"\n  terms: |\n    \"Å\" # 1\n    李\n"), charter.Default())
	if err != nil || !p.BoincOff || !p.Invites(code) || p.Invites("") || p.BoincTerms != "\"Å\" # 1\n李" || strings.Contains(Text(&p), code) {
		t.Fatalf("got %+v, %v", p, err)
	}
	plain := charter.Default()
	for from, to := range map[*charter.Policy]*charter.Policy{&plain: &p, &p: &plain} {
		if got, err := Read([]byte(Text(to)), *from); err != nil || got != *to || len(Changes(from, to)) != 3 {
			t.Errorf("%s\nis read as %+v, %v", Text(to), got, err)
		}
	}
}

func TestMistakesInPolicyFilesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"":                            "the file is empty",
		"flors: {civic: 5%}":          `line 1: "flors" is not a known key; did you mean "floors"?`,
		"floors:\n  civc: 5%":         `line 2: "floors.civc" is not a known key; did you mean "civic"?`,
		"floors: {civic: 5}":          `floors.civic: the number 5 is invalid: it has no % sign; expected a share of the fleet`,
		"floors: {civic: -5%}":        "expected a share of the fleet",
		"floors: {civic: 0.25%}":      "expected a share of the fleet",
		"floors: {civic: 101%}":       "expected a share of the fleet",
		"floors: {civic: 80%}":        "the floors come to 96.0 %",
		"vouchers: 256":               "256 is out of range; expected 0 to 255",
		"vouchers: 0":                 "vouchers is 0, allowed are 1 to 10",
		"prices: {work_permille: -1}": "-1 is out of range; expected 0 to 4294967295",
		"keep: 0":                     "expected a whole number of days from 1d to 100y, or forever",
		"keep: 36h":                   "not a whole number of days",
		"keep: 101y":                  "out of range",
		"keep: 30":                    "has no unit",
		"boinc: {invitation: secret}": "use at least 16 random characters",
		"prices: [1]":                 "found a list, expected a mapping",
	} {
		got, err := Read([]byte(text), charter.Default())
		if err == nil || !strings.Contains(err.Error(), want) || !errors.Is(err, errInvalid) && !errors.Is(err, charter.ErrPolicy) {
			t.Errorf("%q: %+v, %v; want %q", text, got, err, want)
		}
	}
}
