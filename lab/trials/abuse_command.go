package trials

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/sybil"
	"github.com/sheafgrid/sheaf/lab/system"
)

type benchAbuseCommand struct {
	Only        string  `help:"Run only one part: accounts or connections." placeholder:"PART"`
	Connections int     `help:"Number of connections to hold open that send nothing or only partial headers." default:"10000"`
	Slow        int     `help:"Number of connections per slow attack: headers, bodies or uploads sent a byte at a time, and unread responses." default:"200"`
	Bad         float64 `help:"Total bad requests per second." default:"100"`
	Seconds     int     `help:"Seconds to measure in each phase: without attacks and under attack." default:"20"`
	Rate        float64 `help:"Total exchanges per second from honest hosts." default:"100"`
	Hosts       int     `help:"Number of honest simulated hosts, each with its own account." default:"64"`
	Batch       int     `help:"Number of tasks that a host requests and reports per exchange." default:"8"`
	Most        int     `help:"Connection limit for each coordinator (its --max-connections flag)." name:"max-connections" default:"8192"`
	Dir         string  `help:"Directory for the coordinators' data. Default: the system's temporary directory." type:"path" placeholder:"DIR"`
}

// Help is printed below the flags.
func (*benchAbuseCommand) Help() string {
	return `Example:

    sheaf-lab bench abuse --connections 10000 --json
    sheaf-lab bench abuse --only accounts

First, new accounts abuse the cluster: they drop tasks, hoard them, return wrong results, submit large files and upload endlessly. Each case runs with and without these accounts, against the real coordinator code inside this process, using virtual time for tasks and a simulated slow disk for files. Waiting times for honest users may at most double.

The second part tests connections. Three local coordinator processes, with fsync on, serve honest hosts at a steady rate. In addition, 20 times a second, a new client connects and requests the member list. This is measured first without attacks and then under all these attacks at once. They come from this machine, so per-address limits do not help:

  connections, held open and reopened when closed: idle; partial headers; headers, bodies and uploads sent a byte at a time; a body that never arrives; unread responses; and idle or handshaking connections to the coordinators' peer port;
  requests: over every size limit, garbage with huge lengths, zstd bombs, blobs with the wrong digest, invalid signatures, unknown keys, untrusted clients on the peer port.

The attacker is a separate low-priority process, since a real attacker would use its own CPUs. It opens up to 2,500 connections a second until it has enough, then 1,000 a second, and sends bad requests at the rate given by --bad. Holding connections open costs it nothing.

The responses to each kind of attack are counted. Finally, every task assigned to an honest host is reported and accounted for. Exit code 1 if new accounts more than doubled a wait, an attack was accepted, something was lost, or a coordinator died. The slowdown caused by connection attacks is only reported, since it depends on this machine.`
}

// abuseResult is the last line of --json.
type abuseResult struct {
	OK       bool    `json:"ok"`
	QuietP50 float64 `json:"quiet_p50_ms"` // of honest exchanges
	Quiet    float64 `json:"quiet_p99_ms"`
	P50      float64 `json:"attacked_p50_ms"`
	P99      float64 `json:"attacked_p99_ms"`
	Ratio    float64 `json:"ratio"`       // of the p99
	RampP99  float64 `json:"ramp_p99_ms"` // while the attack began
	Repeated uint64  `json:"attacked_repeated_requests"`

	NewQuiet  float64 `json:"newcomers_quiet_p99_ms"` // with a connection of their own
	NewP99    float64 `json:"newcomers_attacked_p99_ms"`
	Newcomers int     `json:"newcomers"`        // under attack
	NewFailed int     `json:"newcomers_failed"` // of them

	attackResult
	Accounts []sybil.Outcome `json:"accounts,omitempty"`

	RSSBefore []int64  `json:"rss_mb_before"` // of each coordinator
	RSS       []int64  `json:"rss_mb"`        // the most under attack
	LogLines  []int    `json:"log_lines"`     // that each wrote meanwhile
	Elections uint64   `json:"elections"`
	AckedLost uint64   `json:"acked_lost"`
	Twice     uint64   `json:"credited_twice"`
	Died      []string `json:"nodes_died,omitempty"`
	Steal     *float64 `json:"steal_percent"`
	LoadCPU   *float64 `json:"load_cpu_percent"` // of all processors: the honest hosts
	NodesCPU  *float64 `json:"coordinators_cpu_percent"`
	bench.Accounting
	Problems []string `json:"problems,omitempty"`
}

// Run attacks.
func (c *benchAbuseCommand) Run(a *terminal.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	accounts := accountsResult{OK: true}
	if c.Only != "connections" {
		var err error
		if accounts, err = abuseAccounts(a); err != nil {
			return err
		}
	}
	if c.Only != "accounts" {
		return c.abuseConnections(a, accounts)
	}
	if a.JSON {
		a.Print(accounts)
	}
	if !accounts.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

func (c *benchAbuseCommand) abuseConnections(a *terminal.Terminal, accounts accountsResult) error {
	b, done, err := bench.NewLoadedCluster(a, bench.LoadFlags{Nodes: 3, Replicate: 2, Hosts: c.Hosts, Dir: c.Dir}, c.Batch)
	if err != nil {
		return err
	}
	defer done()
	b.Say("Starting 3 coordinators and enrolling %s", terminal.Plural(c.Hosts, "honest host"))
	if err := b.AddCoordinators(a.Context, 3, "--max-connections", fmt.Sprint(c.Most)); err != nil {
		return err
	}
	if err := errors.Join(b.Submit(a.Context), b.Enrol(a.Context)); err != nil {
		return err
	}
	t := &abuse{LoadedCluster: b, flags: c}
	if err := t.run(a.Context); err != nil {
		return err
	}
	if err := b.Settle(a.Context); err != nil {
		return err
	}
	r := &t.result
	r.Accounting, r.Problems = b.Account, b.Problems
	r.AckedLost, r.Twice = b.Account.Lost, b.Account.Twice
	r.Accounts = accounts.Accounts
	r.OK = accounts.OK && b.Ok() && r.Accepted == 0 && len(r.Died) == 0
	t.report()
	if !r.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

func (c *benchAbuseCommand) check() error {
	if err := errors.Join(
		terminal.InRange("--connections", int64(c.Connections), 0, 100_000, ""), terminal.InRange("--slow", int64(c.Slow), 0, 2000, "of each kind"),
		terminal.InRange("--seconds", int64(c.Seconds), 1, 600, "s"), terminal.InRange("--hosts", int64(c.Hosts), 2, 1000, "hosts"),
		terminal.InRange("--max-connections", int64(c.Most), 16, 1<<20, ""), terminal.InRange("--batch", int64(c.Batch), 1, 128, "tasks per exchange"),
	); err != nil {
		return err
	}
	if !slices.Contains([]string{"", "accounts", "connections"}, c.Only) {
		return terminal.Usagef("--only %s: want accounts or connections", c.Only)
	}
	if c.Rate <= 0 || c.Rate > 1e5 || c.Bad < 0 || c.Bad > 1e4 {
		return terminal.Usagef("--rate %g --bad %g: want up to 100000 exchanges and 10000 bad requests a second", c.Rate, c.Bad)
	}
	// Beside the attack this program has its honest hosts' connections.
	if need := c.Connections + 8*c.Slow + c.Hosts + 256; c.Only != "accounts" && gate.Most(need+otherFilesOfBench) < need {
		return terminal.Usagef("--connections %d --slow %d need %d file descriptors, more than this process may open; raise the limit (ulimit -n), or ask for fewer connections", c.Connections, c.Slow, need)
	}
	return nil
}

// otherFilesOfBench is what gate.Most keeps for what is no connection.
const otherFilesOfBench = 1024

// begin notes how the coordinators stand before the attack.
func (t *abuse) begin() (s bench.Sample, lines []int, err error) {
	s, err = t.Sample()
	if err != nil {
		return s, nil, err
	}
	for _, u := range s.Nodes {
		t.result.RSSBefore = append(t.result.RSSBefore, u.Resident/1e6)
	}
	t.result.RSS = slices.Clone(t.result.RSSBefore)
	return s, t.logLines(), nil
}

// watch notes the most memory that coordinators take, until ctx ends.
func (t *abuse) watch(ctx context.Context) {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for i, p := range t.Coordinators {
			if u, err := usage.Of(p.Cmd.Process.Pid); err == nil && i < len(t.result.RSS) {
				t.result.RSS[i] = max(t.result.RSS[i], u.Resident/1e6)
			}
		}
	}
}

// end notes what the attack did to the coordinators.
func (t *abuse) end(from bench.Sample, lines []int) error {
	r := &t.result
	for _, p := range t.Coordinators {
		if !p.Running() {
			r.Died = append(r.Died, p.Name)
			t.Problem("%s died under the attack: %s", p.Name, processes.LastWords(p.Log))
		}
	}
	for i, n := range t.logLines() {
		r.LogLines = append(r.LogLines, n-lines[i])
	}
	to, err := t.Sample()
	if err != nil {
		return err
	}
	r.Elections = to.Term - from.Term
	if from.Usage && to.Usage {
		r.Steal = figures.Optional(system.StealPercent(from.Machine, to.Machine))
		r.LoadCPU = figures.Optional(system.PercentOf(to.Self.CPU-from.Self.CPU, from.Machine, to.Machine))
		var nodes time.Duration
		for i := range to.Nodes {
			nodes += to.Nodes[i].CPU - from.Nodes[i].CPU
		}
		r.NodesCPU = figures.Optional(system.PercentOf(nodes, from.Machine, to.Machine))
	}
	return nil
}

// logLines is how many lines each coordinator has logged so far.
func (t *abuse) logLines() []int {
	var n []int
	for _, p := range t.Coordinators {
		b, err := os.ReadFile(p.Log)
		if err != nil {
			b = nil // the figure is then too low, and nothing else
		}
		n = append(n, strings.Count(string(b), "\n"))
	}
	return n
}

// attackerKey is the file of the attacker's account: anybody may have one.
func (t *abuse) attackerKey() string { return filepath.Join(t.Dir, "attacker.key") }

func (t *abuse) report() {
	r := &t.result
	if t.JSON {
		t.Print(r)
		return
	}
	t.Say("")
	t.Say("Honest exchanges            p50 %.1f ms, p99 %.1f ms; under attack p50 %.1f ms, p99 %.1f ms: %.2f times", r.QuietP50, r.Quiet, r.P50, r.P99, r.Ratio)
	t.Say("  during attack ramp-up     p99 %.1f ms; %d requests were retried", r.RampP99, r.Repeated)
	t.Say("Newcomers                   p99 %.1f ms; under attack %.1f ms, %d of %d failed", r.NewQuiet, r.NewP99, r.NewFailed, r.Newcomers)
	t.Say("Attacker's connections      %d, at most %d at a time", r.Opened, r.Most)
	for _, kind := range slices.Sorted(maps.Keys(r.Answers)) {
		var parts []string
		for _, answer := range slices.Sorted(maps.Keys(r.Answers[kind])) {
			parts = append(parts, fmt.Sprintf("%s: %d", answer, r.Answers[kind][answer]))
		}
		t.Say("  %-25s %s", kind, strings.Join(parts, ", "))
	}
	t.Say("Coordinator memory          %v MB, under attack up to %v MB; log lines: %v", r.RSSBefore, r.RSS, r.LogLines)
	t.SayAccount()
	figures.SaySteal(t.Terminal, r.Steal)
	if r.OK {
		t.Say("No attack was accepted, and everything is accounted for.")
	}
}
