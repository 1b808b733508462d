package trials

import (
	"context"
	"errors"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/system"
)

type benchFailoverCommand struct {
	bench.LoadFlags `embed:""`
	Rounds          int     `help:"Number of times to kill the leader." default:"10" range:"1 to 10000" unit:"rounds"`
	Batch           int     `help:"Number of tasks that a host requests and reports per exchange." default:"1"`
	Rate            float64 `help:"Total exchanges per second from all hosts; 0: as many as the cluster can handle." default:"100"`
	Timing          string  `help:"The coordinators' --timing: lan (the fastest), calm (their default) or wan." default:"lan" enum:"calm,lan,wan"`
}

// Help is printed below the flags.
func (*benchFailoverCommand) Help() string {
	return `Example:

    sheaf-lab bench failover --rounds 10 --json

Runs three local coordinator processes, with fsync on, under a steady load from simulated hosts. Each round kills the leader with SIGKILL and measures the longest gap between two accepted reports. The coordinator is then restarted and must catch up.

The resolution depends on the report rate: about 10 ms at 100 exchanges a second. Hosts poll the coordinators in turn, each every 20 ms; a real client polls less often, and so loses more time.

Finally, it reports all assigned tasks, checks that the cluster has every acknowledged report, and fetches and compares a thousand random outputs. ` + faults.Help
}

// failoverResult is the last line of --json.
type failoverResult struct {
	*faults.Report
	P50         float64          `json:"leaderless_ms_p50"`
	Max         float64          `json:"leaderless_ms_max"`
	Each        []float64        `json:"leaderless_ms"`
	CatchUpP50  float64          `json:"catch_up_ms_p50"`    // from the restart of the killed coordinator until it had everything
	Undisturbed float64          `json:"undisturbed_ms_max"` // the longest time without an accepted report while nobody was killed
	Steal       *float64         `json:"steal_percent"`
	Accounting  bench.Accounting `json:"accounting"`
}

// calm is how long the load runs before each kill.
const calm = 2 * time.Second

// Run kills leaders.
func (c *benchFailoverCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--nodes", int64(c.Nodes), 3, 9, "coordinators"); err != nil {
		return err
	}
	if c.Rate < 0 || c.Rate > 1e6 {
		return terminal.Usagef("--rate %g: want 0 to 1000000 exchanges a second", c.Rate)
	}
	b, done, err := bench.NewLoadedCluster(a, c.LoadFlags, c.Batch)
	if err != nil {
		return err
	}
	defer done()
	b.NodeFlags = []string{"--timing", c.Timing}
	if err := b.Prepare(a.Context); err != nil {
		return err
	}
	t := &failoverTest{Harness: faults.New(a, b.Cluster, 0), loaded: b}
	t.Patience = 30 * time.Second
	r := &t.result
	r.Report = &t.Report
	return t.Conclude(t.run(a.Context, c.Rounds, c.Rate), r, func() {
		a.Item("no leader", "%.0f ms (median), %.0f ms (longest), with --timing %s", r.P50, r.Max, c.Timing)
		a.Item("normal gap", "%.0f ms between reports (longest)", r.Undisturbed)
		a.Item("catch-up", "%.0f ms after a restart (median)", r.CatchUpP50)
		a.Item("load", "%d tasks validated, %d outputs verified, %d requests retried", r.Accounting.Validated, r.Accounting.Verified, r.Accounting.Repeated)
		figures.SaySteal(a, r.Steal)
	})
}

// failoverTest kills leaders under load.
type failoverTest struct {
	*faults.Harness
	loaded  *bench.LoadedCluster
	catchUp []float64 // milliseconds, one for each round
	result  failoverResult
}

func (t *failoverTest) run(ctx context.Context, rounds int, rate float64) error {
	b, r := t.loaded, &t.result
	from, fromErr := usage.Now()
	err := b.RunLoad(ctx, rate, 0, func(ctx context.Context, _ <-chan time.Time) error { return t.rounds(ctx, rounds) })
	if err != nil {
		return err
	}
	if to, err := usage.Now(); errors.Join(err, fromErr) == nil {
		r.Steal = figures.Optional(system.StealPercent(from, to))
	}
	r.P50 = figures.Median(r.Each)
	r.CatchUpP50 = figures.Median(t.catchUp)
	if err := b.Settle(ctx); err != nil {
		return err
	}
	r.Accounting = b.Account
	t.Findings(int(b.Account.Lost), int(b.Account.Twice), b.Problems...)
	if !b.Ok() {
		t.Problem("some tasks are not accounted for: %+v", b.Account)
	}
	return t.FinalChecks(ctx)
}

func (t *failoverTest) rounds(ctx context.Context, n int) error {
	if err := t.awaitReports(ctx, 1); err != nil { // a silence is counted from a report on
		return err
	}
	for i := range n {
		if err := attempt(func() { t.round(ctx) }); err != nil {
			t.Problem("round %d: %v", i+1, err)
			return ctx.Err() // what was accepted so far can still be accounted for
		}
		t.Say("Round %d: no report was accepted for %.0f ms; the killed coordinator had caught up after %.0f ms", i+1, t.result.Each[i], t.catchUp[i])
	}
	return nil
}

func (t *failoverTest) round(ctx context.Context) {
	load, r := t.loaded.Load, &t.result
	load.ListenForSilence()
	must(t.SuperviseFor(ctx, calm))
	leader := t.Leader()
	if leader == nil {
		failf("the cluster has no leader, although no coordinator was killed")
	}
	r.Undisturbed = max(r.Undisturbed, figures.Millis(load.Silence()))

	load.ListenForSilence()
	must(t.Inject(ctx, faults.Killed, leader))
	get(t.AwaitLeader(ctx))
	must(t.awaitReports(ctx, 2*t.loaded.Flags.Hosts))
	gap := figures.Millis(load.Silence())
	r.Each = append(r.Each, gap)
	r.Max = max(r.Max, gap)
	t.catchUp = append(t.catchUp, figures.Millis(timed(func() { must(t.Recover(ctx, leader)) })))
}

// awaitReports waits until n more reports have been accepted.
func (t *failoverTest) awaitReports(ctx context.Context, n int) error {
	load := t.loaded.Load
	enough := load.Counts().Accepted + uint64(n)
	return t.WaitFor(ctx, t.Patience, "reports to be accepted", func() bool { return load.Counts().Accepted >= enough })
}
