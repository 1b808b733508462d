package steer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// LoadHomes reads the stored partner lists of a client's present and former clusters. If some lists are damaged, it
// returns the others together with an error.
func LoadHomes(dir string, first task.ClusterID) (partners.Homes, error) {
	h := partners.Homes{First: first, Lists: map[task.ClusterID]*partners.List{}}
	folders, _ := os.ReadDir(filepath.Join(dir, Folder)) // missing until a second cluster is joined
	for _, f := range folders {
		if id, err := task.ParseClusterID(f.Name()); err == nil {
			h.Others = append(h.Others, id)
		}
	}
	var damage error
	for _, id := range append([]task.ClusterID{first}, h.Others...) {
		list, err := partners.LoadList(dir, id)
		h.Lists[id], damage = list, errors.Join(damage, err)
	}
	return h, damage
}

// ListOf returns the last verified partner list of a cluster that the owner joined, or nil.
func (c *Client) ListOf(id task.ClusterID) *partners.List {
	c.at.Lock()
	defer c.at.Unlock()
	return c.lending.homes.Lists[id]
}

// KeepList stores and applies the list of a cluster that the owner joined, unless a later version is already known. The
// list takes effect even if it cannot be stored.
func (c *Client) KeepList(list *partners.List) error {
	c.at.Lock()
	defer c.at.Unlock()
	known := c.lending.homes.Lists[list.Cluster.ID]
	if list.Precedes(known) || known != nil && bytes.Equal(list.Signed, known.Signed) && list.Network == known.Network {
		return nil
	}
	c.lending.homes.Lists[list.Cluster.ID] = list
	c.reviewPartners()
	return list.Save(c.Config.Dir)
}

// loadLists reads the stored lists, once the first cluster's agent is open.
func (c *Client) loadLists() {
	var err error
	c.lending.homes, err = LoadHomes(c.Config.Dir, c.idOf(c.all[0]))
	if err != nil {
		c.Config.Logger.Warn("cannot use a stored partner list", "error", err)
	}
	c.reviewPartners()
}

// refreshEvery is how often a list is downloaded although its version has not changed. Its key may have.
const refreshEvery = 6 * time.Hour

// listWatch connects the agent of a cluster that the owner joined to the goroutine that downloads the cluster's list.
type listWatch struct {
	version atomic.Uint32 // in the cluster's latest reply
	changed chan struct{}
	read    atomic.Bool // a download has been tried
}

func (w *listWatch) announce(version uint32) {
	w.version.Store(version)
	signal(w.changed)
}

// listsRead reports whether every home has had the chance to end its agreements since the client started.
func (c *Client) listsRead() bool {
	c.at.Lock()
	defer c.at.Unlock()
	return !slices.ContainsFunc(c.all, func(k *cluster) bool { return c.rules.Has(k.id) && (k.watch == nil || !k.watch.read.Load()) })
}

// runHome runs the agent of a cluster that the owner joined, and meanwhile keeps the cluster's list up to date.
func (c *Client) runHome(ctx context.Context, m member, w *listWatch) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { c.watchList(ctx, m.agent, w) })
	watching.Go(func() { c.tend(ctx, m) })
	return m.agent.Run(ctx)
}

func (c *Client) watchList(ctx context.Context, agent *client.Agent, w *listWatch) {
	for wait, failures := refreshEvery, 0; await(ctx, w.changed, wait); {
		if s := agent.Status(); s.Barred || s.Rules.Left {
			wait = visitTick
			continue
		}
		err := c.readList(ctx, agent, w.version.Load())
		w.read.Store(true)
		if err == nil || ctx.Err() != nil {
			wait, failures = refreshEvery, 0
			continue
		}
		wait, failures = backoff(failures), failures+1
		if failures == 3 && !unreachable(err) {
			c.Config.Logger.Warn("cannot update a cluster's partner list; will keep trying", "error", err)
		}
	}
}

func (c *Client) readList(ctx context.Context, agent *client.Agent, announced uint32) error {
	signed, network, err := agent.ReadPartners(ctx)
	if protocol.HasCode(err, protocol.CodeNotFound) && announced == 0 {
		c.at.Lock()
		defer c.at.Unlock()
		c.reviewPartners() // the cluster lacks the add-on, but other clusters' partners may be waiting for its ID
		return nil
	}
	if err != nil {
		return err
	}
	list, err := partners.OpenList(signed, agent.Status().Cluster, network)
	if err != nil {
		return err
	}
	if list.Version < announced {
		return fmt.Errorf("the cluster announced version %d, but sent version %d", announced, list.Version)
	}
	return c.KeepList(list)
}
