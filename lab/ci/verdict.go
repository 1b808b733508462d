//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

const (
	untestedFile = ".ci/untested.txt"
	scriptsDir   = "cmd/sheaf/testdata/script"
)

func clock(d time.Duration) string {
	return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}

// named returns the names of the checks in some state.
func named(checks []*check, s state) (names []string) {
	for _, c := range checks {
		if c.state == s {
			names = append(names, c.String())
		}
	}
	return names
}

func printChecks(out io.Writer, checks []*check) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, c := range checks {
		fmt.Fprintf(w, "%s\t%s\t%s", c, c.form, c.state)
		switch c.state {
		case reused:
			fmt.Fprintf(w, " from %s", c.record.Commit)
		case passed, failed:
			fmt.Fprintf(w, " in %s (CPU %s)", clock(c.record.Took), clock(c.record.CPU))
		}
		fmt.Fprintln(w)
	}
	w.Flush()
}

// verdict lists what ran and what was reused, and returns errFailed unless everything has passed.
func (r *runner) verdict(checks []*check, all bool) error {
	now, err := readTree()
	if err != nil {
		return err
	}
	word, problems := "FAILED", []string(nil)
	switch {
	case named(checks, failed) != nil:
		problems = append(problems, "To repeat what failed: .ci/run "+strings.Join(named(checks, failed), " "))
	case r.tree.touched() != "" || !maps.Equal(now.digests, r.tree.digests):
		word, problems = "INCOMPLETE", append(problems, "Files changed during the run. Run it again, in another clone if you want to keep editing.")
	case named(checks, due) != nil:
		word, problems = "INCOMPLETE", append(problems, "The run was interrupted. To resume it, repeat the command without --fresh.")
	case all:
		problems = r.tree.untested(checks)
	}
	if problems == nil {
		word = "PASSED"
	}
	command := []string{".ci/run"}
	if r.fresh {
		command = append(command, "--fresh")
	}
	fmt.Fprintln(r.out)
	printChecks(r.out, checks)
	if _, err := r.reportStale(r.out); err != nil {
		return err
	}
	fmt.Fprintln(r.out, strings.Join(problems, "\n"))
	fmt.Fprintf(r.out, "Verdict of %s for %s: %s after %s (%d passed, %d reused, %d failed, %d not run)\n",
		strings.Join(append(command, r.names...), " "), r.tree.commit, word, clock(time.Since(r.began)),
		len(named(checks, passed)), len(named(checks, reused)), len(named(checks, failed)), len(named(checks, due)))
	if problems != nil {
		return errFailed
	}
	return nil
}

// tests returns every Go test and command script in the tree, as "DIRECTORY TEST".
func (t *tree) tests() map[string]bool {
	all := map[string]bool{}
	for dir, sources := range t.sources {
		for _, s := range sources {
			if !strings.HasSuffix(s.name, "_test.go") || strings.Contains(s.name, "testdata/") {
				continue
			}
			for _, test := range s.tests {
				all[dir+" "+test] = true
			}
		}
	}
	for name := range t.digests {
		if path.Dir(name) == scriptsDir {
			all["cmd/sheaf TestScripts/"+strings.TrimSuffix(path.Base(name), ".txt")] = true
		}
	}
	return all
}

// untested describes the tests that passed in no check and have no excuse, and the excuses that no test needs.
func (t *tree) untested(checks []*check) (problems []string) {
	missing := t.tests()
	for _, c := range checks {
		for _, line := range c.record.Tests {
			pkg, test, _ := strings.Cut(line, " ")
			delete(missing, path.Join(".", strings.TrimPrefix(pkg, module))+" "+test)
		}
	}
	excuses, _ := os.ReadFile(untestedFile) // without the file, nothing is excused
	for line := range strings.Lines(string(excuses)) {
		test, _, hasReason := strings.Cut(line, ": ")
		if !hasReason || strings.HasPrefix(line, "#") {
			continue
		}
		if !missing[test] {
			problems = append(problems, fmt.Sprintf("%s has passed or is gone. Remove it from %s.", test, untestedFile))
		}
		delete(missing, test)
	}
	for _, test := range slices.Sorted(maps.Keys(missing)) {
		problems = append(problems, fmt.Sprintf("%s ran in no check. Add it to one, or give a reason in %s.", test, untestedFile))
	}
	return problems
}
