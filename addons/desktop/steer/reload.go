package steer

import (
	"context"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

const rereadEvery = 5 * time.Second // how often a running client looks whether its rules' file was changed

// watchRules applies edits of the rules file until ctx is done. If the file has a mistake, the old rules stay in force.
func (c *Client) watchRules(ctx context.Context) {
	_ = pace.Every(ctx, rereadEvery, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err := c.reread(); err != nil {
			c.Config.Logger.Warn("cannot reload the rules; keeping the previous ones", "error", err)
		}
		return nil
	})
}

// reread applies the rules in the file, if it was changed. It returns a mistake once. The caller holds mu.
func (c *Client) reread() (err error) {
	before := c.read
	defer func() {
		if err != nil {
			c.mistake = err.Error()
		} else if c.read != before {
			c.mistake = ""
		}
	}()
	info, err := os.Stat(c.Rules)
	if err != nil && c.read == nil {
		return nil // it was told
	}
	if err != nil {
		c.read = nil
		return err
	}
	if c.read != nil && info.Size() == c.read.Size() && info.ModTime().Equal(c.read.ModTime()) && os.SameFile(info, c.read) {
		return nil
	}
	r, err := rules.Load(c.Rules, &c.Here)
	if fsutil.IsBusy(err) {
		return nil // the next call tries again
	}
	c.read = info
	if err != nil || string(rules.Encode(r)) == string(rules.Encode(c.Current())) {
		return err
	}
	_, err = c.apply(r)
	return err
}
