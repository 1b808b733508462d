package steer

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/task"
)

// network returns the settings with which to contact a cluster that the client has not joined.
func (c *Client) network(plainHTTP bool) remote.Config {
	return remote.Config{PlainHTTP: c.Config.PlainHTTP || plainHTTP, LoopbackOnly: c.Config.LoopbackOnly, Transport: c.Config.Transport}
}

// Browse describes the clusters in the list at an address. It sends no keys and changes nothing.
func (c *Client) Browse(ctx context.Context, address string) (*directory.Survey, error) {
	list, err := directory.Fetch(ctx, c.network(false), address)
	if err != nil {
		return nil, err
	}
	return list.Survey(ctx, c.network(false)), nil
}

// JoinListed checks a cluster from a list, and joins it.
func (c *Client) JoinListed(ctx context.Context, q control.Listed) (control.Status, error) {
	p, err := c.preview(ctx, directory.Entry{URLs: q.URLs, Key: q.Key, Referrer: q.Referrer}, q.PlainHTTP)
	if err == nil && p.Joined != "" { // the owner has not seen which cluster would get the permissions
		err = c.checkAddress(p)
	}
	if err == nil {
		err = c.Join(ctx, p, q.Allow, "")
	}
	return c.Status(), err
}

// Join allows some projects of a previewed cluster, and joins the cluster if necessary. An empty preset keeps the limits.
func (c *Client) Join(ctx context.Context, p *Preview, projects []string, preset string) error {
	change, err := p.Accept(projects)
	if err != nil {
		return err
	}
	change.Preset = preset
	c.choosing.Lock()
	defer c.choosing.Unlock()
	return c.changeWith(ctx, change, c.slotOf(p.ID), p.noteOrigin)
}

// noteOrigin records where a new cluster's address came from.
func (p *Preview) noteOrigin(m *Membership) {
	switch {
	case p.Joined != "":
	case p.Entry.Referrer == 0:
		*m = Membership{}
	default:
		*m = Membership{URL: p.URL, Referrer: p.Entry.Referrer, FoundIn: p.foundIn}
	}
}

// slotOf returns the ID under which the client keeps a cluster, or would keep it. That of the first cluster is zero.
func (c *Client) slotOf(id task.ClusterID) task.ClusterID {
	c.at.Lock()
	defer c.at.Unlock()
	if c.unlock != nil || c.idOf(c.all[0]) == id {
		return task.ClusterID{}
	}
	return id
}

// OpenStopped is like Open, for a client that will only act as a control.Finder. Run must not be called.
func (c *Client) OpenStopped() error {
	err := c.Open()
	if err != nil || c.InSetup() {
		return err
	}
	for _, k := range c.all {
		if k.runs() {
			k.park()
		} else if c.rules.Has(k.id) {
			k.wrong = c.openIdle(k)
		}
	}
	return nil
}

// openIdle opens an agent that will not run. The caller holds at.
func (c *Client) openIdle(k *cluster) error {
	err := c.open(k)
	if err == nil {
		k.park()
	}
	return err
}

func (k *cluster) park() {
	k.part.Leave()
	k.part = nil
}
