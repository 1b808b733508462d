package coordinator

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/coordinator/httpapi"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/reclaim"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/sweep"
	"github.com/sheafgrid/sheaf/coordinator/uplink"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Parts are what a node is put together from. Tests bring parts that live in memory.
type Parts struct {
	members.Config // but for Node and Blobs

	Raft     consensus.Stores
	Public   storage.Blobs
	Outputs  storage.Blobs
	Timing   consensus.Timing
	Trailing uint64                                 // entries that stay behind a snapshot; 0: the default
	Shared   func(area blobs.Area, size int64) bool // what of these is in a store that all nodes share; nil: nothing
	Collect  *Collected                             // the parts of these stores from which unused blobs are deleted; nil: none are
	Bucket   *Bucket                                // the parts of these stores that all nodes share, and from which unused blobs are deleted; nil: there are none
	Now      func() int64                           // monotonic milliseconds; nil: the process's own
	Addons   addon.Set                              // may be nil

	// Where there are ports:
	Connections func() gate.Counts // of clients
	Link        *uplink.Link       // counts their bytes, and those of peers
	Uploads     uploads.Config     // only Partial, Room, Spare and Public.Direct
	Inspect     requests.Inspect   // checks published modules; nil: in this process
	Networks    []netip.Prefix     // that unrelated hosts share
}

// Collected are stores from which unused blobs are deleted, and their clock.
type Collected struct {
	collect.Config // but for Node, Read, Alarm and Logger
	Clock          *collect.Clock
	Disk           *disk.Disk // holds the stores; nil if they are in memory
}

// Bucket describes the stores that all nodes share. The leader deletes unused blobs from them. Assemble supplies Node,
// Read and Logger.
type Bucket = collect.SharedConfig

// Assembly is a node without its files and ports.
type Assembly struct {
	*consensus.Node
	parts    Parts
	members  *members.Members
	blobs    *blobs.Store
	collect  *collect.Collector       // nil: nothing is deleted from this node's disk
	shared   *collect.SharedCollector // nil: there is no bucket
	reclaim  *reclaim.Reclaimer
	dispatch *dispatch.Dispatcher
	api      *httpapi.Server
	sweep    *sweep.Sweeper
	outside  *http.ServeMux // for clients, publishers and browsers
	inside   *http.ServeMux // for coordinators
	hooks    addon.Hooks
}

// Assemble puts a node together. Its Run must follow.
func Assemble(p Parts) (*Assembly, error) {
	a := &Assembly{parts: p}
	a.blobs = blobs.New(p.Public, p.Outputs, func() (blobs.Peers, error) { return a.members.Stores() }, p.Logger)
	if p.Collect != nil {
		a.blobs.UseClock(p.Collect.Clock, func() task.Millis { return a.Node.ServiceTime() })
	}
	if p.Dir != "" {
		a.blobs.UseLossFile(filepath.Join(p.Dir, "lost.json"))
	}
	if p.Shared != nil {
		a.blobs.UseShared(p.Shared)
	}
	started, err := p.Raft.HasState()
	if err != nil {
		return nil, err
	}
	keeper, _ := p.Outputs.(consensus.Keeper)
	a.Node, err = consensus.Open(consensus.Config{
		Node: p.Identity.Node, Stores: p.Raft, Timing: p.Timing, Trailing: p.Trailing,
		Logger: p.Logger, Lead: a.lead, Keeper: keeper, Now: p.Now, Wall: p.Wall,
		Witnesses: func(ctx context.Context, node task.NodeID, address string) (consensus.Testimony, error) {
			return a.members.Witness(ctx, node, address)
		},
		Refill: func(ctx context.Context) error { return a.members.Refill(ctx) },
	})
	if err != nil {
		return nil, err
	}
	if !started && p.Identity.Bootstrap != nil {
		if err := a.Node.Bootstrap(p.Identity.Raft); err != nil {
			return nil, err
		}
	}
	p.Config.Node, p.Blobs = a.Node, a.blobs
	a.members = members.New(p.Config)
	read := collect.Read{Public: a.blobs.In(blobs.Public), Outputs: a.blobs.In(blobs.Outputs)}
	if p.Collect != nil {
		cfg := p.Collect.Config
		cfg.Node, cfg.Read, cfg.Alarm, cfg.Logger = a.Node, read, a.entriesLost, p.Logger
		a.collect = collect.New(cfg)
	}
	if p.Bucket != nil {
		cfg := *p.Bucket
		cfg.Node, cfg.Read, cfg.Alarm, cfg.Logger = a.Node, read, a.entriesLost, p.Logger
		a.shared = collect.NewShared(cfg)
	}
	a.reclaim = a.newReclaimer()
	a.openAPI()
	return a, nil
}

// openAPI builds everything that answers HTTP requests.
func (a *Assembly) openAPI() {
	p, id, logger := &a.parts, &a.parts.Identity, a.parts.Logger
	public, outputs := a.blobs.In(blobs.Public), a.blobs.In(blobs.Outputs)
	rnd := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	tasks := dispatch.NewTasks(public)
	tasks.Private = outputs
	files := private.New(a.Node, outputs, tasks)
	a.dispatch = dispatch.New(a.Node, outputs, tasks, rnd, logger)
	released := archive.New(a.Node, public, outputs)
	a.sweep = sweep.New(a.Node, public, outputs, released, tasks, logger)
	a.sweep.HeedCallers(a.dispatch)
	log := ledgerlog.New(a.Node, public)

	reader := &views.Reader{Name: id.Node, Cluster: id.Cluster, Fingerprint: p.Front.Fingerprint(), Node: a.Node, Dispatch: a.dispatch, Fleet: a.dispatch.Fleet(), Archive: released}
	patience := cmp.Or(p.Timing.Patience, p.Timing.Heartbeat)
	monitor := &a.members.Monitor
	reader.Health, reader.Facts, a.dispatch.CheckRoom = monitor.Health, monitor.Facts, monitor.CheckRoom
	reader.Starved, a.dispatch.Starved = a.blobs.Starved, a.blobs.Starved
	forwarder := forward.New(forward.Config{
		Name: id.Node, Node: a.Node, NotYet: a.members.NotYet, Client: p.Peers.Client(), Shared: p.Networks, Patience: patience,
	})
	signed := requests.New(requests.Config{
		Cluster: id.Cluster, Node: a.Node, Dispatch: a.dispatch, Members: a.members, Public: public, Private: files, Archive: released, Views: reader, Forward: forwarder, LogKey: log.Key,
		Patience: patience, Inspect: p.Inspect, Refusal: a.refusal, Lifetime: a.blobs.Lifetime(), Logger: logger,
	})
	up, uploaded := p.Uploads, a.blobs.Uploads()
	up.Cluster, up.Node, up.Public.Store, up.Outputs.Store = id.Cluster, a.Node, public, uploaded
	up.Asked, up.Network, up.Refusal, up.Logger = a.dispatch.Asked, forwarder.Network, a.refusal, logger
	up.Public.CheckRoom, up.Outputs.CheckRoom, up.Refused = monitor.CheckRoom, monitor.CheckRoom, monitor.NoteRefusal
	up.Repairs, up.Lifetime = outputs, a.blobs.Lifetime()
	receiver := uploads.New(up)
	signed.Upload = receiver.PutFor
	a.api = httpapi.New(httpapi.Config{
		URL: id.URL, Node: a.Node, Dispatch: a.dispatch, Log: log, Members: a.members, Public: public, Outputs: uploaded, Private: files, DirectPublic: up.Public.Direct,
		Views: reader, Forward: forwarder, Requests: signed, Uploads: receiver,
		Holds: p.Public.Has, Refusal: a.refusal, Logger: logger,
	})
	if p.Bucket != nil {
		a.api.Holds = p.Bucket.Public.InPlace
	}

	if p.Addons != nil {
		a.hooks = p.Addons.Attach(addon.Core{
			Cluster: id.Cluster, URL: id.URL, Dir: p.Dir, Node: a.Node, Members: a.members, Log: log, Public: public, Outputs: uploaded, Views: reader,
			Forward: forwarder, Requests: signed, Uploads: receiver, API: a.api, OpenAPI: httpapi.OpenAPI, Refusal: a.refusal, Logger: logger,
			ServerPin: p.Front.ServerPin, Signer: a.api.Signer, Visitor: a.api.Visitor, SetSession: a.api.SetSession, TaskLog: a.dispatch.TaskLog,
			OperatorOnly: a.api.OperatorOnly, HoldBlobs: a.reclaim.Hold,
			Probes: addon.Probes{
				Identity: id, Program: p.Program, Node: a.Node, Public: p.Public, Outputs: p.Outputs, HasBucket: p.Bucket != nil,
				Backlog: a.blobs.Backlog, Collected: a.collected, Front: p.Front, Link: p.Link, Connections: p.Connections,
			},
		})
	}
	signed.Checks = a.hooks.Checks
	a.dispatch.HeedPower(a.hooks.Grids)
	a.route()
	if monitor := a.hooks.Monitor; monitor != nil {
		signed.Answered = monitor.Answered
		a.outside.Handle("GET /metrics", monitor)
	}
}

// route sets up the routing of both ports.
func (a *Assembly) route() {
	for _, routes := range a.hooks.Routes {
		a.api.Mount(routes)
	}
	a.api.Mount(answer.Routes{"POST " + protocol.PathReclaim + "{request}": a.serveReclaim})
	a.api.NoPage = a.hooks.NoPage
	api := a.api.AdmitMembers(cmp.Or[http.Handler](a.hooks.Gateway, a.api))
	a.outside, a.inside = http.NewServeMux(), http.NewServeMux()
	a.outside.HandleFunc("GET /healthz", a.serveLiveness)
	a.outside.Handle("/", api)
	rest := http.NewServeMux()
	rest.Handle("/internal/", a.blobs.Handler(a.members.Changes))
	a.reclaim.Handle(rest)
	rest.Handle("/", api)
	a.members.Handle(a.outside, a.inside, rest)
}

// refusal converts an error to the refusal that a client receives. It counts all refusals, and logs internal errors.
func (a *Assembly) refusal(err error) *protocol.Error {
	e := protocol.AsError(err)
	if a.hooks.Monitor != nil {
		a.hooks.Monitor.Refused(e.Code)
	}
	if e.Code == protocol.CodeInternal {
		a.parts.Logger.Error("a request failed", "error", err)
	}
	return requests.Reworded(*a.members.Monitor.Explain(e))
}

// Handler answers HTTP requests of clients, publishers and browsers.
func (a *Assembly) Handler() http.Handler {
	if a.hooks.Wrap != nil {
		return a.hooks.Wrap(a.outside)
	}
	return a.outside
}

// PeerHandler answers HTTP requests of coordinators; peers.CallerOf says whose.
func (a *Assembly) PeerHandler() http.Handler { return a.inside }

// Run keeps the node going until ctx ends or it fails.
func (a *Assembly) Run(ctx context.Context) error { return a.run(ctx, func() {}) }

// run is Run, and calls stopping when the node begins to stop.
func (a *Assembly) run(ctx context.Context, stopping func()) error {
	g, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, stopping)
	var nodeErr error
	g.Go(func() error {
		nodeErr = a.Node.Run(ctx)
		return nodeErr
	})
	g.Go(func() error { return a.members.Run(ctx) })
	g.Go(func() error { return a.reclaim.Run(ctx) })
	g.Go(func() error { return pace.Together(ctx, a.hooks.Run...) })
	if a.collect != nil {
		g.Go(func() error { return a.collect.Run(ctx) })
	}
	err := g.Wait()
	a.blobs.Close()
	a.parts.Peers.Client().CloseIdleConnections()
	switch {
	case errors.Is(nodeErr, halt.ErrStuck): // it comes seconds after the first error
		return nodeErr
	case errors.Is(err, context.Canceled):
		return nil
	}
	return err
}

// Info says who a node is and where it is reached.
type Info struct {
	Node    task.NodeID
	Cluster task.ClusterID
	URL     string // with the fingerprint that clients need, if they need one
	Raft    string
	Metrics string // lets Prometheus read the metrics from another machine
}

// Info says who the node is and where it is reached.
func (a *Assembly) Info() Info {
	id := &a.parts.Identity
	return Info{Node: id.Node, Cluster: id.Cluster, URL: id.URL, Raft: id.Raft, Metrics: id.MetricsToken()}
}

// Invite makes a token that lets one more node join, for some time.
func (a *Assembly) Invite(life time.Duration) (string, error) {
	t, err := a.members.JoinToken(life)
	return t.Token, err
}

// State calls fn with the node's replica of the state, to be read only.
func (a *Assembly) State(fn func(*state.State)) { a.Node.View(fn) }

// lead is what this node does while it leads.
func (a *Assembly) lead(ctx context.Context) error {
	a.dispatch.Reset()
	if err := a.initCluster(ctx); err != nil {
		return err
	}
	loops := append([]pace.Loop{a.sweep.Run, a.members.Lead}, a.hooks.Lead...)
	if a.shared != nil {
		loops = append(loops, a.shared.Run)
	}
	return pace.Together(ctx, loops...)
}

// initCluster writes a new cluster's first entry.
func (a *Assembly) initCluster(ctx context.Context) error {
	fresh := false
	a.Node.View(func(s *state.State) { fresh = s.Cluster().ID.IsZero() })
	id := &a.parts.Identity
	if b := id.Bootstrap; fresh && b != nil {
		_, err := a.Node.Propose(ctx, &state.InitCluster{
			ID: id.Cluster, Secret: id.Secret, Operator: b.Operator, Anyone: b.Anyone, Publishers: b.Publishers,
			Version: cmp.Or(a.parts.Newest, state.Newest),
		})
		if errors.Is(err, consensus.ErrNotLeader) || errors.Is(err, consensus.ErrUnknown) {
			return nil // the next leader, this node again, does it
		}
		return err
	}
	return nil
}

// CollectBlobs deletes this node's unused blobs now, and, if it leads, those of the bucket.
func (a *Assembly) CollectBlobs(ctx context.Context) error {
	var err error
	if a.collect != nil {
		err = a.collect.Round(ctx)
	}
	if a.shared != nil && a.Node.Serving() {
		err = errors.Join(err, a.shared.Round(ctx))
	}
	return err
}

// Audit looks for lost blobs and fetches missed ones, until ctx ends. current reports whether the node has caught up.
func (a *Assembly) Audit(ctx context.Context, current func() bool) error {
	return a.blobs.Audit(ctx, a.Node, current, collectPace)
}

// collected says how the search for unused blobs went, on this node's disk and in the bucket.
func (a *Assembly) collected() (r collect.Report, ok bool) {
	if a.collect != nil {
		r = a.collect.Report()
	}
	if a.shared != nil {
		r = a.shared.Report().With(r)
	}
	return r, a.collect != nil || a.shared != nil
}
