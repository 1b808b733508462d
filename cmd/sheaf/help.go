package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// firstHelp is printed when no command is given. It fits on one screen.
const firstHelp = `Sheaf: volunteers' computers work for science. They compare their results,
and a random sample can certify a job.

For volunteers
  sheaf client             let this computer work for others
  sheaf client status      see what it is doing, and why
  sheaf client pause       pause now; continue with: sheaf client resume
  sheaf client set         choose when it works, and how much it may use

For scientists
  sheaf example            get an example job to start from
  sheaf job run            run a script or a job on this computer
  sheaf cc                 compile C for volunteers; C++: sheaf c++
  sheaf app check          see whether a job is fit for volunteers
  sheaf job submit         submit a job
  sheaf job watch          follow it until it ends
  sheaf job fetch          download its results
  sheaf verify             check downloaded results

For operators
  sheaf coordinator        run a node of a cluster
  sheaf operator health    check that all nodes are healthy
  sheaf operator backup    back up a running cluster

To see it all in action on this computer
  sheaf demo

More help
  sheaf help COMMAND       an example and common flags; add --help-all for all
  sheaf help all           all commands

Every command takes --json, for scripts. Exit codes: 0 success, 1 failure,
2 usage error, 3 a check found a problem, 4 cluster unreachable or without a
leader, 5 some of the job's tasks exited with an error, 6 your results are not
checked, 130 interrupted.
`

// wantsFirstHelp reports whether a command line names no command.
func wantsFirstHelp(args []string) bool {
	return len(args) == 0 ||
		(slices.Contains(args, "--help") || slices.Contains(args, "-h")) && !slices.ContainsFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
}

// helpTexts holds the text that follows the summary in each command's help.
//
//go:embed help.txt
var helpTexts string

// explain attaches these texts to a command and its subcommands.
func explain(n *kong.Node) {
	if _, text, ok := strings.Cut(helpTexts, "\n== "+strings.TrimPrefix(n.FullPath(), "sheaf ")+"\n"); ok {
		n.Detail, _, _ = strings.Cut(text, "\n== ")
		n.Detail = strings.TrimSpace(n.Detail)
	}
	for _, child := range n.Children {
		explain(child)
	}
}

type helpCommand struct {
	Command []string `arg:"" optional:"" help:"The command to explain, or all for a list of them." placeholder:"COMMAND"`
}

func (c *helpCommand) Run(a *app) error {
	if len(c.Command) == 0 {
		_, err := io.WriteString(a.Stdout, firstHelp)
		return err
	}
	if slices.Equal(c.Command, []string{"all"}) {
		c.Command = nil
	}
	parser, err := newParser(&commands{}, a.Stdout, a.Stderr, func(int) {})
	if err != nil {
		return err
	}
	if found, err := kong.Trace(parser, c.Command); err != nil || found.Error != nil {
		return terminal.Usagef("%w (see sheaf help all)", cmp.Or(err, found.Error))
	}
	flags := []string{"--help"}
	if slices.Contains(a.Args, "--help-all") {
		flags = append(flags, "--help-all")
	}
	_, _ = parser.Parse(append(flags, c.Command...)) // which goes on after the help, since nothing ends it
	return nil
}

// meant returns a suggestion for a mistyped command line, or "".
func meant(command *kong.Node, err error) string {
	switch c := command.FullPath(); {
	case c == "sheaf" && err.Error() == "unexpected argument sim", c == "sheaf bench" && strings.HasPrefix(err.Error(), "unexpected argument"):
		return "; the simulations and most benchmarks are in sheaf-lab, a separate program"
	case c != "sheaf job run" && c != "sheaf job submit":
	case strings.HasPrefix(err.Error(), "unknown flag"):
		return "; put your program's own flags last, after --"
	case strings.HasPrefix(err.Error(), "unexpected argument"):
		return "; keep the program's arguments together, and for several inputs, repeat --input or name their directory"
	}
	word, found := strings.CutPrefix(err.Error(), "unexpected argument ")
	if !found || command.Parent == nil {
		return ""
	}
	var names []string
	for _, n := range command.Parent.Children {
		names = append(names, n.Name)
	}
	if name := yamlfile.Nearest(word, names); name != "" {
		return fmt.Sprintf("; did you mean %q?", name)
	}
	return ""
}
