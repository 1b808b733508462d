package steer

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client/plan"
)

// keepAwake applies the keep_awake setting until ctx is done.
func (c *Client) keepAwake(ctx context.Context) {
	state := func() (allowed, computing bool) {
		if !c.Current().KeepAwake {
			return false, false
		}
		s := c.Status()
		return s.Code != plan.CodePaused, s.Busy
	}
	machine.KeepAwake(ctx, state, func(err error) {
		c.Config.Logger.Warn("cannot keep the machine awake; turn off sleep in the system's power settings instead", "error", err)
	})
}
