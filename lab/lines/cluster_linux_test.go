package lines

import (
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
)

var (
	long    = flag.Bool("long", false, "run the tests, which need root")
	program = flag.String("sheaf", "", "absolute path of the program to test; default: build it")
)

// cluster is three coordinators, each on a host of its own, and a fourth host for volunteers.
type cluster struct {
	*processes.Cluster
	t          *testing.T
	nodes      []host
	volunteers host
	address    protocol.Address // of the first coordinator
}

func needLong(t *testing.T) {
	if !*long {
		t.Skip("needs -long, and root")
	}
}

// startCluster starts coordinators on the first three of four hosts, and waits until all of them vote.
func startCluster(t *testing.T, hosts []host, timing string) *cluster {
	c := &cluster{Cluster: &processes.Cluster{Dir: t.TempDir(), Binary: *program}, t: t, nodes: hosts[:3], volunteers: hosts[3]}
	if c.Binary == "" {
		c.Binary = filepath.Join(c.Dir, "sheaf")
		run(t, "go build -o %s ../../cmd/sheaf", c.Binary)
	}
	t.Cleanup(c.stop)
	for i, h := range c.nodes {
		name := fmt.Sprintf("n%d", i+1)
		args := []string{
			"coordinator", "--data", name, "--name", name, "--timing", timing,
			"--listen", "0.0.0.0:7710", "--raft", h.ip + ":8710", "--advertise", "https://" + h.ip + ":7710",
		}
		if i == 0 {
			p := c.start(h, name, append(args, "--bootstrap")...)
			c.Coordinators = append(c.Coordinators, p)
			var err error
			if c.address, err = protocol.ParseAddress(c.awaitOutput(p, `https://\S+#sha256=[0-9a-f]{64}`)); err != nil {
				t.Fatal(err)
			}
		} else {
			token := c.awaitOutput(c.start(c.nodes[0], "token-"+name, "operator", "token", "--data", "n1"), `sheaf-join-[\w-]+`)
			c.Coordinators = append(c.Coordinators, c.start(h, name, append(args, "--join", c.address.String(), "--token", token)...))
		}
		c.await(name+" to vote", func() bool { return c.metric(i, "sheaf_ready") == 1 && c.metric(i, "sheaf_voters") == float64(i+1) })
	}
	return c
}

// stop ends the processes, and shows their logs if the test failed.
func (c *cluster) stop() {
	c.Stop()
	if !c.t.Failed() {
		return
	}
	for _, p := range slices.Concat(c.Coordinators, c.Clients) {
		log, _ := os.ReadFile(p.Log) // Start has created it
		c.t.Logf("%s:\n%s", p.Name, log[max(0, len(log)-4000):])
	}
}

// start runs a sheaf command on a host, with a home directory inside the test's.
func (c *cluster) start(h host, name string, args ...string) *processes.Process {
	p := &processes.Process{
		Name: name, Program: "ip",
		Args: append([]string{"netns", "exec", h.namespace, "env", "-i", "HOME=" + c.Dir, sandbox.Urgent + "=1", c.Binary}, args...),
	}
	if err := c.Start(p); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(p.Kill)
	return p
}

// finish waits for a command to exit, and fails the test unless it succeeded.
func (c *cluster) finish(p *processes.Process) {
	c.t.Helper()
	c.await(p.Name+" to exit", func() bool { return !p.Running() })
	if !p.Cmd.ProcessState.Success() {
		c.t.Fatal(c.Explain(p, fmt.Errorf("%s: %s", p.Name, p.Cmd.ProcessState)))
	}
}

func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	if err := c.WaitFor(c.t.Context(), 2*time.Minute, what, func() bool { time.Sleep(200 * time.Millisecond); return holds() }); err != nil {
		c.t.Fatal(err)
	}
}

// awaitOutput returns the first match of a pattern in what a process prints.
func (c *cluster) awaitOutput(p *processes.Process, pattern string) (match string) {
	c.await(p.Name+" to print "+pattern, func() bool {
		log, _ := os.ReadFile(p.Log) // Start has made it
		match = string(regexp.MustCompile(pattern).Find(log))
		return match != ""
	})
	return match
}

// transport opens a new connection from a host for each request.
func (c *cluster) transport(from host) *http.Transport {
	return &http.Transport{DialContext: from.dial, TLSClientConfig: c.address.TLS(time.Now), DisableKeepAlives: true, DisableCompression: true}
}

// metric reads a metric of coordinator i from its own host. It returns -1 if the metric is missing or there is no answer.
func (c *cluster) metric(i int, name string) float64 {
	client := http.Client{Transport: c.transport(c.nodes[i]), Timeout: 10 * time.Second}
	resp, err := client.Get("https://127.0.0.1:7710/metrics")
	if err != nil {
		return -1
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // a truncated response counts as a missing metric
	match := regexp.MustCompile(`(?m)^` + name + ` (.*)$`).FindSubmatch(text)
	if match == nil {
		return -1
	}
	value, _ := strconv.ParseFloat(string(match[1]), 64)
	return value
}

// remote returns a client that calls the cluster from the volunteers' host.
func (c *cluster) remote() *remote.Remote {
	r, err := remote.Open(remote.Config{
		URLs: []string{c.address.String()}, Transport: c.transport(c.volunteers), Patience: time.Minute,
		Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}
