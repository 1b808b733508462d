// Package reclaim frees disk space on all nodes at once, when an operator asks for it.
//
// Unused blobs normally stay for a day, in case something is about to refer to them. Here, each node finds out instead:
// it asks all members which uploads are pending, waits for backups and for the leader's work in progress, and catches
// up with the log. A node that cannot do so deletes nothing.
//
// The operator repeats one request until every node is done. The work happens on Run's goroutine.
package reclaim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Routes between coordinators.
const (
	pathStart  = "/internal/v1/reclaim/"
	pathClaims = "/internal/v1/claims"
)

const (
	peerTimeout   = 3 * time.Second
	settleTimeout = time.Minute
	backupPause   = 10 * time.Second // between two requests of a backup, at most
	maxAnswer     = 64 << 20         // bytes
)

// Config holds the dependencies of a Reclaimer.
type Config struct {
	Name    task.NodeID
	Node    *consensus.Node
	Peers   *http.Client
	Pending func() collect.Pending      // lists the uploads whose report or job this node awaits
	Alarm   func() error                // says why nothing may be deleted
	Finish  func(context.Context) error // waits for the leader's work in progress
	Delete  func(context.Context, collect.Settle) (collect.Deleted, error)
}

// Reclaimer is one node's part in reclaiming space.
type Reclaimer struct {
	Config
	wake    chan struct{}
	backups atomic.Int64 // their recent requests

	mu     sync.Mutex
	recent [8]uint64 // IDs of the requests that were started, newest first
	view   protocol.ReclaimView
}

// New returns a Reclaimer.
func New(cfg Config) *Reclaimer { return &Reclaimer{Config: cfg, wake: make(chan struct{}, 1)} }

// Run does the requested work until ctx ends.
func (c *Reclaimer) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
		}
		gone, err := c.Delete(ctx, c.settle)
		c.mu.Lock()
		c.view = protocol.ReclaimView{Blobs: gone.Blobs, Bytes: gone.Bytes}
		if err != nil {
			c.view.Failed = err.Error()
		}
		c.mu.Unlock()
	}
}

// Everywhere has each member reclaim space once for the request with the given ID, and reports their progress.
func (c *Reclaimer) Everywhere(ctx context.Context, id uint64) []protocol.ReclaimView {
	nodes := c.members()
	views := make([]protocol.ReclaimView, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			if node == c.Name {
				views[i] = c.start(id)
			} else if err := c.call(ctx, node, fmt.Sprint(pathStart, id), &views[i]); err != nil {
				views[i].Failed = "it is down; see 'sheaf operator members'"
			}
			views[i].Node = node
		})
	}
	wg.Wait()
	return views
}

func (c *Reclaimer) start(id uint64) protocol.ReclaimView {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.recent[:], id) && !c.view.Running {
		copy(c.recent[1:], c.recent[:])
		c.recent[0], c.view = id, protocol.ReclaimView{Running: true}
		c.wake <- struct{}{}
	}
	return c.view
}

// Handle adds the routes for other coordinators.
func (c *Reclaimer) Handle(mux *http.ServeMux) {
	mux.HandleFunc("POST "+pathStart+"{id}", func(w http.ResponseWriter, r *http.Request) {
		id, _ := answer.PathNumber(r, "id", 64) // the leader has checked it
		answer.SendJSON(w, http.StatusOK, c.start(id))
	})
	mux.HandleFunc("POST "+pathClaims, func(w http.ResponseWriter, r *http.Request) {
		answer.SendJSON(w, http.StatusOK, c.claims(r.Context()))
	})
}

func (c *Reclaimer) members() (nodes []task.NodeID) {
	c.Node.View(func(s *state.State) {
		s.Members.All(func(m *state.Member) { nodes = append(nodes, m.Node) })
	})
	return nodes
}

func (c *Reclaimer) call(ctx context.Context, node task.NodeID, path string, into any) error {
	timeout := peerTimeout
	if node == c.Node.Leader() { // it answers only after Finish
		timeout = settleTimeout
	}
	return peers.Call(ctx, c.Peers, http.MethodPost, peers.URL(node, path), timeout, maxAnswer, into)
}
