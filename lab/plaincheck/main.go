// Command plaincheck reports statements that do more than one thing, in the Go code that has been added since a commit:
//
//	go run ./lab/plaincheck COMMIT
//
// Run it in the root of a checkout. Uncommitted changes count, in the files that git knows.
package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: plaincheck COMMIT")
		os.Exit(2)
	}
	problems, err := check(os.Args[1])
	if err != nil {
		problems = append(problems, "plaincheck: "+err.Error())
	}
	if len(problems) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

func check(base string) (problems []string, err error) {
	git := exec.Command("git", "diff", "--unified=0", "--find-renames", "--no-prefix", "--no-color", "--no-ext-diff", base, "--", "*.go", ":!*/testdata/*")
	git.Stderr = os.Stderr
	diff, err := git.Output()
	if err != nil {
		return nil, err
	}
	added := addedLines(diff)
	positions := token.NewFileSet()
	for _, name := range slices.Sorted(maps.Keys(added)) {
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for node := range ast.Preorder(file) {
			line := positions.Position(node.Pos()).Line
			problem := problemOf(node)
			if problem != "" && added[name].has(line) {
				problems = append(problems, fmt.Sprintf("%s:%d: %s", name, line, problem))
			}
		}
	}
	return problems, nil
}

// hunk is a run of added lines.
type hunk struct{ first, count int }

type hunks []hunk

func (all hunks) has(line int) bool {
	return slices.ContainsFunc(all, func(h hunk) bool { return h.first <= line && line < h.first+h.count })
}

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// addedLines reads a diff that has no lines of context.
func addedLines(diff []byte) map[string]hunks {
	added := map[string]hunks{}
	var name string
	for line := range bytes.Lines(diff) {
		if rest, ok := bytes.CutPrefix(line, []byte("+++ ")); ok {
			name = string(bytes.TrimSpace(rest))
		}
		header := hunkHeader.FindStringSubmatch(string(line))
		if header == nil || header[2] == "0" {
			continue
		}
		first, _ := strconv.Atoi(header[1])
		count, _ := strconv.Atoi(header[2]) // it is left out if it is 1
		added[name] = append(added[name], hunk{first, max(count, 1)})
	}
	return added
}
