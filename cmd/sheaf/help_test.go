package main

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

func TestJoinNegative(t *testing.T) {
	for _, c := range [][2]string{
		{"job list --limit -1 --json", "job list --limit=-1 --json"},
		{"client -v --cores -1", "client -v --cores=-1"},
		{"task run --work=5 -3 -- --x -1", "task run --work=5 -3 -- --x -1"},
	} {
		if got := joinNegative(strings.Fields(c[0])); !reflect.DeepEqual(got, strings.Fields(c[1])) {
			t.Errorf("%s: got %q, want %s", c[0], got, c[1])
		}
	}
}

// README.md says so.
func TestEveryCommandHasAnExample(t *testing.T) {
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, leaf := range parser.Model.Leaves(true) {
		if node := (*kong.Node)(leaf); !strings.Contains(node.Detail, "Example") || !strings.Contains(node.Detail, "\n    "+strings.Split(node.FullPath(), " <")[0]) {
			t.Errorf("%s has no example", node.FullPath())
		}
	}
}

// Advice is for the client that was asked about, and can be typed as it stands.
func TestAdviceNamesTheClientThatIsMeant(t *testing.T) {
	for _, c := range []struct{ data, text, want string }{
		{filepath.Join(userdir.Data(), "client"), "To resume: sheaf client resume", "To resume: sheaf client resume"},
		{"", "Start it with: sheaf client", "Start it with: sheaf client"},
		{"/b", "Start it with: sheaf client", "Start it with: sheaf client --data /b"},
		{"/b", "sheaf client allow PROJECT, then sheaf client", "sheaf client allow --data /b PROJECT, then sheaf client --data /b"},
		{"/b", "Start one with: sheaf client --join URL", "Start one with: sheaf client --data /b --join URL"},
		{"/my files", "At any time: sheaf client set hours=", "At any time: sheaf client set --data " + terminal.ShellWord("/my files") + " hours="},
		{"/b", "sudo sheaf client pause --data /c; sheaf client uninstall", "sudo sheaf client pause --data /c; sheaf client uninstall"},
	} {
		if got := (&app{Rewrite: desktop.AimAt(c.data)}).Rewritten(c.text); got != c.want {
			t.Errorf("%q: got %q, want %q", c.data, got, c.want)
		}
	}
}

// A command's own part of the grammar says the same of it as all of it does.
func TestPartOfTheGrammar(t *testing.T) {
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	help := func(p *kong.Kong, words []string) string {
		out.Reset()
		p.Stdout, p.Stderr = &out, &out
		_, _ = p.Parse(append([]string{"--help"}, words...)) // it goes on after the help, since nothing ends it
		return out.String()
	}
	for commands := slices.Clone(parser.Model.Children); len(commands) > 0; commands = append(commands[1:], commands[0].Children...) {
		words := strings.Fields(commands[0].FullPath())[1:]
		grammar, json := grammarFor(append([]string{"--json"}, words...))
		part, err := newParser(grammar, &out, &out, func(int) {})
		if err != nil {
			t.Fatalf("%s: %v", words, err)
		}
		if len(part.Model.Children) != 1 || *json {
			t.Errorf("%s: the grammar is %T", words, grammar)
		}
		if got, want := help(part, words), help(parser, words); got != want || !strings.Contains(got, words[0]) {
			t.Errorf("%s: its help is\n%s\nwant\n%s", words, got, want)
		}
	}
	for _, args := range [][]string{nil, {"--help"}, {"jbo"}, {"json"}} {
		if grammar, _ := grammarFor(args); grammar == nil {
			t.Error("no grammar")
		} else if _, whole := grammar.(*commands); !whole {
			t.Errorf("%q: the grammar is %T, want all of it", args, grammar)
		}
	}
}

// The first help fits a screen, and names only commands that there are.
func TestFirstHelp(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(firstHelp), "\n")
	if len(lines) > 40 {
		t.Errorf("it has %d lines", len(lines))
	}
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		if len([]rune(line)) > 80 {
			t.Errorf("%q is wider than a screen", line)
		}
		if command, ok := strings.CutPrefix(line, "  sheaf "); ok && !strings.Contains(line, "sheaf help") {
			name, _, _ := strings.Cut(command, "  ")
			if found, err := kong.Trace(parser, strings.Fields(name)); err != nil || found.Error != nil {
				t.Errorf("%s: %v, %v", name, err, found.Error)
			}
		}
	}
}

// Every text of a help belongs to a command.
func TestHelpTextsNameCommands(t *testing.T) {
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, heading := range regexp.MustCompile(`(?m)^== (.*)$`).FindAllStringSubmatch(helpTexts, -1) {
		if found, err := kong.Trace(parser, strings.Fields(heading[1])); err != nil || found.Error != nil {
			t.Errorf("there is no command %s", heading[1])
		}
	}
}

// A command that takes --sample hands over results. The Python package's tests try job stream.
func TestEveryWayToResultsIsTried(t *testing.T) {
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile("testdata/script/sample_every_way.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, leaf := range parser.Model.Leaves(false) {
		command, _, _ := strings.Cut(leaf.FullPath(), " <")
		checks := slices.ContainsFunc(leaf.Flags, func(f *kong.Flag) bool { return slices.Contains(f.Envs, "SHEAF_SAMPLE") })
		if checks && command != "sheaf job stream" && !bytes.Contains(script, []byte("\nexits 6 "+command+" ")) {
			t.Errorf("sample_every_way.txt does not try %s", command)
		}
	}
}
