package porting

import (
	"fmt"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// job describes the task as a job, so that it gets the same environment and the same advice.
func (c *taskRunCommand) job(a *app) (*publisher.JobFile, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	invocation := a.Args
	if len(c.Args) > 0 && !slices.Contains(invocation, "--") { // suggested flags must come before the arguments
		invocation = slices.Insert(slices.Clone(invocation), len(invocation)-len(c.Args), "--")
	}
	return publisher.CommandLine{
		Program: c.Program, Packages: c.Package, Runtime: c.Runtime, Requirements: c.Wanted(), Invocation: invocation, Python: cli.ServerFlags{}.Python(a),
	}.JobFile(a.Context, dir)
}

// loadProgram reads the program, and builds its environment if it needs one.
func (c *taskRunCommand) loadProgram(a *app, inputs []sandbox.InputFile) (p program, err error) {
	if !c.Wanted().Given() && software.Interpreter(c.Program) == "" {
		return c.load(a, c.Program)
	}
	job, err := c.job(a)
	if err != nil && !c.Wanted().Given() {
		return c.load(a, c.Program) // which reports a missing file in its own words
	} else if err != nil {
		return p, err
	}
	tools, erase := cli.EnvironmentTools(a)
	defer erase()
	tools.Check = local.CheckEnvironments
	job.Python, job.Environments, job.OtherInputs = cli.ServerFlags{}.Python(a), tools, pathsOf(inputs)
	job.InheritsInputs, job.ImageVersion = true, c.ImageVersion
	plan, err := job.PlanEnvironment(a.Context)
	if err != nil {
		return p, err
	}
	if plan != nil {
		return loadEnvironment(a, plan)
	}
	p, err = c.load(a, c.Program)
	if advice := job.PackagesAdvice(err); advice != "" {
		err = fmt.Errorf("%w\n%s", err, advice)
	}
	p.job = job
	return p, err
}

func loadEnvironment(a *app, plan *publisher.Plan) (program, error) {
	for _, warning := range plan.Warnings {
		a.Warn("%s", warning)
	}
	files := local.NewFiles(plan) // all its inputs are in memory, so there is nothing to close
	t, err := files.Task(a.Context, 0, 0, nil)
	if err != nil {
		return program{}, err
	}
	q, err := files.Request(a.Context, &t)
	return program{Program: &publisher.Program{Module: q.Module, Meter: q.Meter}, environment: &q}, err
}

// useEnvironment adds an environment's layers, script and command to a request.
func useEnvironment(q, base *sandbox.Request) {
	own := pathsOf(base.Inputs)
	others := slices.DeleteFunc(q.Inputs, func(in sandbox.InputFile) bool { return slices.Contains(own, in.Path) })
	q.Layers, q.Args, q.Inputs = base.Layers, slices.Concat(base.Args, q.Args), slices.Concat(base.Inputs, others)
}
