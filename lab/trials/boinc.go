package trials

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCCommand struct {
	Hosts   int  `help:"Number of simulated BOINC clients." default:"256" range:"2 to 500" unit:"hosts"`
	Seconds int  `help:"How long to measure." default:"20" range:"1 to 600" unit:"s"`
	Leader  bool `help:"Contact only the leader. Default: all coordinators, as real clients do."`
}

// Help is printed below the flags.
func (*benchBOINCCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc --seconds 20

Starts three coordinators on loopback, as separate processes with fsync on. Simulated BOINC clients from eight accounts send requests of the same size as the real client's. Each reports one result of 64 bytes and takes one task; two accounts must agree on each result. No program is run, and no client obeys request_delay. The load generator shares the machine with the coordinators.

At the end, the cluster must have as many results as were acknowledged. Exit code 1 if not.`
}

const boincAccounts = 8

// boincLoad counts what simulated clients have done.
type boincLoad struct {
	full, others atomic.Int64 // requests with a result and a task, and all other ones
	attached     atomic.Int64 // hosts
	stop         atomic.Bool
}

// Run measures the scheduler.
func (c *benchBOINCCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchBOINCCommand) measure(t *trial) {
	p := t.newBOINCProject(true)
	job := p.submitPrimes(bench.LoadTasks, 1, 2, "1G")
	urls := p.URLs()
	if leader := p.Leader(); c.Leader && leader != nil {
		urls = []string{leader.URL}
	}
	var keys []string
	for i := range min(c.Hosts, boincAccounts) {
		keys = append(keys, p.account(fmt.Sprint("account-", i)))
	}

	var l boincLoad
	var hosts []*boinctest.Client
	g, ctx := errgroup.WithContext(t.Context)
	for i := range c.Hosts {
		h := boinctest.NewClient(keys[i%len(keys)], fmt.Sprint("host-", i))
		hosts = append(hosts, h)
		goAttempt(g, func() { l.play(ctx, h, strings.TrimPrefix(urls[i%len(urls)], "http://")) })
	}
	goAttempt(g, func() {
		defer l.stop.Store(true)
		must(p.WaitFor(ctx, 2*time.Minute, "all clients to attach", func() bool { return int(l.attached.Load()) == c.Hosts }))
		t.Say("Measuring for %d s with %d clients", c.Seconds, c.Hosts)
		t.sleep(bench.WarmUp)
		l.count(p, time.Duration(c.Seconds)*time.Second)
	})
	must(g.Wait())

	var view protocol.JobView
	must(p.AnyAs(get(identity.Load(p.path(publisherKey), identity.Account)), protocol.JobPath(job), &view))
	if view.Progress == nil {
		failf("job %s reached state %s too early", job, view.State)
	}
	results := 0
	for _, h := range hosts {
		results += len(h.Acked)
	}
	t.record("results", results, "were acknowledged")
	if results == 0 || int(view.Progress.Returned) != results {
		t.problem("%d results were acknowledged, and the cluster has %d", results, view.Progress.Returned)
	}
}

// play lets a client call as soon as it was answered.
func (l *boincLoad) play(ctx context.Context, h *boinctest.Client, address string) {
	var conn loadgen.Connection
	for !l.stop.Load() {
		h.Finish(func(t *task.Task) []byte { return fmt.Appendf(nil, "%063d\n", t.Index) })
		known, acked := h.Host != 0, len(h.Acked)
		must(h.Read(get(conn.Post(ctx, address, boinctest.PathScheduler, h.Request()))))
		if !known && h.Host != 0 {
			l.attached.Add(1)
		}
		if len(h.Acked) > acked && len(h.Jobs) == 1 {
			l.full.Add(1)
			continue
		}
		l.others.Add(1)
		if len(h.Jobs) == 0 || len(h.Acked) == acked && known {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// count reports the requests and the coordinators' CPU time during some time.
func (l *boincLoad) count(p boincProject, length time.Duration) {
	cpu := func() (all time.Duration) {
		for _, node := range p.Coordinators {
			all += cpuOf(p.Pid(node))
		}
		return all
	}
	l.full.Store(0)
	l.others.Store(0)
	before := cpu()
	p.sleep(length)
	requests := float64(l.full.Load())
	p.record("requests_per_s", requests/length.Seconds(), "each with one result and one task")
	p.record("other_requests", l.others.Load(), "were sent away, or had no result or no task")
	p.record("cpu_us_per_request", float64((cpu()-before).Microseconds())/max(1, requests), "in the three coordinators")
}
