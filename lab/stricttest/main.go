// Command stricttest runs go test for CI, and fails in the cases in which go test passes without testing:
//
//   - no test passed for one of the alternatives after -run, which must not be in parentheses;
//   - one of the alternatives after -skip names no test in the repository;
//   - a test was skipped for a reason that is not listed in the file SKIPS.
//
// Usage:
//
//	stricttest SKIPS go test ARGUMENTS...
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: stricttest SKIPS go test ARGUMENTS...")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(skipsFile string, command []string, out io.Writer) error {
	allowed, err := readSkips(skipsFile)
	if err != nil {
		return err
	}
	cmd := exec.Command(command[0], slices.Insert(slices.Clone(command[1:]), 1, "-json")...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	tests, err := follow(events, allowed, out)
	var passed []string
	for _, t := range tests {
		passed = append(passed, t.Test)
	}
	_, _ = io.Copy(out, events) // whatever follows an unreadable event
	return errors.Join(err, cmd.Wait(), note(tests), eachMatches(flagValue(command, "-run"), passed, "passed"), checkSkip(flagValue(command, "-skip")))
}

type test struct{ Package, Test string }

// note appends tests to the file that $PASSED_TESTS names, if any, so that CI can tell whether every test ran somewhere.
func note(passed []test) error {
	path := os.Getenv("PASSED_TESTS")
	if path == "" {
		return nil
	}
	var text strings.Builder
	for _, t := range passed {
		fmt.Fprintln(&text, t.Package, t.Test)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text.String())
	return errors.Join(err, file.Close())
}

func readSkips(path string) (*regexp.Regexp, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
	return regexp.Compile(strings.Join(lines, "|"))
}

func flagValue(command []string, name string) string {
	if i := slices.Index(command[:len(command)-1], name); i >= 0 {
		return command[i+1]
	}
	return ""
}

// ownOutput matches a test's output up to its result. Whatever follows comes from other goroutines, and may be the only
// sign of why the process died.
var ownOutput = regexp.MustCompile(`(?s:^.*)--- (PASS|SKIP): .*\n`)

// follow prints what go test would print without -json, and returns the tests that passed.
func follow(events io.Reader, allowed *regexp.Regexp, out io.Writer) (passed []test, problems error) {
	output := map[test][]byte{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct {
			test
			Action, Output string
		}
		if err := decoder.Decode(&e); err != nil {
			return passed, err
		}
		switch {
		case e.Test == "":
			if e.Output != "PASS\n" && !strings.HasPrefix(e.Output, "?") {
				fmt.Fprint(out, e.Output)
			}
		case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
			output[e.test] = append(output[e.test], e.Output...)
		case e.Action == "pass":
			passed = append(passed, e.test)
			fmt.Fprintf(out, "%s", ownOutput.ReplaceAll(output[e.test], nil))
			delete(output, e.test)
		case e.Action == "fail":
			fmt.Fprintf(out, "%s", output[e.test])
			delete(output, e.test)
		case e.Action == "skip":
			if !allowed.Match(output[e.test]) {
				problems = errors.Join(problems, fmt.Errorf("%s %s could not run:\n%s", e.Package, e.Test, output[e.test]))
			}
			fmt.Fprintf(out, "%s", ownOutput.ReplaceAll(output[e.test], nil))
			delete(output, e.test)
		}
	}
	for _, text := range output { // of tests that never ended
		fmt.Fprintf(out, "%s", text)
	}
	return passed, problems
}

// eachMatches checks that every alternative of a pattern selects one of the tests. An empty pattern selects any test.
func eachMatches(pattern string, tests []string, verb string) (problems error) {
	for alternative := range strings.SplitSeq(pattern, "|") {
		var levels []*regexp.Regexp
		for level := range strings.SplitSeq(alternative, "/") {
			re, err := regexp.Compile(level)
			if err != nil {
				return err
			}
			levels = append(levels, re)
		}
		if !slices.ContainsFunc(tests, func(test string) bool {
			names := strings.Split(test, "/")
			return len(names) >= len(levels) && slices.EqualFunc(levels, names[:len(levels)], (*regexp.Regexp).MatchString)
		}) {
			problems = errors.Join(problems, fmt.Errorf("no test that matches %q %s", alternative, verb))
		}
	}
	return problems
}

// checkSkip looks in the sources, since go test does not report what -skip leaves out.
func checkSkip(pattern string) error {
	if pattern == "" {
		return nil
	}
	functions, err := exec.Command("git", "grep", "-hoE", "^func Test[A-Za-z0-9_]*").Output()
	if err != nil {
		return fmt.Errorf("listing the tests: %w", err)
	}
	tests := strings.Fields(strings.ReplaceAll(string(functions), "func ", ""))
	scripts, _ := os.ReadDir("cmd/sheaf/testdata/script") // without them, their patterns match nothing
	for _, script := range scripts {
		tests = append(tests, "TestScripts/"+strings.TrimSuffix(script.Name(), ".txt"))
	}
	return eachMatches(pattern, tests, "exists")
}
