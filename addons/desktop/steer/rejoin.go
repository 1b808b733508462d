package steer

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// checkAddress refuses an unfamiliar address that claims the ID of a present or former cluster. Any server can
// claim an ID, and joining it would use that cluster's permissions and journal, with its keys and its coordinators (V2).
func (c *Client) checkAddress(p *Preview) error {
	known, err := c.knownAddresses(p.ID)
	if err != nil || len(known) == 0 {
		return err
	}
	wanted, err := protocol.ParseAddress(p.URL)
	if err != nil {
		return err
	}
	for _, text := range known {
		if a, err := protocol.ParseAddress(text); err == nil && a.Base == wanted.Base {
			return nil
		}
	}
	if p.Joined != "" {
		return fmt.Errorf("%s claims to be your cluster %s, which does not announce that address. To allow more of your cluster's projects: sheaf client allow PROJECT", wanted.Base, control.Unpinned(p.Joined))
	}
	return fmt.Errorf("%s claims to be a cluster that you left, but that cluster had a different address. If you want to rejoin it, enter %s", wanted.Base, known[0])
}

// knownAddresses returns the addresses that the client has for a present or former cluster.
func (c *Client) knownAddresses(id task.ClusterID) (urls []string, err error) {
	c.at.Lock() // keeps Run from opening or closing the journal
	defer c.at.Unlock()
	for _, k := range c.all {
		if k.agent != nil && c.idOf(k) == id {
			return k.agent.Addresses(), nil
		}
	}
	dir := filepath.Join(c.Config.Dir, Folder, id.String())
	stored, err := StoredState(dir)
	urls = client.URLs(stored.Members)
	if stored.Choice.URL != "" {
		urls = slices.Insert(urls, 0, stored.Choice.URL)
	}
	return urls, err
}

// rememberAddress records the address at which an additional cluster was joined, which its coordinators may not
// announce. The rules lose that address when the owner leaves.
func rememberAddress(dir string, k *cluster) error {
	if err := fsutil.MkdirAllSync(dir, 0o700); err != nil {
		return err
	}
	return withJournal(dir, func(j *journal.Journal) error { return j.SetChoice(journal.Choice{URL: k.url, Cluster: k.id}) })
}

// Move switches one of the owner's clusters to an address that has shown the cluster's ID. Any server can do that, so
// the known addresses must have stopped working, and if they have a fingerprint, the new address needs it too.
func (c *Client) Move(ctx context.Context, to control.Join) (s control.Status, err error) {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	wanted, err := protocol.ParseAddress(to.URL)
	if err != nil {
		return s, err
	}
	all := c.members()
	i := slices.IndexFunc(all, func(m member) bool { return m.agent != nil && m.agent.Status().Cluster == to.ID })
	if i < 0 {
		return s, fmt.Errorf("the client is not connected to cluster %s; restart it with --join", to.ID)
	}
	old := directory.Entry{URLs: all[i].agent.Addresses(), Referrer: c.memberships.of(all[i].id).Referrer}
	if slices.Contains(old.URLs, to.URL) {
		return s, fmt.Errorf("this machine has already joined the cluster at %s", to.URL)
	}
	if conn, err := old.Connect(ctx, c.network(true)); err == nil {
		conn.Close()
		if conn.View.Cluster == to.ID && conn.View.Leader != "" {
			return s, fmt.Errorf("this machine has already joined the cluster at %s, where it still answers", conn.URL)
		}
	}
	vouches := func(url string) bool {
		a, err := protocol.ParseAddress(url)
		return err == nil && (a.Pin.IsZero() || a.Pin == wanted.Pin)
	}
	if !slices.ContainsFunc(old.URLs, vouches) {
		return s, fmt.Errorf("%s has your cluster's ID, but not its fingerprint. If the operator confirms the address, restart the client with --join, or leave the cluster and join it again", wanted.Base)
	}
	err = c.relocate(ctx, all[i], Membership{URL: to.URL})
	return c.Status(), err
}
