package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/coordinator"
	gateway "github.com/sheafgrid/sheaf/coordinator/boinc"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/download"
	"github.com/sheafgrid/sheaf/internal/halt"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage/s3"
	"github.com/sheafgrid/sheaf/task"
)

type coordinatorCommand struct {
	Data      string `help:"Data folder of this node, created if necessary." required:"" placeholder:"DIR"`
	Listen    string `help:"Address for clients and browsers. Default: ${default}." default:"127.0.0.1:7710" placeholder:"HOST:PORT"`
	Raft      string `help:"Address for the other coordinators; default: --listen with a port 1000 higher." placeholder:"HOST:PORT"`
	Advertise string `help:"URL at which clients reach this node, if it differs from --listen." placeholder:"URL"`
	Name      string `help:"Name for a new node. By default, one is made up." placeholder:"NAME"`
	Bootstrap bool   `help:"Start a new cluster with this node. Only needed the first time."`
	Join      string `help:"URL of a node of the cluster to join. Later, only needed if all nodes have moved." placeholder:"URL"`
	Replace   string `help:"With --join: replace this node, which is lost for good. Only needed the first time." placeholder:"NAME"`
	Token     string `help:"With --join: a token from sheaf operator token. Not needed if the whole cluster runs on this machine." env:"SHEAF_JOIN_TOKEN" placeholder:"TOKEN"`
	httpsFlags
	Publisher  []task.Key     `help:"With --bootstrap: only these accounts may publish. Default: anybody." placeholder:"KEY"`
	Quota      int64          `help:"Space for inputs, and again for outputs, such as 10GiB. 0 means no limit." default:"0" placeholder:"SIZE" type:"bytes"`
	DebugAddr  string         `help:"Address for Go's profiler (pprof), on this machine only, such as 127.0.0.1:6060." placeholder:"HOST:PORT"`
	CopyRate   sizeFlag       `help:"How much this node may copy per second when coordinators join or leave, in MiB or with a unit. 0 means no limit. Default: ${default}." default:"100" placeholder:"SIZE"`
	Timing     string         `help:"How far apart the coordinators are: lan for a few milliseconds, wan for up to 300 ms. Use the same on all of them. Default: ${default}." default:"lan" enum:"lan,wan"`
	Reserve    sizeFlag       `help:"Disk space that uploads must leave free, in MiB or with a unit, such as 2GiB. Default: 1GiB." default:"1024" placeholder:"SIZE"`
	S3         s3Flags        `embed:"" prefix:"s3-"`
	Scrub      sizeFlag       `help:"How much stored data is checked for damage per second, in MiB or with a unit. 0 turns this off. Default: 4 MiB." default:"4" placeholder:"SIZE"`
	Most       int            `help:"How many clients may be connected. Beyond that, the longest idle connections are closed. Default: ${default}." name:"max-connections" default:"8192" placeholder:"N"`
	PerAddress int            `help:"How many connections one address may have (with IPv6, one /64 network). Use 0, no limit, for a proxy on another machine. Default: ${default}." name:"max-connections-per-address" default:"512" placeholder:"N"`
	Shared     []netip.Prefix `help:"Networks that many people share, such as a university's. Machines in them may check each other's results. Private networks always count as shared." name:"shared-network" placeholder:"CIDR"`
	Power      []string       `help:"Where to read how clean a region's power is, such as GB=gb or DE=electricitymaps. Jobs with slack then wait for clean hours. Can be repeated. docs/run/operating.md lists the sources." placeholder:"REGION=SOURCE" sep:"none"`
	Release    string         `help:"Folder with a release, whose programs and packages the page /give offers; or off, to offer nothing. Default: it offers this program." placeholder:"DIR"`
	BOINC      bool           `help:"Serve BOINC clients from a signed folder on this machine. Not needed after sheaf operator boinc enable." name:"boinc"`
	Signed     string         `help:"With --boinc: the folder that sheaf operator boinc sign made, if it was given one." name:"boinc-application" default:"${dataHome}/boinc" type:"path" placeholder:"DIR"`
	Verbose    bool           `help:"Also log what Raft does." short:"v"`
}

// exitTimeout is how long a coordinator may go on after SIGTERM, even if it is still starting. A running node gives up
// sooner by itself, and logs why.
const exitTimeout = 25 * time.Second

// Run runs a node until it is interrupted or fails.
func (c *coordinatorCommand) Run(a *app) error {
	return halt.Run(a.Context, exitTimeout, func() error { return c.run(a) })
}

func (c *coordinatorCommand) run(a *app) error {
	terminal.OutliveReaders()
	level := slog.LevelInfo
	if c.Verbose {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(a.Stderr, &slog.HandlerOptions{Level: level}))
	cfg := coordinator.Config{
		Dir: c.Data, Listen: c.Listen, Raft: c.Raft, Advertise: c.Advertise, Name: task.NodeID(c.Name),
		Join: c.Join, Replace: task.NodeID(c.Replace), Token: c.Token, HTTPS: c.https(), Quota: c.Quota, Reserve: int64(c.Reserve), Scrub: int64(c.Scrub), CopyRate: int64(c.CopyRate), Logger: log,
		MaxConnections: c.Most, MaxPerHost: c.PerAddress, SharedNetworks: c.Shared, Program: version,
	}
	if c.Timing == "wan" {
		cfg.Timing = consensus.TimingWAN()
	}
	if err := c.check(); err != nil {
		return err
	}
	for _, text := range c.Power {
		s, err := coordinator.ParsePowerSource(text)
		if err != nil {
			return terminal.Usagef("--power %w", err)
		}
		cfg.Power = append(cfg.Power, s)
	}
	cfg.S3Hidden = c.S3.Hidden
	var err error
	if cfg.Inspect, err = inspector(log); err != nil {
		return err
	}
	if cfg.S3, err = c.S3.config(a.Context); err != nil {
		return err
	}
	if cfg.BOINC, err = c.boinc(a); err != nil {
		return err
	}
	if cfg.Downloads, err = c.downloads(log); err != nil {
		return err
	}
	defer cfg.Downloads.Close()
	if c.Bootstrap {
		if c.Join != "" {
			return terminal.Usagef("--bootstrap makes a new cluster, --join joins one: give only one of them")
		}
		b, err := c.bootstrap()
		if err != nil {
			return err
		}
		cfg.Bootstrap = b
	}
	debug, err := newDebugServer(c.DebugAddr)
	if err != nil {
		return err
	}
	node, err := coordinator.Open(a.Context, cfg)
	if err != nil {
		return err
	}
	if err := node.WriteScrapeFiles(); err != nil {
		return err
	}
	c.announce(a, node.Info())
	return debug.beside(a.Context, node.Run)
}

// downloads is what the node offers to people who have no sheaf yet.
func (c *coordinatorCommand) downloads(log *slog.Logger) (*download.Offer, error) {
	switch c.Release {
	case "off":
		return nil, nil
	case "":
		offer, err := download.Running()
		if err != nil {
			log.Warn("the page /give offers no program, because this one cannot be read", "error", err)
		}
		return offer, nil
	}
	offer, err := download.OpenRelease(c.Release)
	if err != nil {
		return nil, terminal.Usagef("--release: %w", err)
	}
	return offer, nil
}

// boinc is what the node serves to BOINC's clients; nil: nothing.
func (c *coordinatorCommand) boinc(a *app) (*gateway.Config, error) {
	if !c.BOINC {
		return nil, nil
	}
	signed, err := boinc.OpenApplication(a.Context, c.Signed)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, terminal.Usagef("--boinc needs a signed application, and %s has none; remove the flag and run sheaf operator boinc enable, or name a signed folder with --boinc-application DIR", c.Signed)
	case err != nil:
		return nil, fmt.Errorf("--boinc-application: %w", err)
	}
	return &gateway.Config{Application: signed, Folder: c.Signed}, nil
}

// announce says who the node is, and what a person can do next.
func (c *coordinatorCommand) announce(a *app, info coordinator.Info) {
	a.Print(map[string]any{"node": info.Node, "cluster": info.Cluster, "url": info.URL, "raft": info.Raft})
	url, plain := terminal.ShellWord(info.URL), ""
	if strings.HasPrefix(info.URL, "http://") && !remote.IsLoopback(info.URL) {
		plain = " --plain-http"
	}
	a.Say("Coordinator %s of cluster %s.", info.Node, info.Cluster)
	a.Say("Status page:        %s", info.URL)
	if loopbackOnly(c.Listen) && loopbackOnly(info.Raft) {
		a.Say("Add a coordinator:  sheaf coordinator --data DIR --listen HOST:PORT --join %s", url)
	} else {
		a.Say("Add a coordinator:  sheaf operator token --data %s", terminal.ShellWord(c.Data))
	}
	a.Say("Volunteer:          sheaf client --join %s --allow all%s", url, plain)
	if c.BOINC {
		a.Say("Add in BOINC:       %s/", info.URL)
	}
	a.Say("Submit a job:       sheaf job submit FILE --server %s%s", url, plain)
	if c.Bootstrap && strings.Contains(info.URL, "#") {
		a.Say("Keep copies of:     operator.key and %s, from %s. No backup has them, and a restore needs them.", members.ClusterKeyFile, c.Data)
	}
}

// check refuses what would only fail later, or for ever.
func (c *coordinatorCommand) check() error {
	if _, err := protocol.ParseAddress(c.Join); c.Join != "" && err != nil {
		return terminal.Usagef("--join: %w", err)
	}
	if c.Quota < 0 {
		return terminal.Usagef("--quota %d: want a number of bytes, or 0 for no limit", c.Quota)
	}
	if c.Most < 16 || c.Most > 1<<20 || c.PerAddress < 0 {
		return terminal.Usagef("--max-connections %d --max-connections-per-address %d: want 16 to %d connections, and 0 (no limit) or more of one address", c.Most, c.PerAddress, 1<<20)
	}
	if c.Reserve > 1<<50 || c.Scrub > 1<<40 {
		return terminal.Usagef("--reserve or --scrub: want a size like 2GiB")
	}
	return ownFolder(c.Data, clientMark, "a volunteer's client")
}

// bootstrap says what a new cluster is to be like. Its operator's account is kept in the data folder of the node that
// made it.
func (c *coordinatorCommand) bootstrap() (*members.Bootstrap, error) {
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	key, _, err := identity.LoadOrCreate(filepath.Join(c.Data, "operator.key"), identity.Account, rand.Reader)
	if err != nil {
		return nil, err
	}
	return &members.Bootstrap{Operator: protocol.PublicKey(key), Anyone: len(c.Publisher) == 0, Publishers: c.Publisher}, nil
}

// debugServer answers Go's profiler, for whoever is on this machine.
type debugServer struct {
	listener net.Listener
	server   *http.Server
}

// newDebugServer listens on an address, which must be one of this machine alone: a profile shows what is in memory, and
// taking one costs. With no address there is none, and the result is nil.
func newDebugServer(address string) (*debugServer, error) {
	if address == "" {
		return nil, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, terminal.Usagef("--debug-addr %q: want HOST:PORT, such as 127.0.0.1:6060", address)
	}
	if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
		return nil, terminal.Usagef("--debug-addr %q: profiles show what is in memory, so only an address of this machine is allowed, such as 127.0.0.1:6060", address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listening for profilers on %s: %w; choose another address with --debug-addr", address, err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return &debugServer{listener: l, server: &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}}, nil
}

// beside answers while run runs.
func (d *debugServer) beside(ctx context.Context, run func(context.Context) error) error {
	if d == nil {
		return run(ctx)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := d.server.Serve(d.listener); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("profiler: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		defer d.server.Close()
		return run(ctx)
	})
	return g.Wait()
}

// httpsFlags say what clients see of a coordinator.
type httpsFlags struct {
	TLS           string   `help:"Encryption if you give no certificate: auto makes one, unless only this machine can connect; own always makes one; off uses HTTP, for a proxy that does HTTPS. Default: auto." name:"tls" enum:"auto,own,off" default:"auto" placeholder:"MODE"`
	TLSCert       string   `help:"File with the certificate and its chain (PEM). It is read again when it changes." name:"tls-cert" type:"path" placeholder:"FILE"`
	TLSKey        string   `help:"File with the certificate's key (PEM)." name:"tls-key" type:"path" placeholder:"FILE"`
	ACME          []string `help:"Get a certificate for this name from Let's Encrypt. You accept its terms. Port 443 of the name must lead to --listen or --acme-listen." name:"acme" placeholder:"DOMAIN"`
	ACMEListen    string   `help:"With --acme: also answer the authority here, usually :443, so that clients can keep their port." name:"acme-listen" placeholder:"HOST:PORT"`
	ACMEEmail     string   `help:"With --acme: your e-mail address, for the authority's warnings." name:"acme-email" placeholder:"ADDRESS"`
	ACMEDirectory string   `help:"With --acme: another authority than Let's Encrypt." name:"acme-directory" placeholder:"URL"`
}

func (f *httpsFlags) https() coordinator.HTTPS {
	return coordinator.HTTPS{
		Encryption: coordinator.Encryption(f.TLS), Cert: f.TLSCert, Key: f.TLSKey,
		Domains: f.ACME, Email: f.ACMEEmail, Directory: f.ACMEDirectory, Challenges: f.ACMEListen,
	}
}

// plainFlag lets a client speak plain HTTP beyond this machine.
type plainFlag struct {
	PlainHTTP bool `help:"Allow HTTP without encryption to other machines. Others can then read and change what is sent." name:"plain-http" env:"SHEAF_PLAIN_HTTP"`
}

// loopbackOnly reports whether only this machine reaches an address.
func loopbackOnly(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// The variables that hold the keys of a bucket: flags can be read by everybody on the machine.
const (
	accessKeyVariable = "SHEAF_S3_ACCESS_KEY"
	secretKeyVariable = "SHEAF_S3_SECRET_KEY"
)

// s3Flags say which bucket a cluster keeps its blobs in.
type s3Flags struct {
	Endpoint string `help:"Keep programs, inputs and large outputs on this S3 server instead of the coordinators' disks. All coordinators must use it from the beginning. Its keys are in SHEAF_S3_ACCESS_KEY and SHEAF_S3_SECRET_KEY, or in --s3-keys." placeholder:"URL"`
	Bucket   string `help:"The bucket, which must exist." placeholder:"NAME"`
	Region   string `help:"The bucket's region. Default: us-east-1." placeholder:"NAME"`
	Prefix   string `help:"Prefix for the names of all objects." placeholder:"NAME"`
	Hidden   bool   `help:"Clients cannot reach the S3 server, so the coordinators pass everything on. By default, clients use it directly."`
	Keys     string `help:"File of two lines, the access key and the secret key." type:"path" placeholder:"FILE"`
}

// config is nil where no bucket is meant.
func (f *s3Flags) config(ctx context.Context) (*s3.Config, error) {
	if f.Endpoint == "" {
		if f.Bucket+f.Keys+f.Region+f.Prefix != "" {
			return nil, terminal.Usagef("--s3-bucket and the like say nothing without --s3-endpoint URL")
		}
		return nil, nil
	}
	c := s3.Config{Endpoint: f.Endpoint, Bucket: f.Bucket, Region: f.Region, Prefix: f.Prefix, Keys: s3.NewKeys(os.Getenv(accessKeyVariable), os.Getenv(secretKeyVariable))}
	if f.Keys != "" {
		var err error
		if c.Keys, err = s3.ReadKeys(ctx, f.Keys); err != nil {
			return nil, terminal.WithExit(err, terminal.ExitUsage)
		}
	}
	if err := c.Validate(); err != nil {
		return nil, terminal.WithExit(err, terminal.ExitUsage)
	}
	return &c, nil
}
