// Package lab is the command line of sheaf-lab, the developers' program for benchmarks, fault tests and simulations.
// The packages below it also hold the harnesses that tests use.
package lab

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/porting"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/platform"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/simulate"
	"github.com/sheafgrid/sheaf/lab/trials"
	"github.com/sheafgrid/sheaf/publisher/local"
)

// Commands is the command line.
type Commands struct {
	JSON  bool   `help:"Print machine-readable JSON." name:"json"`
	Sheaf string `help:"The sheaf program to test. Default: the one beside sheaf-lab." type:"existingfile" placeholder:"FILE"`

	Bench trials.Command   `cmd:"" help:"Measure Sheaf on this machine, and break its clusters."`
	Sim   simulate.Command `cmd:"" help:"Simulate cheating volunteers, shared clusters, and volunteers' machines."`
}

// Main runs this process's command line, and returns the exit code.
func Main() int {
	local.Init()
	platform.WidenTimerSlack()
	ctx, stop := cli.RootContext()
	defer stop()
	a := &terminal.Terminal{Context: ctx, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Args: os.Args[1:]}
	return cli.Report(a, run(a))
}

func run(a *terminal.Terminal) error {
	var c Commands
	parser, err := Parser(&c)
	if err != nil {
		return err
	}
	parsed, err := parser.Parse(a.Args)
	if err != nil {
		return terminal.Usagef("%w (see sheaf-lab --help)", err)
	}
	if err := checkRanges(parsed.Flags()); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	beside := filepath.Join(filepath.Dir(self), "sheaf"+filepath.Ext(self))
	a.Context = processes.WithProgram(a.Context, cmp.Or(c.Sheaf, beside))
	a.JSON = c.JSON
	return parsed.Run(a)
}

// checkRanges checks the whole numbers whose flags have a tag such as range:"1 to 600", and perhaps unit:"seconds".
func checkRanges(flags []*kong.Flag) (err error) {
	for _, f := range flags {
		var least, most int64
		if n, _ := fmt.Sscanf(f.Tag.Get("range"), "%d to %d", &least, &most); n == 2 {
			value := f.Target.Convert(reflect.TypeFor[int64]()).Int()
			err = errors.Join(err, terminal.InRange("--"+f.Name, value, least, most, f.Tag.Get("unit")))
		}
	}
	return err
}

// Parser returns a parser that fills in c.
func Parser(c *Commands) (*kong.Kong, error) {
	return kong.New(c, append(cli.ValueReaders(),
		kong.Name("sheaf-lab"), kong.Description("Benchmarks, fault tests and simulations for Sheaf's developers."),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
		kong.Vars{"engines": porting.EngineNames(), "kernels": strings.Join(bench.SandboxParts(), ", ")},
	)...)
}
