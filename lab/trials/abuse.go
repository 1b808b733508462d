package trials

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	rampLimit      = 10 * time.Second      // for the attack to come to its height
	newcomersEvery = 50 * time.Millisecond // between two honest newcomers

	// largeBlob is the size of what slow readers read: more than what systems keep on the way.
	largeBlob = 24 << 20
)

// abuse is a cluster under attack, with honest load beside.
type abuse struct {
	*cluster
	loaded *bench.LoadedCluster
	flags  *benchAbuseCommand
}

// abuseConnections measures in quiet and under attack, and then accounts for every task.
func (c *benchAbuseCommand) abuseConnections(t *trial) {
	ctx := t.Context
	b := t.newLoadedCluster(bench.LoadFlags{Nodes: 3, Replicate: 2, Hosts: c.Hosts, Dir: c.Dir}, c.Batch)
	t.Say("Starting 3 coordinators and enrolling %s", terminal.Plural(c.Hosts, "honest host"))
	must(b.AddCoordinators(ctx, 3, "--max-connections", fmt.Sprint(c.Most)))
	must(b.Submit(ctx))
	must(b.Enrol(ctx))
	a := abuse{&cluster{t, b.Cluster}, b, c}
	order := a.arm()
	must(b.RunLoad(ctx, c.Rate, min(bench.WarmUp, time.Duration(c.Seconds)*time.Second), nil))
	if failed := a.measure("quiet"); failed > 0 {
		t.problem("%d newcomers failed before the attack", failed)
	}

	a.attack(order)
	for _, p := range a.Coordinators {
		if !p.Running() {
			t.problem("%s died under the attack: %s", p.Name, processes.LastWords(p.Log))
		}
	}
	must(b.Settle(ctx))
	t.figures["accounting"] = b.Account
	b.SayAccount()
	if !b.Ok() {
		t.problem("some tasks are not accounted for: %q", b.Problems)
	}
}

// attack begins the attack, measures at its height, and ends it.
func (a abuse) attack(order attackOrder) {
	a.Say("The attack begins")
	enemy := startAttacker(order, a.Stderr)
	defer enemy.stop()
	must(a.loaded.RunLoad(a.Context, a.flags.Rate, 0, func(ctx context.Context, _ <-chan time.Time) error {
		// The coordinators may close more connections than the attacker opens.
		_ = a.WaitFor(ctx, rampLimit, "", func() bool { return enemy.held.Load() >= int64(order.Connections)*9/10 })
		return nil
	}))
	a.measure("attacked")
	did := get(enemy.stop())
	a.figures["answers"] = did.Answers
	for _, kind := range slices.Sorted(maps.Keys(did.Answers)) {
		a.Say("  %-35s %v", kind, did.Answers[kind])
	}
	a.record("connections_held", did.Most, fmt.Sprintf("at a time, of %d that the attacker opened", did.Opened))
	a.record("attacks_accepted", did.Accepted, "")
	for _, text := range did.Trouble {
		a.problem("%s", text)
	}
}

// measure runs honest hosts and newcomers for one phase. It returns how many newcomers failed.
func (a abuse) measure(phase string) (failed int) {
	a.Say("Measuring for %d s", a.flags.Seconds)
	a.loaded.Load.TakeLatencies()
	stranger := processes.Cluster{HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}}
	var (
		mu        sync.Mutex
		waits     loadgen.Histogram
		newcomers sync.WaitGroup
	)
	arrive := func(url string) {
		began := time.Now()
		_, err := stranger.View(url)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failed++
		} else {
			waits.Add(time.Since(began))
		}
	}
	must(a.loaded.RunLoad(a.Context, a.flags.Rate, time.Duration(a.flags.Seconds)*time.Second, func(ctx context.Context, end <-chan time.Time) error {
		defer newcomers.Wait()
		tick := time.Tick(newcomersEvery)
		for n := 0; ; n++ {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-end:
				return nil
			case <-tick:
				newcomers.Go(func() { arrive(a.Coordinators[n%len(a.Coordinators)].URL) })
			}
		}
	}))
	exchanges := a.loaded.Load.TakeLatencies()
	r := phaseResult{
		P50: figures.Millis(exchanges.Quantile(0.5)), P99: figures.Millis(exchanges.Quantile(0.99)),
		Newcomers: int(waits.Count()) + failed, Failed: failed, NewcomersP99: figures.Millis(waits.Quantile(0.99)),
	}
	for _, p := range a.Coordinators {
		u, _ := usage.Of(a.Pid(p)) // zero where the system does not say
		r.Resident = max(r.Resident, u.Resident/1e6)
	}
	a.figures[phase] = r
	a.Item(phase, "honest exchanges: p50 %.1f ms, p99 %.1f ms; newcomers: p99 %.1f ms, %d of %d failed; the largest coordinator has %d MB",
		r.P50, r.P99, r.NewcomersP99, r.Failed, r.Newcomers, r.Resident)
	return failed
}

// phaseResult is what honest users saw with or without the attack.
type phaseResult struct {
	P50          float64 `json:"p50_ms"` // of an exchange
	P99          float64 `json:"p99_ms"`
	Newcomers    int     `json:"newcomers"` // who connected to get the member list
	Failed       int     `json:"newcomers_failed"`
	NewcomersP99 float64 `json:"newcomers_p99_ms"`
	Resident     int64   `json:"rss_mb"`
}

// arm gives the attacker what anybody can have: an account, and a large blob.
func (a abuse) arm() attackOrder {
	a.ask("project", "create", "attacker", "--account", "attacker.key")
	key := get(identity.Load(a.path("attacker.key"), identity.Account))
	blob := noise(largeBlob)
	order := attackOrder{
		Cluster: a.loaded.ID, Opened: a.loaded.Opened, Publisher: protocol.PublicKey(a.loaded.Publisher), Large: task.Sum(blob),
		Key: key.Seed(), Connections: a.flags.Connections, Slow: a.flags.Slow, Bad: a.flags.Bad,
	}
	for _, p := range a.Coordinators {
		order.Nodes = append(order.Nodes, attackedNode{Address: strings.TrimPrefix(p.URL, "http://"), Raft: p.Raft})
	}
	r := get(connect(a.URLs()))
	defer r.Close()
	get(r.Cluster(a.Context))
	must(r.Upload(a.Context, key, protocol.PathBlobs, order.Large, largeBlob, opener(blob)))
	return order
}
