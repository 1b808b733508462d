package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Config describes one node.
type Config struct {
	Dir       string             // data folder, made if need be
	Listen    string             // address for clients, "host:port"
	Raft      string             // address for other coordinators; "": Listen's, with a port 1000 higher; without a host, they use Advertise's
	Advertise string             // URL at which clients reach this node; "": made of Listen
	Name      task.NodeID        // of a new node; "": drawn
	Bootstrap *members.Bootstrap // make a new cluster, unless the folder holds a node already
	Join      string             // URL of a member of the cluster to join, unless the folder holds a node already
	Replace   task.NodeID        // with Join: a member that is lost for good, whose place the node takes
	Token     string             // with Join: a join token of the cluster; needed unless everything is on loopback
	Group     *members.Group     // instead of Bootstrap and Join: the peers that a new node waits for
	HTTPS     HTTPS              // what clients see at Listen
	Quota     int64              // bytes for blobs and for outputs each; 0: no limit
	CopyRate  int64              // bytes a second that this node may copy when the members change; 0: no limit
	Reserve   int64              // bytes of the disk that blobs leave free, for the log and everything else
	Scrub     int64              // bytes a second that the search for damaged blobs reads; 0: none
	Timing    consensus.Timing

	MaxConnections int            // of clients, fewer where there are not enough file descriptors; 0: DefaultConnections
	MaxPerHost     int            // of them, from one address; 0: no bound
	SharedNetworks []netip.Prefix // of many strangers, so no limit per network applies

	Inspect requests.Inspect // looks through published modules; nil: this process does
	Logger  *slog.Logger
	Program string // the version of the program, for the operator to see

	Addons       addon.Set      // may be nil
	Bucket       storage.Bucket // holds programs, inputs, sheaves and large outputs; if nil, the nodes' disks do
	BucketHidden bool           // clients cannot reach the bucket, so coordinators pass blobs on

	// Now reads a monotonic clock in milliseconds; nil means the process's own.
	Now func() int64
	// Wall reads the wall clock, for certificates and join tokens; nil: the machine's.
	Wall func() time.Time

	advertiseRaft string // where other coordinators reach this node
}

// DefaultConnections is how many clients may be connected. Idle ones stay for two minutes.
const DefaultConnections = 8192

// raftPortAbove is how far the port for coordinators is above that for clients, unless it is given.
const raftPortAbove = 1000

const maxPort = 65535

// complete checks a configuration and fills in what was left out.
func (c *Config) complete() error {
	if c.Logger == nil {
		return errors.New("coordinator: no logger")
	}
	if c.Dir == "" {
		return errors.New("no data directory specified; use --data DIR")
	}
	host, port, err := splitAddress(c.Listen)
	if err != nil {
		return fmt.Errorf("invalid client address %q: %w; use --listen HOST:PORT", c.Listen, err)
	}
	if c.Raft == "" {
		if port+raftPortAbove > maxPort {
			return fmt.Errorf("client address %q: the Raft port would be %d, which is out of range; choose another with --raft HOST:PORT", c.Listen, port+raftPortAbove)
		}
		c.Raft = net.JoinHostPort(host, strconv.Itoa(port+raftPortAbove))
	}
	if _, _, err := splitAddress(c.Raft); err != nil {
		return fmt.Errorf("invalid Raft address %q: %w; use --raft HOST:PORT", c.Raft, err)
	}
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if err := c.completeHTTPS(host, port); err != nil {
		return err
	}
	u, err := url.Parse(c.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise %q: %w", c.Advertise, err)
	}
	c.advertiseRaft = c.Raft
	if host, port, _ := net.SplitHostPort(c.Raft); unspecified(host) {
		c.advertiseRaft = net.JoinHostPort(u.Hostname(), port)
	}
	if c.Name != "" {
		if err := task.CheckHandle(string(c.Name)); err != nil {
			return fmt.Errorf("--name: %w", err)
		}
	}
	if c.Bootstrap != nil && c.Join != "" {
		return errors.New("--bootstrap creates a new cluster and --join joins an existing one; specify only one of them")
	}
	if c.Group != nil && (c.Bootstrap != nil || c.Join != "") {
		return errors.New("--peers cannot be combined with --bootstrap or --join; to create the cluster, run: sheaf operator init")
	}
	if c.Replace != "" && c.Join == "" {
		return errors.New("the --replace flag replaces a member of an existing cluster, so it requires --join URL")
	}
	if c.MaxConnections < 0 || c.MaxPerHost < 0 {
		return fmt.Errorf("connection limits must not be negative, got %d in total and %d per address", c.MaxConnections, c.MaxPerHost)
	}
	c.MaxConnections = cmp.Or(c.MaxConnections, DefaultConnections)
	c.Timing = cmp.Or(c.Timing, consensus.TimingCalm())
	return nil
}

func splitAddress(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, errors.New("expected HOST:PORT")
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 1 || port > maxPort {
		return "", 0, fmt.Errorf("invalid port %q: expected 1 to %d", text, maxPort)
	}
	return host, port, nil
}

// unspecified reports whether a host stands for all addresses of this machine.
func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// Encryption says whether clients speak HTTPS with a node that was given no certificate.
type Encryption string

// The choices.
const (
	// EncryptBeyond makes a certificate unless clients are on this machine's loopback alone.
	EncryptBeyond Encryption = "auto"
	// EncryptOwn makes a certificate in any case.
	EncryptOwn Encryption = "own"
	// EncryptNot speaks plain HTTP, beyond loopback too: for a proxy in front that speaks HTTPS, on a network that
	// nobody else reads.
	EncryptNot Encryption = "off"
)

// HTTPS says what clients see at a node's address.
type HTTPS struct {
	Encryption Encryption // without Cert and Domains; "": EncryptBeyond
	Cert, Key  string     // files with a certificate and its key, read again when they change
	Domains    []string   // get certificates for these names from an ACME authority
	Challenges string     // with Domains: another address on which to answer that authority, "host:port"
	Email      string     // with Domains: where that authority writes to
	Directory  string     // with Domains: its URL; "": Let's Encrypt
}

func (h *HTTPS) kind(listen string) (front.Kind, error) {
	files, acme := h.Cert != "" || h.Key != "", len(h.Domains) > 0
	chosen := h.Encryption != "" && h.Encryption != EncryptBeyond
	switch {
	case files && (h.Cert == "" || h.Key == ""):
		return 0, errors.New("a certificate needs its key: give both --tls-cert and --tls-key")
	case files && acme, chosen && (files || acme):
		return 0, errors.New("more than one certificate source specified; use only one of --tls-cert (with --tls-key), --acme or --tls")
	case h.Challenges != "" && !acme:
		return 0, errors.New("--acme-listen needs --acme DOMAIN")
	case files:
		return front.Files, nil
	case acme:
		return front.ACME, nil
	}
	switch h.Encryption {
	case EncryptOwn:
		return front.Own, nil
	case EncryptNot:
		return front.Plain, nil
	case EncryptBeyond, "":
		if members.Loopback(listen) {
			return front.Plain, nil
		}
		return front.Own, nil
	}
	return 0, fmt.Errorf("--tls %q: expected auto, own or off", h.Encryption)
}

// completeHTTPS checks how clients connect, and finds the URL at which they reach the node.
func (c *Config) completeHTTPS(host string, port int) error {
	kind, err := c.HTTPS.kind(c.Listen)
	if err != nil {
		return err
	}
	scheme := "https"
	if kind == front.Plain {
		scheme = "http"
	}
	if kind == front.ACME && c.Advertise == "" {
		c.Advertise = "https://" + c.HTTPS.Domains[0]
		if port != 443 {
			c.Advertise += ":" + strconv.Itoa(port)
		}
	}
	if c.Advertise == "" {
		if unspecified(host) {
			return fmt.Errorf("clients cannot reach this node at %q; specify a reachable address with --advertise %s://HOST:%d", c.Listen, scheme, port)
		}
		c.Advertise = scheme + "://" + net.JoinHostPort(host, strconv.Itoa(port))
	}
	a, err := protocol.ParseAddress(c.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise: %w", err)
	}
	outside := !members.Loopback(net.JoinHostPort(a.Hostname(), "1"))
	switch {
	case kind != front.Plain && !a.Encrypted():
		return fmt.Errorf("--advertise %q: this node serves HTTPS; use an https:// URL", c.Advertise)
	case !a.Encrypted() && outside && c.HTTPS.Encryption != EncryptNot:
		return fmt.Errorf("--advertise %q: remote clients would use plain HTTP, which can be read and modified in transit; advertise an https:// URL, or add --tls off if this is intended", c.Advertise)
	case c.Addons != nil:
		return c.Addons.CheckFront(front.Config{Kind: kind, Address: a, Dir: c.Dir, Cert: c.HTTPS.Cert, Key: c.HTTPS.Key, Now: c.Wall})
	case kind == front.Files, kind == front.ACME:
		return errors.New("coordinator: an external certificate needs Config.Addons")
	}
	return nil
}

// foreignFile names a file in a data folder that no coordinator puts there; "": there is none.
func foreignFile(dir string) string {
	found, err := os.ReadDir(dir)
	if err != nil {
		return "" // whoever needs the folder next says so
	}
	own := []string{
		"lock", "node.json", "node.key", "operator.key", "metrics-token", "raft", "blobs.clock", "uploads", "scrub.json", "lost.json", "acme", "boinc", "lost+found",
		members.BackupFile, members.SeenFile, disk.BallastFile, disk.BucketFile, disk.Segments, string(blobs.Public), string(blobs.Outputs),
		"supervisor.lock", // all that remains of a client that could not join
	}
	for _, f := range found {
		kind := filepath.Ext(f.Name()) // certificates may lie here, and what systems hide
		if !slices.Contains(own, f.Name()) && kind != ".key" && kind != ".pem" && f.Name()[0] != '.' {
			return f.Name()
		}
	}
	return ""
}

// CheckFolders refuses a node that lost a part of its folder: majorities would count blobs that it has no more.
func CheckFolders(dir string, id members.Identity) error {
	if !id.Begun {
		return nil
	}
	for _, name := range []string{"raft", string(blobs.Public), string(blobs.Outputs), disk.Segments} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return id.LostPart(dir, err)
		}
	}
	return nil
}

// checkLog refuses a node whose log is empty although it was not: it forgot what it helped to commit, and a cluster of
// one would silently begin anew.
func checkLog(dir string, id members.Identity, raft consensus.Stores) error {
	kept, err := raft.HasEntries()
	if err == nil && id.Begun && !kept {
		err = id.LostPart(dir, errors.New("the log is empty"))
	}
	return err
}
