package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The scripts that TestGuide runs on Windows use every command and setting that the volunteer's guide shows.
func TestScriptsCoverTheGuide(t *testing.T) {
	read := func(path string) string {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	guide := read("../../docs/use/volunteering.md") + read("../../docs/use/client.md") + read("../../docs/reference/client.md")
	scripts := read("testdata/guide.txt") + read("testdata/tray.txt")
	_, table, _ := strings.Cut(guide, "| command | what it does |")
	table, _, _ = strings.Cut(table, "\n\n")
	firstColumn := strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(table, -1), "")
	for pattern, text := range map[string]string{`sheaf client ([a-z]+)`: guide, "[ `\"]([a-z_]+)=": guide, "`(?:sheaf )?([a-z]+)": firstColumn} {
		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
		if len(matches) < 10 {
			t.Errorf("%s matches only %d times; has the guide's layout changed?", pattern, len(matches))
		}
		for _, m := range matches {
			if !regexp.MustCompile(`(?m)^[^#\n]*sheaf .*\b` + m[1] + `\b`).MatchString(scripts) {
				t.Errorf("no script in testdata uses %q", m[1])
			}
		}
	}
}
