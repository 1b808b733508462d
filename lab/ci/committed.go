//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// committedDir holds the records that travel with the repository. They are inputs of no check.
const committedDir = ".ci/records"

// staleChecks returns the checks whose committed record is missing, or is for other inputs than those in the tree.
func (r *runner) staleChecks() (names []string, err error) {
	checks, err := loadChecks([]string{"all"})
	if err != nil {
		return nil, err
	}
	checks = slices.DeleteFunc(checks, func(c *check) bool { return !c.committed })
	for _, c := range checks {
		c.key, err = r.tree.key(c.inputs)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c, err)
		}
		if _, ok := r.readRecord(c); !ok {
			names = append(names, c.String())
		}
	}
	return names, nil
}

// reportStale names the stale checks, and reports whether there are any.
func (r *runner) reportStale(out io.Writer) (found bool, err error) {
	names, err := r.staleChecks()
	if len(names) > 0 {
		fmt.Fprintf(out, "These checks have not passed with the current files, and a release needs them: %s\n", strings.Join(names, " "))
		fmt.Fprintf(out, "To renew their records, run .ci/run long, and commit %s.\n", committedDir)
	}
	return len(names) > 0, err
}
