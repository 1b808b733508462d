package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// shortScripts returns the lines of the scripts that .ci/run runs on every commit, up to where they need -long.
func shortScripts(t *testing.T) string {
	files, err := filepath.Glob("testdata/script/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	var short strings.Builder
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines, _, _ := strings.Cut(string(script), "\n-- ")
		if !strings.HasPrefix(filepath.Base(file), "environment") { // a short check passes -long to these
			lines, _, _ = strings.Cut(lines, "\n[!long] s") // skip or stop
		}
		short.WriteString(lines + "\n")
	}
	return regexp.MustCompile(`(?m)^\[long\].*|.* --help.*`).ReplaceAllString(short.String(), "")
}

// Help and refusals do not count.
func TestEveryCommandRunsInAShortScript(t *testing.T) {
	parser, err := newParser(&commands{}, new(bytes.Buffer), new(bytes.Buffer), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	scripts := shortScripts(t)
	for _, leaf := range parser.Model.Leaves(true) {
		command, _, _ := strings.Cut(leaf.FullPath(), " <")
		if command == "sheaf demo" { // it has a check of its own, faults:demo
			continue
		}
		typed := regexp.QuoteMeta(command) + `( |'|$)`
		if leaf.Parent.DefaultCmd == leaf {
			typed += `|` + regexp.QuoteMeta(leaf.Parent.FullPath()) + `( -|$)`
		}
		if !regexp.MustCompile(`(?m)^(\[\S+\] )*(exec|says|settles|exits [356]) (.* )?(` + typed + `)`).MatchString(scripts) {
			t.Errorf("no short script runs %s", command)
		}
	}
}
