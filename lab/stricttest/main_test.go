package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/slow"
)

func TestWhatFailsARun(t *testing.T) {
	slow.Test(t)
	for flags, says := range map[string]string{
		"-run Passes/inner":            "<nil>",
		"-skip Fails|LacksATool":       "<nil>",
		"-run Passes|Renamed":          `matches "Renamed" passed`,
		"-run Passes/renamed":          `matches "Passes/renamed" passed`,
		"-run Passes|Optional":         `matches "Optional" passed`,
		"-run Passes -skip TestIsGone": `matches "TestIsGone" exists`,
		"-skip Fails":                  "TestLacksATool could not run",
		"-skip LacksATool":             "the reason for the failure",
	} {
		var out strings.Builder
		err := run("../../.ci/skips.txt", strings.Fields("go test ./testdata "+flags), &out)
		if got := fmt.Sprint(&out, err); !strings.Contains(got, says) || (err == nil) != (says == "<nil>") {
			t.Errorf("%s: got %s, want %s", flags, got, says)
		}
	}
}

// go test attributes the last words of a dying process, such as a race report, to the test that ended last.
func TestOutputAfterAPassedTestIsShown(t *testing.T) {
	events := `{"Action":"output","Package":"p","Test":"TestA","Output":"a log line\n"}
		{"Action":"output","Package":"p","Test":"TestA","Output":"--- PASS: TestA (0.00s)\n"}
		{"Action":"output","Package":"p","Test":"TestA","Output":"WARNING: DATA RACE\n"}
		{"Action":"pass","Package":"p","Test":"TestA"}`
	var out strings.Builder
	if _, err := follow(strings.NewReader(events), nil, &out); err != nil || out.String() != "WARNING: DATA RACE\n" {
		t.Errorf("printed %q, and returned %v", &out, err)
	}
}
