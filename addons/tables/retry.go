package tables

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// RetryCommand is sheaf job retry.
type RetryCommand struct {
	Job  string `arg:"" help:"The job's ID or name."`
	File string `arg:"" optional:"" help:"A new build of the program, or the updated job file."`
	Lost bool   `help:"Retry only the calls whose packed task ended early." rare:""`
	cli.ScriptFlags
	continueFlags
}

func (c *RetryCommand) Run(a *app, watch WatchFunc) error {
	if (len(c.Package) > 0 || c.Runtime != "") && !software.IsScript(c.File) {
		return terminal.Usagef("--package and --runtime need a script; give the script's path after the job ID")
	}
	if c.asksForPackages() && (c.File == "" || c.Upgrade && c.Requirements == "" && !IsJobFile(c.File)) {
		return terminal.Usagef("to change the packages, give a job file after the job ID, or a script with --requirements")
	}
	s, sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	var plans []*publisher.Plan
	certain := false // some task would certainly fail again
	what, unsolved := "failed task", sw.unsolved(func(r *table.Row) bool { return r.Lost || !c.Lost })
	for _, job := range sw.Jobs {
		rows := unsolved[job.View.Job]
		if len(rows) == 0 {
			continue
		}
		plan, err := c.plan(a, s, job.Spec)
		if err != nil {
			return err
		}
		plans = append(plans, plan.Retry(rows)...)
		certain = certain || slices.ContainsFunc(rows, func(r table.Row) bool { return r.Exit != 0 && r.Exit != task.ExitFailed && !r.Lost })
		if slices.ContainsFunc(rows, isWaiting) {
			what = "remaining task"
		}
	}
	if len(plans) == 0 {
		a.Say("There are no failed tasks left to retry. Nothing was submitted.")
	} else if certain && c.File == "" && c.LimitFlags == (cli.LimitFlags{}) {
		a.Say("A program that exited with an error will fail the same way again. Specify a new build, or different limits such as --memory 1GiB.")
	}
	return c.submit(a, s, sw, plans, what, sw.warnings(plans...), watch)
}

// plan returns the plan that replaces an old job.
func (c *RetryCommand) plan(a *app, s *cli.Session, old *task.JobSpec) (*publisher.Plan, error) {
	if c.File == "" {
		return &publisher.Plan{Spec: *old}, nil
	}
	if IsJobFile(c.File) {
		return c.planFile(a, s, c.File, old)
	}
	words, module := software.ScriptCommand(old.Args, old.Image != nil)
	if old.Image != nil && !software.RunsExecutable(old.Args) && (old.Lock() == nil || words == 0) || image.Is(c.File) {
		return nil, terminal.Usagef("an image needs a command; specify a job file that has both")
	}
	if (words > 0) != (software.Interpreter(c.File) != "") {
		return nil, terminal.Usagef("cannot retry with %s: switching between a Python script and a compiled program requires a job file", c.File)
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	line := publisher.CommandLine{Program: c.File, Packages: c.Package, Runtime: c.Runtime, Requirements: c.Wanted(), Invocation: a.Args, Python: c.Python(a)}
	if strings.HasSuffix(filepath.ToSlash(software.Local(dir, c.File)), "/"+software.Program{Name: c.File, Module: module}.ModuleFile()) {
		line.Module = module // a new version of the module is started as the old one was
	}
	file, err := line.JobFile(a.Context, dir)
	if err != nil {
		return nil, cmp.Or(a.Context.Err(), terminal.WithExit(err, terminal.ExitUsage))
	}
	if err := c.keepEnvironment(a, s, file, old); err != nil {
		return nil, err
	}
	file.Limits, file.InheritsInputs = old.Limits, true
	if err := c.ChangeLimits(&file.Limits); err != nil {
		return nil, err
	}
	plan, err := c.planJob(a, file)
	if err != nil {
		return nil, err
	}
	if plan.Environment != nil {
		old = file.WithLayout(a.Context, *old)
	}
	return plan.InPlaceOf(old), nil
}
