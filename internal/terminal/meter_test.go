package terminal_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestPOSIXWord(t *testing.T) {
	for word, want := range map[string]string{
		"0.05": "0.05", "-9": "-9", "": "''", "a b": "'a b'", "it's": `'it'\''s'`, "$(rm)": "'$(rm)'", "\x1b[2J": "'\uFFFD[2J'",
	} {
		if got := terminal.POSIXWord(word); got != want {
			t.Errorf("%q: got %s, want %s", word, got, want)
		}
	}
}

// Whoever watches a job that nobody computes is told why: once, and when it
// changes; on a terminal in whole, however long it is.
func TestMeterSaysWhatAJobWaitsFor(t *testing.T) {
	var b bytes.Buffer
	m := terminal.NewJobMeter(&terminal.Terminal{Stdout: &b})
	level := protocol.LevelView{Tasks: 50}
	for _, why := range []string{"Nobody is here.", "Nobody is here.", "Somebody is."} {
		m.Show(protocol.JobView{Levels: []protocol.LevelView{level}, WaitsFor: why})
	}
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	if len(lines) != 3 || !strings.HasSuffix(lines[1], "  Nobody is here.") || !strings.HasSuffix(lines[2], "  Somebody is.") {
		t.Errorf("got %q, want the level, and each reason once", lines)
	}
	b.Reset()
	m = terminal.NewJobMeter(&terminal.Terminal{Stdout: &b})
	m.Width = 40
	why := strings.TrimSpace(strings.Repeat("each word of it counts ", 9))
	m.Show(protocol.JobView{Levels: []protocol.LevelView{level}, WaitsFor: why})
	if got := strings.Join(strings.Fields(b.String()), " "); !strings.HasSuffix(got, why) {
		t.Errorf("a terminal shows %q, want all of %q", got, why)
	}
}

// A level that stands still is told once.
func TestMeterRepeatsNothing(t *testing.T) {
	var b bytes.Buffer
	m := terminal.NewJobMeter(&terminal.Terminal{Stdout: &b})
	done := protocol.LevelView{Tasks: 50, Begun: 50, Released: 50}
	m.Show(protocol.JobView{Levels: []protocol.LevelView{done}})
	m.Show(protocol.JobView{Levels: []protocol.LevelView{done, {Level: 1, Tasks: 4}}})
	m.Show(protocol.JobView{Levels: []protocol.LevelView{done, {Level: 1, Tasks: 4, Begun: 4}}})
	if got := strings.Count(b.String(), "tasks: 50 of 50 final"); got != 1 {
		t.Errorf("got %d lines about the tasks, want 1:\n%s", got, &b)
	}
	if got := strings.Count(b.String(), "reduction 1:"); got != 2 {
		t.Errorf("got %d lines about the reduction, want 2:\n%s", got, &b)
	}
}

func TestWindowsWord(t *testing.T) {
	for word, want := range map[string]string{
		`C:\Users\ada\out`:    `C:\Users\ada\out`,
		`C:\Users\Zoë O'Neil`: `"C:\Users\Zoë O'Neil"`,
		"":                    `""`,
		"a,b":                 `"a,b"`,
		"@args":               `"@args"`,
		"a&b":                 `"a&b"`,
		"$(calc)'’":           "'$(calc)''’’'",
		"a”; calc":            "'a”; calc'",
	} {
		if got := terminal.WindowsWord(word); got != want {
			t.Errorf("WindowsWord(%q) = %s, want %s", word, got, want)
		}
	}
}
