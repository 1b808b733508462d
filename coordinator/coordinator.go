// Package coordinator is one node of a Sheaf cluster: it wires the replicated state, the blobs, the exchanges, the
// leader's loops and the HTTP interface together, and knows how a node is made, joins, and comes back.
//
// Open takes the data folder and the ports; Run keeps the node going until its context ends or something fails that
// must not be survived. The process then exits, a supervisor starts it again, and the node goes on from its disk.
package coordinator

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/uplink"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Coordinator is one node of a data folder, ready to run.
type Coordinator struct {
	*Assembly
	cfg        Config
	disk       *disk.Disk
	listener   net.Listener
	challenges net.Listener // for an ACME authority; may be nil
	gate       *gate.Gate   // bounds who is connected to the listener
	link       *uplink.Link
	port       *peers.Port
	known      atomic.Pointer[members.Members] // set when the node is put together
	front      *front.Front
	unlock     func() error
}

// Open takes the data folder and the ports of a node. Run must follow.
func Open(ctx context.Context, cfg Config) (*Coordinator, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	c := &Coordinator{cfg: cfg, link: uplink.New(cfg.Logger)}
	if err := c.open(ctx); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *Coordinator) open(ctx context.Context) (err error) {
	if err := fsutil.MkdirAllSync(c.cfg.Dir, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if c.unlock, err = fsutil.Lock(filepath.Join(c.cfg.Dir, "lock")); err != nil {
		return fmt.Errorf("data directory %s: %w; each coordinator needs its own directory (--data)", c.cfg.Dir, err)
	}
	disk.DropBallast(c.cfg.Dir, c.cfg.Logger)
	if err := checkRestored(c.cfg.Dir); err != nil {
		return err
	}
	if err := c.listen(); err != nil {
		return err
	}
	key, err := members.NodeKey(c.cfg.Dir)
	if err != nil {
		return err
	}
	start := &members.Start{
		Dir: c.cfg.Dir, Foreign: foreignFile(c.cfg.Dir), Name: c.cfg.Name, Bootstrap: c.cfg.Bootstrap, Join: c.cfg.Join, Replace: c.cfg.Replace,
		Token: c.cfg.Token, Group: c.cfg.Group, URL: c.cfg.Advertise, Raft: c.cfg.advertiseRaft, Wall: c.cfg.Wall, Logger: c.cfg.Logger,
	}
	previous := c.previousAddress()
	id, err := c.identify(ctx, start, key)
	if err != nil {
		return err
	}
	c.openGate()
	if err := CheckFolders(c.cfg.Dir, id); err != nil {
		return err
	}
	if err := c.openFront(&id, previous); err != nil {
		return err
	}
	return c.openParts(ctx, id, key, start)
}

func (c *Coordinator) listen() (err error) {
	c.listener, err = net.Listen("tcp", c.cfg.Listen)
	if err != nil {
		return fmt.Errorf("listening for clients on %s: %w; choose another address with --listen", c.cfg.Listen, err)
	}
	return nil
}

// identify returns the node's identity. A node of a group may wait a long time for it, and closes its port meanwhile,
// so that peers and clients move on at once.
func (c *Coordinator) identify(ctx context.Context, start *members.Start, key *ecdsa.PrivateKey) (members.Identity, error) {
	if start.Group == nil {
		return start.Identity(ctx, key)
	}
	if err := c.listener.Close(); err != nil {
		return members.Identity{}, err
	}
	id, err := start.Identity(ctx, key)
	if err != nil {
		return id, err
	}
	return id, c.listen()
}

// openGate bounds the connections of clients.
func (c *Coordinator) openGate() {
	most := gate.Clients(c.cfg.MaxConnections)
	if most < c.cfg.MaxConnections {
		c.cfg.Logger.Warn("the file descriptor limit is too low for the configured number of client connections; raise the limit (ulimit -n, LimitNOFILE under systemd)",
			"can", most, "allowed", c.cfg.MaxConnections)
	}
	c.gate = gate.New(c.link.ClientListener(c.listener), gate.Config{Limit: most, PerHost: c.cfg.MaxPerHost, Logger: c.cfg.Logger})
}

// openParts opens the node's stores and ports, and puts it together.
func (c *Coordinator) openParts(ctx context.Context, id members.Identity, key *ecdsa.PrivateKey, start *members.Start) (err error) {
	var raft consensus.Stores
	var both errgroup.Group // each reads hundreds of megabytes
	both.Go(func() (err error) {
		raft, err = c.openRaft(id, key)
		return err
	})
	c.disk, err = disk.Open(ctx, disk.Config{
		Dir: c.cfg.Dir, Quota: c.cfg.Quota, Reserve: c.cfg.Reserve, Scrub: c.cfg.Scrub, Bucket: c.cfg.Bucket, Cluster: id.Cluster, Logger: c.cfg.Logger,
	})
	defer func() {
		if err != nil { // no node has taken over the log, so it must be closed here
			for _, s := range raft.Close {
				err = errors.Join(err, s.Close())
			}
		}
	}()
	if err := errors.Join(both.Wait(), err); err != nil {
		return err
	}
	if err := checkLog(c.cfg.Dir, id, raft); err != nil {
		return err
	}
	parts := Parts{
		Config: members.Config{
			Identity: id, Key: peers.FingerprintOf(key), Peers: c.port, Places: c.port.Places, CopyRate: c.cfg.CopyRate, Dir: c.cfg.Dir, Disk: c.disk.Use,
			Local: members.Loopback(c.listener.Addr().String()) && members.Loopback(c.cfg.Raft), Wall: c.cfg.Wall, Logger: c.cfg.Logger,
			Program: c.cfg.Program, Front: c.front, Group: c.cfg.Group, Spare: c.disk.Spare,
		},
		Raft: raft, Public: c.disk.Public, Outputs: c.disk.Outputs, Timing: c.cfg.Timing, Now: c.cfg.Now, Connections: c.gate.Counts, Link: c.link,
		Collect: &Collected{Clock: c.disk.Clock, Disk: c.disk, Config: collect.Config{Public: c.disk.Public, Outputs: c.disk.Outputs.Large, Small: c.disk.Outputs.Alone, Pace: collectPace}},
		Uploads: uploads.Config{Partial: c.disk.Uploads, Room: func(bytes int64) (func(), error) { return c.disk.Take(1, bytes) }, Spare: c.disk.Spare},
		Inspect: c.cfg.Inspect, Networks: c.cfg.SharedNetworks, Addons: c.cfg.Addons,
	}
	if c.cfg.Join != "" {
		parts.Find = start.Find
	} else if c.cfg.Group != nil {
		parts.Find = start.FindPeer
	}
	if bucket := c.disk.Bucket; bucket != nil {
		parts.Public, parts.Shared = bucket.Public, disk.InBucket
		parts.CheckBucket = bucket.Public.Check
		parts.Collect.Public, parts.Collect.Outputs = nil, nil
		parts.Bucket = &Bucket{Public: bucket.Public, Outputs: bucket.Outputs, Pace: collectPace}
		if !c.cfg.BucketHidden {
			parts.Uploads.Public.Direct = bucket.Public
		}
	}
	c.Assembly, err = Assemble(parts)
	if err != nil {
		return err
	}
	c.known.Store(c.members)
	c.outside.Handle("GET "+protocol.PathStorage, c.api.AdmitMembers(http.HandlerFunc(c.serveStorage)))
	return nil
}

// collectPace bounds what the search for unused blobs reads or copies, in bytes a second.
const collectPace = 16 << 20

// openRaft opens the folder's log and the port for other coordinators.
func (c *Coordinator) openRaft(id members.Identity, key *ecdsa.PrivateKey) (consensus.Stores, error) {
	if err := c.openPort(id, key); err != nil {
		return consensus.Stores{}, err
	}
	stream, err := consensus.NewStream(id.Node, id.Raft, c.port)
	if err != nil {
		return consensus.Stores{}, err
	}
	transport := consensus.NewTransport(stream, c.cfg.Logger)
	stores, err := consensus.OpenDir(filepath.Join(c.cfg.Dir, "raft"), transport, c.cfg.Logger)
	if err != nil {
		return consensus.Stores{}, errors.Join(err, transport.Close())
	}
	return stores, nil
}

// openPort opens the port at which the other coordinators meet this one.
func (c *Coordinator) openPort(id members.Identity, key *ecdsa.PrivateKey) error {
	authority, err := id.CertificateAuthority()
	if err != nil {
		return fmt.Errorf("%s: %w", members.IdentityFile(c.cfg.Dir), err)
	}
	// Until the node is put together it knows nobody.
	vouch := func(ctx context.Context, p peers.Peer) error {
		if known := c.known.Load(); known != nil {
			return known.Vouch(ctx, p)
		}
		return nil
	}
	address := func(node task.NodeID) string {
		if known := c.known.Load(); known != nil {
			return known.AddressOf(node)
		}
		return ""
	}
	c.port, err = peers.Listen(peers.Config{
		Node: id.Node, Authority: authority, Key: key, Vouch: vouch, Address: address, Link: c.link, Now: c.cfg.Wall, Logger: c.cfg.Logger,
	}, c.cfg.Raft)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --raft", err)
	}
	return nil
}

// previousAddress returns the address that the node announced when it last ran, or zero for a new node.
func (c *Coordinator) previousAddress() protocol.Address {
	id, err := members.ReadIdentity(c.cfg.Dir)
	if err != nil || !id.Begun {
		return protocol.Address{}
	}
	a, _ := protocol.ParseAddress(id.URL) // a restored node has none yet
	return a
}

// openFront gets the certificate for clients ready, and notes it in the node's identity.
func (c *Coordinator) openFront(id *members.Identity, previous protocol.Address) error {
	kind, err := c.cfg.HTTPS.kind(c.cfg.Listen)
	if err != nil {
		return err
	}
	authority, err := id.AuthorityForClients()
	if err != nil {
		return fmt.Errorf("%s: %w", members.IdentityFile(c.cfg.Dir), err)
	}
	a, err := protocol.ParseAddress(c.cfg.Advertise)
	if err != nil {
		return err
	}
	h := &c.cfg.HTTPS
	if h.Challenges != "" {
		c.challenges, err = net.Listen("tcp", h.Challenges)
		if err != nil {
			return fmt.Errorf("--acme-listen: %w", err)
		}
	}
	c.front, err = front.Open(front.Config{
		Kind: kind, Address: a, Previous: previous, Dir: c.cfg.Dir, Authority: authority, Cert: h.Cert, Key: h.Key,
		Domains: h.Domains, Email: h.Email, Directory: h.Directory, Challenges: c.challenges, Now: c.cfg.Wall, Logger: c.cfg.Logger,
	})
	if err == nil && kind != front.Plain && c.cfg.Addons != nil {
		c.front.External, err = c.cfg.Addons.Certificates(c.front)
	}
	if err != nil {
		return err
	}
	id.URL = c.front.URL()
	return id.Write(c.cfg.Dir)
}

// serveStorage says how this node's disk stands.
func (c *Coordinator) serveStorage(w http.ResponseWriter, r *http.Request) {
	v, err := c.Storage(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	admin := c.api.OperatorOnly(r, protocol.RoleAdmin) == nil
	var hasPrivate bool
	c.State(func(s *state.State) { hasPrivate = s.Cluster().HasPrivate })
	for _, l := range c.blobs.Lost() {
		if !admin && l.Area == "outputs" && (l.Sheaf.IsZero() || hasPrivate) {
			l.Digest, l.Sheaf = task.Digest{}, task.Digest{} // the result may still be secret (T3, A1)
		}
		v.Lost = append(v.Lost, l)
	}
	if len(v.Lost) == 0 && v.Collect.Failed == collect.Spared { // the loss has ended since that round
		v.Collect.Failed = ""
	}
	answer.SendJSON(w, http.StatusOK, v)
}

// Storage says how this node's disk and the blobs on it stand.
func (c *Coordinator) Storage(ctx context.Context) (protocol.StorageView, error) {
	v, err := c.disk.View(ctx)
	v.Node = c.parts.Identity.Node
	k, _ := c.collected()
	v.Collect = protocol.CollectView{
		Rounds: k.Rounds, Time: k.Now, Took: k.Took.Milliseconds(), Blobs: k.Gone.Blobs, Bytes: k.Gone.Bytes,
		Aside: k.Aside.Blobs, AsideBytes: k.Aside.Bytes, Unfinished: k.Broken, Failed: k.Failed,
	}
	return v, err
}

// run runs all parts of the node. It calls stopping as soon as any of them ends, so that Run can bound the wait for
// the others.
func (c *Coordinator) run(ctx context.Context, stopping func()) error {
	defer stopping()
	clients, coordinators := c.server(c.Handler()), c.server(c.PeerHandler())
	c.gate.Attach(clients)
	c.port.Attach(coordinators)
	var assemblyErr error
	err := pace.Together(ctx, c.port.Run, c.front.Run, c.link.Run,
		func(ctx context.Context) error {
			assemblyErr = c.Assembly.run(ctx, stopping) // also calls stopping when another part fails
			return assemblyErr
		},
		func(ctx context.Context) error { return c.disk.Run(ctx, c.Node, c.blobs.Repair) },
		func(ctx context.Context) error { return c.Audit(ctx, c.caughtUp) },
		func(ctx context.Context) error { return serve(ctx, coordinators, c.port.HTTP()) },
		func(ctx context.Context) error { return serve(ctx, clients, c.front.Listener(c.gate)) },
	)
	if errors.Is(assemblyErr, halt.ErrStuck) {
		return assemblyErr // a blocked write may still complete, so no other process must get the directory yet
	}
	return errors.Join(err, c.close())
}

// caughtUp reports whether this node's state is about as recent as the leader's.
func (c *Coordinator) caughtUp() bool {
	s := c.Node.Status()
	return s.Serving || s.Leader != "" && s.Leader != s.Node && s.Commit > 0 && s.Applied >= s.Commit
}

func (c *Coordinator) server(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(c.cfg.Logger.Handler(), slog.LevelDebug),
	}
}

// serve runs an HTTP server until ctx ends, and lets answers on their way finish.
func serve(ctx context.Context, server *http.Server, l net.Listener) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	g.Go(func() error {
		<-ctx.Done()
		short, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		if err := server.Shutdown(short); err != nil {
			return server.Close()
		}
		return nil
	})
	return g.Wait()
}

// close gives back what open took, as far as it got.
func (c *Coordinator) close() error {
	var errs []error
	if c.disk != nil {
		errs = append(errs, c.disk.Close())
	}
	for _, l := range []net.Listener{c.listener, c.challenges} {
		if l == nil {
			continue
		}
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	if c.port != nil {
		errs = append(errs, c.port.Close())
	}
	if c.unlock != nil {
		errs = append(errs, c.unlock())
	}
	return errors.Join(errs...)
}
