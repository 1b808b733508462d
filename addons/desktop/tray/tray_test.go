package tray

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
)

func TestParse(t *testing.T) {
	for line, want := range map[string]Request{
		"":                              {Action: Run},
		"--data d --quit":               {Action: Quit, Dir: "d"},
		"--data d -- client run":        {Action: Run, Dir: "d", Args: []string{"client", "run"}},
		"--open":                        {Action: Open},
		"--open sheaf://join?cluster=x": {Action: Open, Link: "sheaf://join?cluster=x"},
		"--open sheaf:x --data d":       {},
		"--open --uninstall":            {},
		`--open sheaf:x"`:               {},
		"--open sheaf:x＂":               {},
		"--open file:x":                 {},
		"--data":                        {},
		"--quit now":                    {},
		"-- client run":                 {},
	} {
		got, err := Parse(strings.Fields(line))
		if !reflect.DeepEqual(got, want) || (err != nil) != (want.Action == "") {
			t.Errorf("%q: got %+v, %v", line, got, err)
		}
	}
}

// However Windows splits a link into arguments, it can only ask for the page to be opened.
func FuzzLink(f *testing.F) {
	f.Add("sheaf://join?cluster=x")
	f.Add("sheaf:x|--data|d|--|client|run|--allow|all")
	f.Fuzz(func(t *testing.T, link string) {
		r, err := Parse(strings.Split("--open|"+link, "|"))
		if err == nil && (!reflect.DeepEqual(r, Request{Action: Open, Link: link}) || link[0] == '-' || strings.ContainsAny(link, "\" \t")) {
			t.Errorf("got %+v", r)
		}
	})
}

func TestViews(t *testing.T) {
	for _, c := range []struct {
		status  control.Status
		state   State
		tooltip string
	}{
		{control.Status{Code: plan.CodeComputing, Busy: true, Text: "Running 2 tasks."}, Computing, "Sheaf is computing\nRunning 2 tasks."},
		{control.Status{Code: plan.CodeBattery, Text: "On\x00\nbattery."}, Waiting, "Sheaf is idle\nOn battery."},
		{control.Status{Busy: true, Rules: control.Rules{Paused: true}}, Paused, "Sheaf is paused\nRight-click to resume."},
	} {
		if v := viewOf(&c.status); v.State != c.state || v.Tooltip() != c.tooltip {
			t.Errorf("got state %s with %q, want %s with %q", v.State, v.Tooltip(), c.state, c.tooltip)
		}
	}
	long := viewOf(&control.Status{Text: strings.Repeat("🌾 ", 200)}).Tooltip()
	if len(utf16.Encode([]rune(long))) > maxTooltip || !strings.HasSuffix(long, "🌾…") {
		t.Errorf("a long text became %q", long)
	}
	if v := Look(t.Context(), t.TempDir()); v.Answers || v.State != Waiting {
		t.Errorf("without a client: %+v", v)
	}
}

func TestIconsAreCompleteAndDistinct(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range []State{Waiting, Computing, Paused, Failed} {
		ico := Icon(s)
		if end := binary.LittleEndian.Uint32(ico[14:]) + binary.LittleEndian.Uint32(ico[18:]); int(end) != len(ico) || seen[string(ico)] {
			t.Errorf("icon %s has %d of %d bytes, or is a duplicate", s, len(ico), end)
		}
		seen[string(ico)] = true
	}
}
