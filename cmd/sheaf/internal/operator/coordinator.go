package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/addons/commons/grids"
	"github.com/sheafgrid/sheaf/addons/commons/loans"
	"github.com/sheafgrid/sheaf/addons/monitoring"
	"github.com/sheafgrid/sheaf/addons/monitoring/exporter"
	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/addons/site"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// CoordinatorCommand is sheaf coordinator.
type CoordinatorCommand struct {
	Data       string `help:"Data directory of this node, created if necessary." required:"" placeholder:"DIR"`
	Listen     string `help:"Address for clients and browsers. Default: 127.0.0.1:7710, or the address of the survivor that this node was restored from." placeholder:"HOST:PORT"`
	Raft       string `help:"Address for the other coordinators; default: --listen with a port 1000 higher." placeholder:"HOST:PORT" rare:""`
	Advertise  string `help:"URL at which clients reach this node, if it differs from --listen." placeholder:"URL"`
	Name       string `help:"Name for a new node. Default: a generated name." placeholder:"NAME"`
	Bootstrap  bool   `help:"Start a new cluster with this node. Only needed the first time." group:"Creating or joining a cluster:"`
	Join       string `help:"URL of a node in the cluster to join. After the first start, only needed if all nodes have moved." placeholder:"URL" group:"Creating or joining a cluster:"`
	Replace    string `help:"With --join: the permanently lost node to replace. Only needed the first time." placeholder:"NAME" group:"Creating or joining a cluster:" rare:""`
	Token      string `help:"With --join: a token from sheaf operator token. Not needed if the whole cluster runs on this machine." env:"SHEAF_JOIN_TOKEN" placeholder:"TOKEN" group:"Creating or joining a cluster:"`
	groupFlags `group:"Creating or joining a cluster:"`
	httpsFlags `group:"HTTPS:"`
	Publisher  []task.Key     `help:"With --bootstrap: only these accounts may publish. Default: anybody." placeholder:"KEY" group:"Creating or joining a cluster:"`
	Quota      int64          `help:"Disk quota, applied separately to inputs and outputs, such as 10GiB. 0 means no limit." default:"0" placeholder:"SIZE" type:"bytes" group:"Disk:"`
	DebugAddr  string         `help:"Address for Go's profiler (pprof), on this machine only, such as 127.0.0.1:6060." placeholder:"HOST:PORT" rare:""`
	CopyRate   cli.Size       `help:"How much data this node may copy per second when coordinators join or leave, in MiB or with a unit. 0 means no limit. Default: ${default}." default:"100" placeholder:"SIZE" group:"Network:" rare:""`
	Timing     string         `help:"How soon a silent leader is replaced: calm takes 4 s and rides out pauses of 2.5 s, lan takes 1 s but needs machines that never pause, and wan takes 10 s and allows 300 ms of latency. Use the same value on all coordinators. Default: ${default}." default:"calm" enum:"calm,lan,wan" group:"Network:" rare:""`
	Reserve    cli.Size       `help:"Disk space that uploads must leave free, in MiB or with a unit, such as 2GiB. Default: 1GiB." default:"1024" placeholder:"SIZE" group:"Disk:" rare:""`
	S3         s3.Flags       `embed:"" prefix:"s3-" group:"Storage in S3:"`
	Scrub      cli.Size       `help:"How much stored data is checked for damage per second, in MiB or with a unit. 0 turns this off. Default: 4 MiB." default:"4" placeholder:"SIZE" group:"Disk:" rare:""`
	Most       int            `help:"Maximum number of client connections. Beyond that, the longest-idle connections are closed. Default: ${default}." name:"max-connections" default:"8192" placeholder:"N" group:"Network:" rare:""`
	PerAddress int            `help:"Maximum connections per IP address (per /64 network for IPv6). Use 0 (no limit) behind a proxy on another machine. Default: ${default}." name:"max-connections-per-address" default:"512" placeholder:"N" group:"Network:" rare:""`
	Shared     []netip.Prefix `help:"Networks that many people share, such as a university's. The limits on uploads and logins per network do not apply to them. Private networks always count as shared." name:"shared-network" placeholder:"CIDR" group:"Network:" rare:""`
	Power      grids.Flags    `embed:"" group:"Optional services:"`
	Site       site.Flags     `embed:"" group:"Optional services:"`
	Gateway    gateway.Flags  `embed:"" group:"Optional services:"`
	Verbose    bool           `help:"Also log Raft activity." short:"v" rare:""`
}

// exitTimeout is how long a coordinator may keep running after SIGTERM, even if it is still starting. A running node
// gives up sooner by itself, and logs why.
const exitTimeout = 25 * time.Second

// Run runs a node until it is interrupted or fails.
func (c *CoordinatorCommand) Run(a *app) error {
	return halt.Run(a.Context, exitTimeout, func() error { return c.run(a) })
}

func (c *CoordinatorCommand) run(a *app) error {
	terminal.OutliveReaders()
	a.IgnoreWriteErrors()
	level := slog.LevelInfo
	if c.Verbose {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(a.Stderr, &slog.HandlerOptions{Level: level}))
	cfg := coordinator.Config{
		Dir: c.Data, Listen: c.Listen, Raft: c.Raft, Advertise: c.Advertise, Name: task.NodeID(c.Name),
		Join: c.Join, Replace: task.NodeID(c.Replace), Token: c.Token, HTTPS: coordinator.HTTPS(c.httpsFlags), Quota: c.Quota, Reserve: int64(c.Reserve), Scrub: int64(c.Scrub), CopyRate: int64(c.CopyRate), Logger: log,
		MaxConnections: c.Most, MaxPerHost: c.PerAddress, SharedNetworks: c.Shared, Program: cli.Version, BucketHidden: c.S3.Hidden,
	}
	switch c.Timing {
	case "lan":
		cfg.Timing = consensus.TimingLAN()
	case "wan":
		cfg.Timing = consensus.TimingWAN()
	}
	cfg.InheritAddresses()
	c.Listen = cmp.Or(cfg.Listen, "127.0.0.1:7710")
	cfg.Listen = c.Listen
	if err := c.check(); err != nil {
		return err
	}
	power, err := c.Power.Sources()
	if err != nil {
		return err
	}
	cfg.Group, err = c.group()
	if err != nil {
		return err
	}
	if cfg.Inspect, err = inspector(log); err != nil {
		return err
	}
	if cfg.Bucket, err = c.S3.Resolve(a.Context); err != nil {
		return err
	}
	addons := fullnode.Addons{Power: power, DialPartner: loans.Dial}
	if addons.BOINC, err = c.Gateway.Config(a.Context); err != nil {
		return err
	}
	if addons.Downloads, err = c.Site.Downloads(log); err != nil {
		return err
	}
	defer addons.Downloads.Close()
	cfg.Addons = addons
	if c.Bootstrap {
		if c.Join != "" {
			return terminal.Usagef("--bootstrap creates a new cluster and --join joins an existing one; specify only one of them")
		}
		if cfg.Bootstrap, err = admin.Bootstrap(c.Data, c.Publisher); err != nil {
			return err
		}
	}
	profiler, err := monitoring.NewProfiler(c.DebugAddr)
	if err != nil {
		return err
	}
	node, err := coordinator.Open(a.Context, cfg)
	if err != nil {
		return err
	}
	if err := exporter.WriteScrapeFiles(c.Data); err != nil && !fsutil.IsNoSpace(err) { // the last start's files will do
		return err
	}
	c.announce(a, node.Info())
	return profiler.ServeDuring(a.Context, node.Run)
}

// announce prints the node's identity, and the commands that the user may want to run next.
func (c *CoordinatorCommand) announce(a *app, info coordinator.Info) {
	a.Print(struct {
		Cluster task.ClusterID `json:"cluster"`
		Node    task.NodeID    `json:"node"`
		Raft    string         `json:"raft"`
		URL     string         `json:"url"`
	}{info.Cluster, info.Node, info.Raft, info.URL})
	url, plain := terminal.ShellWord(info.URL), ""
	if strings.HasPrefix(info.URL, "http://") && !remote.IsLoopback(info.URL) {
		plain = " --plain-http"
	}
	a.Say("Coordinator %s of cluster %s.", info.Node, info.Cluster)
	a.Say("Status page:        %s", info.URL)
	if members.Loopback(c.Listen) && members.Loopback(info.Raft) {
		a.Say("Add a coordinator:  sheaf coordinator --data DIR --listen HOST:PORT --join %s", url)
	} else {
		a.Say("Add a coordinator:  sheaf operator token --data %s", terminal.ShellWord(c.Data))
	}
	a.Say("Volunteer:          sheaf client --join %s --allow all%s", url, plain)
	if c.Gateway.BOINC {
		a.Say("Add in BOINC:       %s/", info.URL)
	}
	a.Say("Submit a job:       sheaf job submit FILE --server %s%s", url, plain)
	if c.Bootstrap && strings.Contains(info.URL, "#") {
		a.Say("Keep copies of:     operator.key and %s, from %s. Backups do not include them, but a restore needs them.", members.ClusterKeyFile, c.Data)
	}
}

// check rejects flags that would otherwise fail much later, or be retried forever.
func (c *CoordinatorCommand) check() error {
	if _, err := protocol.ParseAddress(c.Join); c.Join != "" && err != nil {
		return terminal.Usagef("--join: %w", err)
	}
	if c.Quota < 0 {
		return terminal.Usagef("--quota %d: expected a number of bytes, or 0 for no limit", c.Quota)
	}
	if c.Most < 16 || c.Most > 1<<20 || c.PerAddress < 0 {
		return terminal.Usagef("--max-connections %d --max-connections-per-address %d: expected 16 to %d connections in total, and 0 (no limit) or more per address", c.Most, c.PerAddress, 1<<20)
	}
	if c.Reserve > 1<<50 || c.Scrub > 1<<40 {
		return terminal.Usagef("--reserve or --scrub: expected a size like 2GiB")
	}
	return cli.CheckDataDir(c.Data, cli.ClientMark, "a volunteer's client")
}

// inspector returns a function that validates uploaded modules in a child process, which keeps untrusted bytes and
// their memory use out of the coordinator. If no child can be started, it validates them in this process.
func inspector(log *slog.Logger) (requests.Inspect, error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return nil, err
	}
	return withFallback(sandbox.Runner{Command: command, Eager: true}.Inspect, log), nil
}

// emptyModule is harmless, and a working child rejects it as a bad program.
const emptyModule = "\x00asm\x01\x00\x00\x00"

// withFallback validates a module in this process if inChild fails, unless the module itself brought the child down.
func withFallback(inChild requests.Inspect, log *slog.Logger) requests.Inspect {
	var once sync.Once
	var childrenWork atomic.Bool
	return func(ctx context.Context, module []byte, meter uint16, memory uint64) (uint32, error) {
		if !childrenWork.Load() { // probe first: a module that exhausts memory could kill a later probe too
			_, probe := inChild(ctx, []byte(emptyModule), meter, memory)
			childrenWork.CompareAndSwap(false, errors.Is(probe, sandbox.ErrBadProgram))
		}
		pages, err := inChild(ctx, module, meter, memory)
		if err == nil || errors.Is(err, sandbox.ErrBadProgram) || errors.Is(err, sandbox.ErrMeter) || ctx.Err() != nil {
			return pages, err
		}
		killed := errors.Is(err, sandbox.ErrChildDied) || errors.Is(err, sandbox.ErrWallLimit)
		if errors.Is(err, sandbox.ErrOutgrown) || killed && childrenWork.Load() {
			return 0, fmt.Errorf("it could not be validated: %w", err)
		}
		once.Do(func() {
			log.Warn("cannot start a child process, so published programs will be validated in the coordinator's own process", "error", err)
		})
		return requests.InspectHere(ctx, module, meter, memory)
	}
}
