//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// checkScript lists the checks, or runs one.
const checkScript = ".ci/check.sh"

// harness is what every check runs on, besides its own part.
var harness = []string{checkScript, ".ci/common.sh", ".ci/go-tool.sh", ".ci/skips.txt", "go:lab/stricttest"}

// check is a shell function of one part, together with its state in this run.
type check struct {
	part, name string
	form       string   // short or long
	inputs     []string // see tree.resolve
	alone      bool     // it measures time or load, so nothing may run beside it
	always     bool     // it is never reused, because Go's test cache decides what it repeats
	committed  bool     // its record is in the repository, and holds on every machine

	key    string // the hash of its inputs
	state  state
	port   int // the first of its own ports
	record record
}

type state string

const (
	due    state = "not run"
	reused state = "reused"
	passed state = "passed"
	failed state = "FAILED"
)

func (c *check) String() string { return c.part + ":" + c.name }

func (c *check) selectedBy(name string) bool {
	return slices.Contains([]string{"all", c.form, c.part, c.part + ":" + c.form, c.String()}, name)
}

// loadChecks returns the checks that some names select, the short ones first.
func loadChecks(names []string) ([]*check, error) {
	list, err := output("bash", checkScript, "--list")
	if err != nil {
		return nil, err
	}
	var checks []*check
	for line := range strings.Lines(list) {
		c, err := parseCheck(line)
		if err != nil {
			return nil, err
		}
		checks = append(checks, c)
	}
	if len(names) == 0 {
		names = []string{"short"}
	}
	for _, name := range names {
		if !slices.ContainsFunc(checks, func(c *check) bool { return c.selectedBy(name) }) {
			return nil, fmt.Errorf("%q is neither a part nor a check; %w", name, errUsage)
		}
	}
	checks = slices.DeleteFunc(checks, func(c *check) bool { return !slices.ContainsFunc(names, c.selectedBy) })
	slices.SortStableFunc(checks, func(a, b *check) int { return strings.Compare(b.form, a.form) })
	return checks, nil
}

// parseCheck reads "PART FORM NAME [--alone] [--always] [--committed] INPUT...".
func parseCheck(line string) (*check, error) {
	words := strings.Fields(line)
	if len(words) < 4 || words[1] != "short" && words[1] != "long" {
		return nil, fmt.Errorf("%q does not declare a check; write: check short|long FUNCTION INPUTS", strings.TrimSpace(line))
	}
	c := &check{part: words[0], form: words[1], name: words[2], committed: words[1] == "long", state: due}
	for _, word := range words[3:] {
		switch word {
		case "--alone":
			c.alone = true
		case "--always":
			c.always = true
		case "--committed":
			c.committed = true
		default:
			c.inputs = append(c.inputs, word)
		}
	}
	if !c.committed { // renewing all committed records would take hours
		c.inputs = append(c.inputs, harness...)
	}
	return c, nil
}

// output returns what a command prints. Its error includes the command's standard error.
func output(name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
