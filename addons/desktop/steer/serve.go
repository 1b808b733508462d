package steer

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Prepare fills in what follows from Config.Dir and Probes: the rules file, the diary, and the checks for container
// images, whose failures it reports through say. Call it before Open.
func (c *Client) Prepare(say func(string)) (err error) {
	c.Rules, c.Config.Node = filepath.Join(c.Config.Dir, rules.FileName), machine.NodeName()
	c.Config.DescribeImage = image.Describe
	c.Config.RunsImages = Announced(say, "Container images", c.Probes.Image)
	c.Config.RunsImage2 = Announced(say, "Container images of version 2", c.Probes.Image2)
	c.Diary, err = diary.Open(filepath.Join(c.Config.Dir, diary.FileName))
	if c.Diary == nil {
		return err
	}
	if err != nil {
		c.Config.Logger.Warn("cannot read the daily history", "error", err)
	}
	return nil
}

// Serve calls Run, and meanwhile keeps the diary, watches the rules file, handles system sleep and answers the control
// socket. If notify is set, it also shows desktop notifications. Each extra function runs in its own goroutine, and
// must return when its context is done. Serve returns when all of them have.
func (c *Client) Serve(ctx context.Context, notify bool, extra ...func(context.Context)) error {
	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	notices := &notifier{client: c, show: machine.Notify}
	if notify {
		extra = append(extra, notices.run)
	}
	for _, f := range append(extra, c.followJobs, c.watchRules, c.keepDiary, c.keepAwake) {
		background.Go(func() { f(ctx) })
	}
	background.Go(func() { machine.FollowSleep(ctx, c) })
	background.Go(func() {
		listener, err := control.Listen(c.Config.Dir)
		for fsutil.IsBusy(err) && pace.Sleep(ctx, time.Second) {
			listener, err = control.Listen(c.Config.Dir)
		}
		if err == nil {
			err = control.Serve(ctx, listener, c)
		}
		if err != nil {
			c.Config.Logger.Warn("the control socket failed, so other commands cannot control this client", "error", err)
		}
	})
	err := c.Run(ctx)
	if err != nil && ctx.Err() == nil && notify {
		notices.tellEnd(ctx, err)
	}
	return err
}
