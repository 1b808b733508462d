package trials

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCCommand struct {
	Hosts   int  `help:"Number of simulated BOINC clients." default:"256"`
	Seconds int  `help:"How long to measure." default:"20"`
	Leader  bool `help:"Contact only the leader. Default: all coordinators, as real clients do."`
}

// Help is printed below the flags.
func (*benchBOINCCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc --seconds 20

Starts three coordinators on loopback, as separate processes with fsync on. Simulated BOINC clients from eight accounts send requests of the same size as the real client's. Each reports one result of 64 bytes and takes one task; two accounts must agree on each result. No program is run, and no client obeys request_delay. The load generator shares the machine with the coordinators.

At the end, the cluster must have as many results as were acknowledged. Exit code 1 if not.`
}

// boincResult is the last line of --json.
type boincResult struct {
	OK        bool    `json:"ok"`
	PerSecond float64 `json:"requests_per_s"`          // that reported a result and got a task
	CPU       float64 `json:"cpu_us_per_request"`      // of all coordinators
	LoadCPU   float64 `json:"load_cpu_us_per_request"` // of this program
	Others    int64   `json:"other_requests"`          // sent away, or without a result or a task
	Results   int     `json:"results"`                 // acknowledged
	Counted   int     `json:"results_counted"`         // by the cluster
	Hosts     int     `json:"hosts"`
	Leader    bool    `json:"leader_alone"`
	Seconds   float64 `json:"seconds"`
}

const boincAccounts = 8

// boincLoad is simulated clients at work.
type boincLoad struct {
	*boincProject
	hosts        []*boinctest.Client
	urls         []string
	full, others atomic.Int64 // requests
	attached     atomic.Int64 // hosts
	stop         atomic.Bool
}

// Run measures the scheduler.
func (c *benchBOINCCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--hosts", int64(c.Hosts), 2, 500, "hosts"); err != nil {
		return err
	}
	if err := terminal.InRange("--seconds", int64(c.Seconds), 1, 600, "s"); err != nil {
		return err
	}
	p, done, err := startBOINCProject(a, true)
	if err != nil {
		return err
	}
	defer done()
	job, err := p.submit(a.Context, bench.LoadTasks, 1, 2, "1G")
	if err != nil {
		return err
	}
	l, err := c.prepare(p)
	if err != nil {
		return err
	}
	r := &boincResult{Hosts: c.Hosts, Leader: c.Leader}
	g, ctx := errgroup.WithContext(a.Context)
	for i, h := range l.hosts {
		g.Go(func() error { return l.play(ctx, h, l.urls[i%len(l.urls)]) })
	}
	g.Go(func() error { return l.measure(ctx, time.Duration(c.Seconds)*time.Second, r) })
	if err := g.Wait(); err != nil {
		return err
	}
	if err := l.audit(job, r); err != nil {
		return err
	}
	a.Print(r)
	a.Say("%.0f requests a second, each with one result and one task; %d other requests", r.PerSecond, r.Others)
	a.Say("CPU time per request: %.0f µs in the three coordinators, %.0f µs in the load generator", r.CPU, r.LoadCPU)
	a.Say("%d results were acknowledged, and the cluster has %d", r.Results, r.Counted)
	if !r.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

func (c *benchBOINCCommand) prepare(p *boincProject) (*boincLoad, error) {
	l := &boincLoad{boincProject: p, urls: p.URLs()}
	if leader := p.Leader(); c.Leader && leader != nil {
		l.urls = []string{leader.URL}
	}
	var keys [boincAccounts]string
	for i := range c.Hosts {
		if i < len(keys) {
			var err error
			keys[i], err = boinchost.Account(p.Context, p.Cluster, fmt.Sprint("account-", i))
			if err != nil {
				return nil, err
			}
		}
		l.hosts = append(l.hosts, boinctest.NewClient(keys[i%len(keys)], fmt.Sprint("host-", i)))
	}
	return l, nil
}

// play lets a client call as soon as it was answered.
func (l *boincLoad) play(ctx context.Context, h *boinctest.Client, url string) error {
	conn, err := dialScheduler(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for !l.stop.Load() {
		h.Finish(func(t *task.Task) []byte { return fmt.Appendf(nil, "%063d\n", t.Index) })
		known, acked := h.Host != 0, len(h.Acked)
		reply, err := conn.post(h.Request())
		if err != nil {
			return err
		}
		if err := h.Read(reply); err != nil {
			return err
		}
		if !known && h.Host != 0 {
			l.attached.Add(1)
		}
		if len(h.Acked) > acked && len(h.Jobs) == 1 {
			l.full.Add(1)
		} else if l.others.Add(1); len(h.Jobs) == 0 || len(h.Acked) == acked && known {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

// schedulerConn is one client's connection. An http.Client would add two goroutines to each, and their processor time
// would be missing in the coordinators.
type schedulerConn struct {
	net.Conn
	in             *bufio.Reader
	request, reply bytes.Buffer
}

func dialScheduler(ctx context.Context, url string) (*schedulerConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(url, "http://"))
	return &schedulerConn{Conn: conn, in: bufio.NewReaderSize(conn, 16<<10)}, err
}

// post returns the reply to a request. Its bytes hold until the next one.
func (c *schedulerConn) post(body []byte) ([]byte, error) {
	c.request.Reset()
	fmt.Fprintf(&c.request, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", boinctest.PathScheduler, c.RemoteAddr(), len(body), body)
	if _, err := c.request.WriteTo(c.Conn); err != nil {
		return nil, err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	c.reply.Reset()
	_, err = c.reply.ReadFrom(res.Body)
	return c.reply.Bytes(), err
}

// measure counts requests and processor time, after the clients have attached and warmed the cluster up.
func (l *boincLoad) measure(ctx context.Context, d time.Duration, r *boincResult) error {
	defer l.stop.Store(true)
	if err := l.WaitFor(ctx, 2*time.Minute, "all clients to attach", func() bool { return int(l.attached.Load()) == len(l.hosts) }); err != nil {
		return err
	}
	l.Say("Measuring for %s with %d clients", quantity.DurationText(d), len(l.hosts))
	type sample struct {
		at           time.Time
		full, others int64
		nodes, self  time.Duration
	}
	var samples [2]sample
	for i, wait := range []time.Duration{bench.WarmUp, d} {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(wait):
		}
		samples[i] = sample{at: time.Now(), full: l.full.Load(), others: l.others.Load(), self: cpuOfProcess(os.Getpid())}
		for _, p := range l.Coordinators {
			samples[i].nodes += cpuOfProcess(p.Cmd.Process.Pid)
		}
	}
	from, to := samples[0], samples[1]
	requests, seconds := float64(max(1, to.full-from.full)), to.at.Sub(from.at).Seconds()
	r.Seconds, r.PerSecond, r.Others = terminal.Round(seconds, 1), terminal.Round(requests/seconds, 0), to.others-from.others
	r.CPU = terminal.Round(float64((to.nodes-from.nodes).Microseconds())/requests, 0)
	r.LoadCPU = terminal.Round(float64((to.self-from.self).Microseconds())/requests, 0)
	return nil
}

func cpuOfProcess(pid int) time.Duration {
	u, _ := usage.Of(pid) // zero where the system does not say
	return u.CPU
}

// audit holds the results that were acknowledged against those that the job has counted.
func (l *boincLoad) audit(job task.JobID, r *boincResult) error {
	key, err := identity.Load(filepath.Join(l.Dir, "publisher.key"), identity.Account)
	if err != nil {
		return err
	}
	var view protocol.JobView
	if err := l.AnyAs(key, protocol.JobPath(job), &view); err != nil {
		return err
	}
	if view.Progress == nil {
		return fmt.Errorf("job %s reached state %s too early", job, view.State)
	}
	for _, h := range l.hosts {
		r.Results += len(h.Acked)
	}
	r.Counted = int(view.Progress.Returned)
	r.OK = r.Counted == r.Results && r.Results > 0
	return nil
}
