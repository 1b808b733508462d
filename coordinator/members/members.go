package members

import (
	"cmp"
	"context"
	"encoding/hex"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state, and who follows its log.
type Node interface {
	View(fn func(*state.State))
	Changed() <-chan struct{}
	Propose(ctx context.Context, c state.Command) (state.Result, error)
	Status() consensus.Status
	Serving() bool
	Leader() task.NodeID
	LastContact() time.Duration
	Digests() []consensus.DigestAt
	Testify() consensus.Testimony
	Behind() time.Duration
	Waits() error
	Alarm() error
	Elections() int

	Servers() (map[task.NodeID]consensus.Server, error)
	Voters() (map[task.NodeID]string, error)
	AddVoter(ctx context.Context, node task.NodeID, address string) error
	AddNonvoter(ctx context.Context, node task.NodeID, address string) error
	RemoveServer(ctx context.Context, node task.NodeID) error
	Transfer(to task.NodeID) error
}

// Reach is how a node reaches the other coordinators over HTTP. Whoever answers has proved to be the one that is meant.
// URLs are those of peers.URL.
type Reach interface {
	Client() *http.Client                                   // members, where they are known to be
	ClientAt(node task.NodeID, address string) *http.Client // one node, if it is at an address
}

// Config is what Members are made of.
type Config struct {
	Identity Identity
	Key      task.Digest // fingerprint of the node's key
	Node     Node
	Blobs    *blobs.Store // copied before the members change
	Peers    Reach
	Places   *peers.Places // where these look for nodes first; nil: nowhere
	// Find looks for a member to ask for admission: its name, and where its peers reach it. Nil: there is none to ask.
	Find     func(ctx context.Context) (node task.NodeID, raft string, err error)
	Local    bool                     // this node is reached from this machine alone
	CopyRate int64                    // bytes a second that a node may copy to others, or for itself; 0: no limit
	Dir      string                   // data folder; "": there is none
	Disk     func() (log, free int64) // bytes of log and snapshots, and those free on their disk; nil: there is none
	Spare    func() (int64, error)    // bytes that blobs may still take; nil: not known
	Wall     func() time.Time
	Logger   *slog.Logger

	CheckBucket func(context.Context) error // nil if there is no bucket

	Program string       // the version of this node's program
	Newest  uint16       // the cluster version to start at and raise to, for tests of upgrades; 0 means state.Newest
	Front   *front.Front // what this node shows to clients; nil: they see none
	Group   *Group       // its nodes may join without an operator's token; may be nil
}

// Members is what one running node knows of the cluster's members, and does about them.
type Members struct {
	Monitor Monitor

	cfg      Config
	id       *Identity
	node     Node
	log      *slog.Logger
	instance string             // tells this process from others of the same node
	probe    pace.Cached[error] // why the data directory cannot be written to
	proof    GroupProof
	answers  answers
	seen     seen
	backup   lastBackup
	caughtUp atomic.Bool // once since it started

	strangers strangers
	changes   changes       // what the leader does about its members
	admitting chan struct{} // holds one while a node is being admitted here
	elected   chan struct{} // wakes seekAdmission when this node can admit itself
	admitted  chan struct{} // closed when the cluster has admitted this node
	removed   atomic.Bool   // from the cluster: this node ends
	notLost   atomic.Bool   // the member whose place this node wanted

	copied      blobs.Copied // by this node, while it joins
	hasCopied   atomic.Bool  // everything that the members had
	copyTrouble atomic.Value // string: why this node cannot copy
}

// New makes a node's Members. Run must follow.
func New(cfg Config) *Members {
	m := &Members{
		cfg: cfg, node: cfg.Node, log: cfg.Logger, instance: hex.EncodeToString(random(16)),
		admitting: make(chan struct{}, 1), elected: make(chan struct{}, 1), admitted: make(chan struct{}),
		changes: changes{of: map[task.NodeID]*change{}, wake: make(chan struct{}, 1)},
	}
	m.id, m.backup.dir = &m.cfg.Identity, cfg.Dir
	m.Monitor.members = m
	m.proof = m.groupProof()
	m.backup.load()
	m.seen.load(cfg.Dir)
	return m
}

// Run has this node admitted, and looks after what it knows of the others. It returns an error when the node must not
// run any more.
func (m *Members) Run(ctx context.Context) error {
	loops := []pace.Loop{m.seekAdmission, m.watchMembership, m.compareStates, m.Monitor.askRegularly}
	if m.cfg.CheckBucket != nil {
		loops = append(loops, m.Monitor.watchBucket)
	}
	if m.cfg.Front != nil {
		loops = append(loops, m.announceURL)
	}
	if m.cfg.Dir != "" {
		loops = append(loops, m.keepIdentity, m.yieldToSuccessor, func(ctx context.Context) error { return m.seen.keep(ctx, m.cfg.Dir) })
	}
	return pace.Together(ctx, loops...)
}

// Lead goes on with changes of the members, and of the cluster's version, while this node leads.
func (m *Members) Lead(ctx context.Context) error {
	select {
	case m.elected <- struct{}{}:
	default:
	}
	return pace.Together(ctx, m.raiseVersion, m.changeMembers, m.yieldWhenFull)
}

// Handle answers other coordinators on their port. What only members may ask for goes to rest. Clients' port tells who
// is there, for whoever wants to join.
func (m *Members) Handle(clients, coordinators *http.ServeMux, rest http.Handler) {
	clients.HandleFunc("GET "+PathInstance, m.serveInstance)
	coordinators.HandleFunc("GET "+PathInstance, m.serveInstance)
	coordinators.HandleFunc("GET "+pathTestimony, m.serveTestimony)
	coordinators.HandleFunc("POST "+pathJoin, joinHandler(m.serveJoin))
	coordinators.HandleFunc("POST "+pathAdmit, joinHandler(m.serveAdmit))
	coordinators.Handle("GET "+pathMembers+"{node}", m.membersOnly(m.serveMember))
	coordinators.Handle("GET "+pathStanding, m.membersOnly(m.serveStanding))
	coordinators.Handle("/", m.membersOnly(func(w http.ResponseWriter, r *http.Request) {
		if err := m.left(); err != nil {
			answer.SendJSON(w, http.StatusServiceUnavailable, err)
			return
		}
		rest.ServeHTTP(w, r)
	}))
}

// left returns the node's alarm, if any, as a refusal that sends clients to another coordinator.
func (m *Members) left() error {
	if err := m.node.Alarm(); err != nil {
		return protocol.Refuse(protocol.CodeNoLeader, "%v", err)
	}
	return nil
}

func (m *Members) serveInstance(w http.ResponseWriter, _ *http.Request) {
	answer.SendJSON(w, http.StatusOK, Instance{m.id.Cluster, m.id.Node, m.id.Raft, m.instance, m.proof, m.id.Supersedes})
}

// find is what the state says of a node; nil: it does not name it.
func (m *Members) find(node task.NodeID) (found *state.Member) {
	m.node.View(func(s *state.State) {
		if p, ok := s.Members.Get(node); ok {
			found = new(*p)
		}
	})
	return found
}

// present is find, but for members that were removed.
func (m *Members) present(node task.NodeID) *state.Member {
	if p := m.find(node); p != nil && !p.Removed {
		return p
	}
	return nil
}

// all are the members that were not removed, as the state says.
func (m *Members) all() (all []state.Member) {
	m.node.View(func(s *state.State) { s.Members.All(func(p *state.Member) { all = append(all, *p) }) })
	return all
}

// everybody are all members, by name. A node that has just come up knows them from its log alone, which says no more
// than their names, and where they meet.
func (m *Members) everybody() []state.Member {
	all := m.all()
	servers, _ := m.node.Servers() // nil if Raft has stopped
	for node, s := range servers {
		if m.find(node) == nil {
			all = append(all, state.Member{Node: node, Raft: s.Address})
			if node == m.id.Node {
				all[len(all)-1].URL = m.id.URL
			}
		}
	}
	slices.SortFunc(all, byName)
	return all
}

func byName(a, b state.Member) int { return cmp.Compare(a.Node, b.Node) }

// others are where the other members are. After a restart, the state is that of the last snapshot until a leader lets
// the node apply its log, so the saved list may be newer.
func (m *Members) others() (places []Place) {
	if m.Changes() < m.id.Changes {
		return m.id.Others
	}
	for _, p := range m.all() {
		if p.Node != m.id.Node {
			places = append(places, Place{p.Node, p.Raft, p.URL})
		}
	}
	slices.SortFunc(places, Place.compare)
	return places
}

// AddressOf is where a member's peers reach it; "" if it is not known here, or is this node.
func (m *Members) AddressOf(node task.NodeID) string {
	if p := m.find(node); p != nil && node != m.id.Node {
		return p.Raft
	}
	return ""
}

// Changes is how many changes of the members this node knows of.
func (m *Members) Changes() (n uint64) {
	m.node.View(func(s *state.State) { n = s.Cluster().Changes })
	return n
}

// Stores are the blobs of the other members: a blob must be on a majority of the same nodes that the log is.
func (m *Members) Stores() (blobs.Peers, error) {
	servers, err := m.node.Servers()
	if err := cmp.Or(err, m.left()); err != nil {
		return blobs.Peers{}, err
	}
	found := blobs.Peers{Self: m.id.Node, Leaving: map[task.NodeID]bool{}}
	var changes uint64
	m.node.View(func(s *state.State) {
		changes = s.Cluster().Changes
		for node := range servers {
			if p, ok := s.Members.Get(node); ok {
				found.Leaving[node] = p.Leaving
			}
		}
	})
	for node, server := range servers {
		switch {
		case node == m.id.Node:
			found.Voter, found.Leaves = server.Voter, found.Leaving[node]
		case server.Voter:
			found.Voters = append(found.Voters, m.store(node, changes))
		default:
			found.Joining = append(found.Joining, m.store(node, changes))
		}
	}
	return found, nil
}

// store reaches the blobs of a node. Where the node's address is not known here, it counts, and has nothing.
func (m *Members) store(node task.NodeID, changes uint64) blobs.Peer {
	return blobs.NewPeer(node, peers.URL(node, ""), changes, m.cfg.Peers.Client())
}

// keepIdentity notes in the data folder that the log holds something, that the node has or lost its claim to a place,
// where the others are, and that it was removed.
func (m *Members) keepIdentity(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	kept := *m.id
	for {
		id := kept
		id.URL = m.url()
		id.Begun = id.Begun || m.node.Status().Applied > 0
		select {
		case <-m.admitted:
			id.Replaces = ""
		default:
		}
		if changes, others := m.Changes(), m.others(); changes > id.Changes && len(others) > 0 {
			id.Changes, id.Others = changes, others
		}
		if id.Begun != kept.Begun || id.URL != kept.URL || id.Replaces != kept.Replaces || id.Changes != kept.Changes {
			err := id.Write(m.cfg.Dir)
			if err == nil {
				kept = id
			} else if !fsutil.IsOutOfDescriptors(err) && !fsutil.IsNoSpace(err) { // these pass: the next tick tries again
				return err
			}
		}
		changed := m.node.Changed()
		if kept.Begun { // the rest may wait
			changed = nil
		}
		select {
		case <-ctx.Done():
			kept.Removed = m.removed.Load()
			if m.notLost.Load() && kept.Replaces != "" {
				kept.Replaces = ""
			} else if !kept.Removed {
				return nil
			}
			return kept.Write(m.cfg.Dir)
		case <-tick.C:
		case <-changed:
		}
	}
}
