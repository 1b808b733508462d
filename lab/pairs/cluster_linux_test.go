package pairs

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
)

const (
	poll     = 2 * time.Second
	patience = 2 * time.Minute // for anything that must happen; a client may wait 30 s between retries
)

// cluster is the scene of one pair. Its methods run on the test's goroutine, and those without an error result fail the test.
type cluster struct {
	*processes.Cluster
	t          *testing.T
	clock      faults.Clock
	skew       time.Duration // how far n1's clock is ahead if it is wrong, and n2's behind
	transcript *os.File

	nodes []*node // all that ever ran
	seed  int     // of the latest job
	jobs  []*job  // those that the cluster has acknowledged
}

// node is a coordinator, and the truth about it.
type node struct {
	*processes.Process
	has      map[fault]bool
	outvoted bool // it has entries that the other nodes forgot
}

func (n *node) answers() bool { return n.Running() && !n.has[paused] }

func newCluster(t *testing.T, clock faults.Clock) *cluster {
	c := &cluster{t: t, clock: clock, skew: 3 * time.Hour}
	dir, err := os.MkdirTemp("", "pairs")
	c.must(err)
	c.Cluster = &processes.Cluster{Dir: dir, Binary: *program, HTTP: &http.Client{Timeout: 5 * time.Second}, Tethered: true}
	c.transcript, err = os.Create(c.path("transcript"))
	c.must(err)
	t.Cleanup(c.close)

	for _, name := range []string{"n1", "n2"} {
		_, err = c.AddDisk(name)
		c.must(err)
	}
	c.must(c.AddCoordinators(t.Context(), 3))
	for _, p := range c.Coordinators {
		c.nodes = append(c.nodes, &node{Process: p, has: map[fault]bool{}})
	}
	key, err := os.ReadFile(c.path("n1/operator.key")) // the manual says to keep a copy
	c.must(err)
	c.must(os.WriteFile(c.path("operator.key"), key, 0o600))
	c.must(os.WriteFile(c.path("noise.wasm"), noise(), 0o600))
	_, err = c.AddClient("volunteer", "--cores", "1", "--page", "off", "--batch", "--shared-cache", "off")
	c.must(err)
	return c
}

func (c *cluster) close() {
	for _, p := range slices.Concat(c.Clients, c.Coordinators) {
		p.Kill()
	}
	c.Stop()
	c.must(c.transcript.Close())
	if c.t.Failed() {
		c.t.Logf("the transcript, logs and disks are in %s", c.Dir)
		return
	}
	c.must(fsutil.RemoveAll(c.Dir))
}

func (c *cluster) path(name string) string { return filepath.Join(c.Dir, name) }

// where returns the nodes that match.
func (c *cluster) where(match func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !match(n) })
}

// anyHas reports whether some node has a fault.
func (c *cluster) anyHas(f fault) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.has[f] })
}

// boot starts those of the nodes that have stopped, unless they are down for good.
func (c *cluster) boot(nodes ...*node) {
	for _, n := range nodes {
		if !n.Running() && !n.has[down] {
			c.note("%s: starting", n.Name)
			c.must(c.Start(n.Process))
			if n.has[wrongClock] {
				c.setClock(n)
			}
		}
	}
}

// nextName returns the name, and the data directory, of the node that addNode will start next.
func (c *cluster) nextName() string { return fmt.Sprint("n", len(c.nodes)+1) }

// addNode starts a coordinator that will serve the given URL.
func (c *cluster) addNode(url string, flags ...string) *node {
	name := c.nextName()
	p := &processes.Process{Name: name, URL: url, Args: append([]string{"coordinator", "--data", name, "--name", name}, flags...)}
	c.note("$ sheaf %s &", strings.Join(p.Args, " "))
	c.must(c.Start(p))
	n := &node{Process: p, has: map[fault]bool{}}
	c.Coordinators, c.nodes = append(c.Coordinators, p), append(c.nodes, n)
	return n
}

// addMachine starts a coordinator at a new address.
func (c *cluster) addMachine(flags ...string) *node {
	ports, err := freeport.Loopback(2)
	c.must(err)
	listen, raft := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	return c.addNode("http://"+listen, append(flags, "--listen", listen, "--raft", raft)...)
}

// local runs a command as given, and returns the last line of its output.
func (c *cluster) local(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	c.note("$ sheaf %s", strings.Join(args, " "))
	last, err := c.Command(ctx, args...)
	if err != nil {
		c.note("%v", err)
	} else {
		c.note("%s", last)
	}
	return last, err
}

// ask runs a command against some servers, with the operator's key.
func (c *cluster) ask(servers string, args ...string) ([]byte, error) {
	return c.local(append(args, "--server", servers, "--account", "operator.key", "--timeout", "15s")...)
}

// servers lists every address, including those of faulty nodes: a user does not know which they are.
func (c *cluster) servers() string { return strings.Join(c.URLs(), ",") }

// sheaf runs a command against the whole cluster.
func (c *cluster) sheaf(args ...string) ([]byte, error) { return c.ask(c.servers(), args...) }

// run is like sheaf, for a command that must succeed.
func (c *cluster) run(args ...string) {
	c.t.Helper()
	_, err := c.sheaf(args...)
	c.must(err)
}

// eventually calls try until it succeeds.
func (c *cluster) eventually(what string, try func() error) {
	c.t.Helper()
	for start := time.Now(); ; time.Sleep(poll) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(start) > patience {
			c.t.Fatalf("waited %s for %s: %v", patience, what, err)
		}
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) note(format string, args ...any) {
	fmt.Fprintln(c.transcript, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
