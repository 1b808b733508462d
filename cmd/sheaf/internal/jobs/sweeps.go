package jobs

import (
	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

type extendCommand struct{ tables.ExtendCommand }

func (c *extendCommand) Run(a *app) error { return c.ExtendCommand.Run(a, sweepJobs{}) }

type retryCommand struct{ tables.RetryCommand }

func (c *retryCommand) Run(a *app) error { return c.RetryCommand.Run(a, sweepJobs{}) }

// sweepJobs implements tables.Jobs.
type sweepJobs struct{}

func (sweepJobs) IsJobFile(path string) bool { return isJobFile(path) }

func (sweepJobs) Program(a *app, path string, script cli.ScriptFlags, environment cli.EnvironmentFlags) (*publisher.JobFile, error) {
	flags := jobFlags{File: path, ScriptFlags: script, SetupFlags: cli.SetupFlags{EnvironmentFlags: environment}}
	return flags.program(a)
}

func (sweepJobs) Watch(a *app, s *cli.Session, id task.JobID) error { return watch(a, s, id) }
