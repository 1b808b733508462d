// Package coordinatortest runs whole clusters of coordinators inside of one
// test: real state, consensus, exchanges and HTTP handlers, over raft's
// in-memory transport and an HTTP transport that calls handlers directly. In a
// testing/synctest bubble an election takes no time on the wall clock.
//
// Nodes are killed without a word and come back from their stores; hosts and
// publishers are simulated down to signatures and request numbers. With a
// Network, messages take time and get lost, and clocks differ.
package coordinatortest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	areas "github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/task"
)

// Cluster is a cluster of coordinators in memory.
type Cluster struct {
	TB    testing.TB
	Nodes []*Node
	Net   *Network // nil: messages take no time and arrive

	// CopyRate is how many bytes a second nodes may copy to each other that are
	// started from now on; 0: no limit.
	CopyRate int64

	bucket *coordinator.Bucket      // holds the blobs of a cluster that keeps them in one; nil: its nodes do
	change func(*coordinator.Parts) // what else its nodes are made of; nil: nothing
	domain string                   // ".NAME" for NewNamed
	scheme string                   // "": http
	admin  *Party                   // see operate

	mu         sync.Mutex
	onTheirWay sync.WaitGroup // messages, on a network
	ahead      time.Duration  // by which Skip moved the nodes' clocks
}

// Skip lets time pass for the cluster: its clocks jump forward, and nothing else
// happens meanwhile. It returns by how much they have jumped so far.
func (c *Cluster) Skip(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
	return c.ahead
}

// now is what a node's own clock says, in milliseconds.
func (c *Cluster) now(n *Node) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.ahead).UnixMilli() + n.ahead.Load()
}

// Node is one coordinator. Its stores outlive it, as a disk does.
type Node struct {
	Name      task.NodeID
	URL       string
	identity  members.Identity
	raft      consensus.Stores
	transport *raft.InmemTransport
	public    *faulty.Store
	outputs   *faulty.Store
	kept      *coordinator.Collected               // what stands before them
	up        atomic.Pointer[coordinator.Assembly] // nil while the node is down
	ended     chan error
	stop      func() error
	ahead     atomic.Int64 // milliseconds that its clock is ahead of the others'
}

// New starts a cluster of n nodes and waits until each is a voter. Stop must
// be called before the test ends.
func New(tb testing.TB, n int) *Cluster {
	tb.Helper()
	return NewOn(tb, n, nil)
}

// populate gives a new cluster its n nodes.
func populate(c *Cluster, n int) *Cluster {
	c.TB.Helper()
	for range n {
		c.Add("")
	}
	return c
}

// NewAt is New for a cluster that stays at an older version, as it does until its last node is upgraded.
func NewAt(tb testing.TB, n int, version uint16) *Cluster {
	tb.Helper()
	return NewOf(tb, n, func(p *coordinator.Parts) { p.Newest = version })
}

// Upgrade restarts the nodes of a cluster from NewAt, and waits for the newest version.
func (c *Cluster) Upgrade() {
	c.TB.Helper()
	c.change = nil
	for _, n := range c.Nodes {
		c.Kill(n)
		c.Start(n)
	}
	c.WaitFor("the newest version", func() (raised bool) {
		c.Leader().State(func(s *state.State) { raised = s.Version() == state.Newest })
		return raised
	})
}

// NewOn is New on a network.
func NewOn(tb testing.TB, n int, network *Network) *Cluster {
	tb.Helper()
	return populate(&Cluster{TB: tb, Net: network}, n)
}

// NewInBucket is New for a cluster that keeps all its blobs in a bucket.
func NewInBucket(tb testing.TB, n int, bucket *coordinator.Bucket) *Cluster {
	tb.Helper()
	return populate(&Cluster{TB: tb, bucket: bucket}, n)
}

// NewOf is New for a cluster whose nodes' parts are changed before each start.
func NewOf(tb testing.TB, n int, change func(*coordinator.Parts)) *Cluster {
	tb.Helper()
	return populate(&Cluster{TB: tb, change: change}, n)
}

// NewBehindProxy is NewOf for nodes that advertise HTTPS addresses.
func NewBehindProxy(tb testing.TB, n int, change func(*coordinator.Parts)) *Cluster {
	tb.Helper()
	return populate(&Cluster{TB: tb, change: change, scheme: "https"}, n)
}

// Newest is the node that was added last, by this goroutine or another.
func (c *Cluster) Newest() *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Nodes[len(c.Nodes)-1]
}

// Add starts one more node, which joins and takes the place of a lost member,
// if one is named, and waits until it is a voter.
func (c *Cluster) Add(replaces task.NodeID) *Node {
	c.TB.Helper()
	name := task.NodeID(fmt.Sprintf("n%d", len(c.Nodes)+1))
	log, url := raft.NewInmemStore(), cmp.Or(c.scheme, "http")+"://"+string(name)+c.domain+".test"
	node := &Node{
		Name: name, URL: url, public: blobs(c.TB), outputs: blobs(c.TB),
		raft: consensus.Stores{Log: c.Net.disk(log), Stable: log, Snapshots: raft.NewInmemSnapshotStore()},
		identity: members.Identity{
			Format: 2, Node: name, Cluster: c.ID(), Secret: append(bytes.Repeat([]byte{7}, 32-len(c.domain)), c.domain...), Authority: c.authority(),
			URL: url, Raft: string(name), Replaces: replaces,
		},
	}
	node.kept = collected(c.TB, node)
	if len(c.Nodes) == 0 {
		node.identity.Bootstrap = &members.Bootstrap{Operator: c.Operator().Public(), Anyone: true}
	} else {
		c.join(node)
	}
	c.mu.Lock()
	c.Nodes = append(c.Nodes, node)
	c.mu.Unlock()
	c.Start(node)
	c.WaitFor(fmt.Sprintf("%s to be admitted", name), func() bool {
		known := false
		c.Leader().State(func(s *state.State) { _, known = s.Members.Get(name) })
		return known && c.allKnowVoter(name)
	})
	return node
}

func logger() *slog.Logger {
	if os.Getenv("SHEAF_TEST_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return slog.New(slog.NewTextHandler(io.Discard, nil))
}

// Operator is the cluster's operator.
func (c *Cluster) Operator() *Party { return c.NewParty(4000) }

// Start runs a node on its stores.
func (c *Cluster) Start(n *Node) {
	c.TB.Helper()
	_, n.transport = raft.NewInmemTransport(raft.ServerAddress(n.Name))
	n.raft.Transport = n.transport
	if c.Net != nil {
		n.raft.Transport = &lossy{InmemTransport: n.transport, net: c.Net, name: string(n.Name)}
	}
	for _, other := range c.Nodes {
		if other != n && other.Running() != nil {
			other.transport.Connect(raft.ServerAddress(n.Name), n.transport)
			n.transport.Connect(raft.ServerAddress(other.Name), other.transport)
		}
	}
	parts := coordinator.Parts{
		Config: members.Config{
			Identity: n.identity, Key: n.key(), Peers: reach{c, n}, Find: c.finder(n), Local: true, CopyRate: c.CopyRate,
			Wall: func() time.Time { return time.UnixMilli(c.now(n)) }, Logger: logger().With("node", n.Name),
		},
		Raft: n.raft, Public: n.kept.Public, Outputs: n.kept.Outputs, Collect: n.kept, Timing: consensus.TimingLAN(), Trailing: c.Net.trailing(),
		Now: func() int64 { return c.now(n) }, Addons: fullnode.Addons{},
	}
	if b := c.bucket; b != nil {
		parts.Public, parts.Outputs, parts.Collect, parts.Bucket = b.Public, b.Outputs, nil, b
		parts.Shared = func(areas.Area, int64) bool { return true }
	}
	if c.change != nil {
		c.change(&parts)
	}
	a, err := coordinator.Assemble(parts)
	if err != nil {
		c.TB.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	n.ended = make(chan error, 1)
	go func() {
		err := a.Run(ctx)
		if ctx.Err() == nil {
			n.ended <- err
		}
		done <- err
	}()
	c.mu.Lock()
	n.up.Store(a)
	c.mu.Unlock()
	n.stop = func() error { cancel(); return <-done }
}

// finder says where a node finds the cluster when it starts, as a member's URL
// would.
func (c *Cluster) finder(n *Node) func(context.Context) (task.NodeID, string, error) {
	return func(context.Context) (task.NodeID, string, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, other := range c.Nodes {
			if other != n && other.Running() != nil {
				return other.Name, other.identity.Raft, nil
			}
		}
		return "", "", errors.New("no other node is up")
	}
}

// JumpClock sets a node's clock forwards, or backwards.
func (n *Node) JumpClock(by time.Duration) { n.ahead.Add(by.Milliseconds()) }

// TakePlaceOf lets a node that is down ask, when it is started again, for the
// place of a lost member.
func (n *Node) TakePlaceOf(lost task.NodeID) { n.identity.Replaces = lost }

// Kill ends a node without a word to the others.
func (c *Cluster) Kill(n *Node) {
	c.TB.Helper()
	for _, other := range c.Nodes {
		if other != n && other.Running() != nil {
			other.transport.Disconnect(raft.ServerAddress(n.Name))
		}
	}
	n.transport.DisconnectAll()
	c.mu.Lock()
	n.up.Store(nil)
	c.mu.Unlock()
	err := n.stop()
	select {
	case <-n.ended: // it had ended before
	default:
		if err != nil {
			c.TB.Fatal(err)
		}
	}
}

// Interrupt stops a node as a signal would, and returns the error of its Run.
func (n *Node) Interrupt() error {
	n.up.Store(nil)
	return n.stop()
}

// Bury takes away a node that has ended by itself, and returns its last words.
func (c *Cluster) Bury(n *Node) error {
	c.TB.Helper()
	var err error
	select {
	case err = <-n.ended:
	case <-time.After(time.Minute):
		c.TB.Fatalf("%s still runs", n.Name)
	}
	n.ended <- err
	c.Kill(n)
	return err
}

// Stop ends all nodes.
func (c *Cluster) Stop() {
	for _, n := range c.Nodes {
		if n.Running() != nil {
			c.Kill(n)
		}
	}
	c.onTheirWay.Wait()
	if c.Net != nil {
		time.Sleep(time.Minute) // of the bubble's: a question that nobody waits for is still on its way
	}
}

// WaitFor waits, in the bubble's time, until something holds.
func (c *Cluster) WaitFor(what string, holds func() bool) {
	c.TB.Helper()
	for range 6000 {
		if holds() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	c.TB.Fatalf("waited a minute for %s", what)
}

// LeaderNode is the node that leads; it waits until there is one.
func (c *Cluster) LeaderNode() *Node {
	c.TB.Helper()
	var lead *Node
	c.WaitFor("a leader", func() bool {
		for _, n := range c.Nodes {
			if n.Running() != nil && n.Running().Status().Serving {
				lead = n
				return true
			}
		}
		return false
	})
	return lead
}

// Leader is the assembly of the node that leads.
func (c *Cluster) Leader() *coordinator.Assembly { return c.LeaderNode().Running() }

// Running is a node's assembly, or nil while it is down.
func (n *Node) Running() *coordinator.Assembly { return n.up.Load() }

// Stores are the node's own blobs, which a test may let fail.
func (n *Node) Stores() (public, outputs *faulty.Store) { return n.public, n.outputs }

// Check waits until all running nodes have applied the same entries, compares
// their digests (R3), and checks every invariant on each.
func (c *Cluster) Check() {
	c.TB.Helper()
	c.WaitFor("all nodes to apply the same", func() bool {
		at := map[uint64]task.Digest{}
		digests, applied := map[task.Digest]bool{}, map[uint64]bool{}
		for _, n := range c.Nodes {
			if n.Running() == nil {
				continue
			}
			index, digest := n.Running().Digest()
			if other, ok := at[index]; ok && other != digest {
				c.TB.Fatalf("R3: at entry %d node %s has state %s, another %s", index, n.Name, digest.Short(), other.Short())
			}
			// A node that restored a snapshot counts entries without a command,
			// the others do not: their digests may have several indexes.
			at[index], digests[digest], applied[n.Running().Status().Applied] = digest, true, true
		}
		return len(digests) == 1 && len(applied) == 1
	})
	for _, n := range c.Nodes {
		if n.Running() != nil {
			n.Running().State(func(s *state.State) {
				if err := s.Check(); err != nil {
					c.TB.Errorf("node %s: %v", n.Name, err)
				}
			})
		}
	}
}
