package jobs

import (
	"github.com/sheafgrid/sheaf/addons/tables"
)

type extendCommand struct{ tables.ExtendCommand }

func (c *extendCommand) Run(a *app) error { return c.ExtendCommand.Run(a, watch) }

type retryCommand struct{ tables.RetryCommand }

func (c *retryCommand) Run(a *app) error { return c.RetryCommand.Run(a, watch) }
