// Package simulate has the commands of sheaf-lab sim, which run simulations of packages trust, fleet and volunteers.
package simulate

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/scenario"
	"github.com/sheafgrid/sheaf/lab/trust"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

type Command struct {
	Trust      simTrustCommand      `cmd:"" help:"Simulate volunteers who return wrong results, alone or together."`
	Fleet      simFleetCommand      `cmd:"" help:"Simulate how projects share the volunteers' machines."`
	Volunteers simVolunteersCommand `cmd:"" help:"Simulate a year of volunteers' machines, in minutes."`
}

type simTrustCommand struct {
	Scenario string `arg:"" optional:"" help:"Scenario file describing the fleet, the job and the attackers." type:"path"`
	Table    string `help:"Run every scenario (*.yaml, *.yml) in this directory and print a table. Finished runs are cached there in results.jsonl." type:"path" placeholder:"DIR"`
	Seeds    int    `help:"With --table: number of runs per scenario, using consecutive seeds starting from the scenario's seed." default:"3" range:"1 to 10000" unit:"runs"`
	Parallel int    `help:"With --table: number of parallel runs. Allow one CPU per run." default:"2" range:"1 to 256" unit:"runs"`
	Check    string `help:"Override the scenario's checking method: default, bound, boinc, or the number of hosts that compute each task." placeholder:"HOW"`
}

// Help is printed below the flags.
func (*simTrustCommand) Help() string {
	return `Example: what happens if a tenth of all hosts collude, and two hosts compute each task?

    sheaf-lab sim trust ring.yaml --check 2

with this in ring.yaml:

    groups:
      - {share: 0.10, cheat: 0.1, answers: common}

Simulated hosts compute a job in virtual time. The coordinator's real code assigns tasks, and judges, releases and corrects results. The publisher waits for the job, or with "publisher: absent" fetches it afterwards, and draws the same sample as a real one. The same scenario and seed give the same figures, apart from the run time.

By default, a scenario has 10,000 honest hosts, a million tasks, and the default check and sample of a real job. docs/build/laboratory.md describes the scenario format and the model.`
}

// Run runs one scenario, or a folder of them.
func (c *simTrustCommand) Run(a *terminal.Terminal) error {
	if (c.Scenario == "") == (c.Table == "") {
		return terminal.Usagef("specify either a scenario file, or --table with a directory of scenarios")
	}
	if c.Table != "" {
		return c.runTable(a)
	}
	s, _, err := c.load(a.Context, c.Scenario)
	if err != nil {
		return err
	}
	progress, end := showProgress(a)
	r, err := simulate(a.Context, s, progress)
	end()
	if err != nil {
		return err
	}
	a.Print(struct {
		OK bool `json:"ok"` // the scenario was run, whatever came of it
		*trust.Result
	}{true, r})
	reportSim(a, r)
	return nil
}

// showProgress is Terminal.Progress for a caller that reports far more often than anybody can read.
func showProgress(a *terminal.Terminal) (tell func(done, all uint64), end func()) {
	draw, end := a.Progress()
	var last time.Time
	return func(done, all uint64) {
		if time.Since(last) > 200*time.Millisecond {
			last = time.Now()
			draw(done, all)
		}
	}, end
}

// percent returns a share of 1 as a percentage with up to four digits.
func percent(share float64) string { return strconv.FormatFloat(100*share, 'g', 4, 64) + " %" }

// load reads a scenario, and returns the digest of its file, too.
func (c *simTrustCommand) load(ctx context.Context, path string) (*trust.Scenario, task.Digest, error) {
	b, err := fsutil.ReadSmall(ctx, path, scenario.MaxSize)
	if err != nil {
		return nil, task.Digest{}, err
	}
	s, err := trust.Parse(b)
	if err != nil {
		return nil, task.Digest{}, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	switch n, err := strconv.Atoi(c.Check); {
	case c.Check == "":
	case c.Check == string(trust.DefaultCheck), c.Check == string(trust.Bound), c.Check == string(trust.Boinc):
		s.Check = trust.Check{Kind: trust.CheckKind(c.Check)}
	case err == nil && n >= 1 && n <= task.MaxReplicate:
		s.Check = trust.Check{Kind: trust.Replicated, Replicate: n}
	default:
		return nil, task.Digest{}, terminal.Usagef("--check %q: want default, bound, boinc, or a number from 1 to %d", c.Check, task.MaxReplicate)
	}
	return s, task.Sum(b), nil
}

// simulate runs one scenario to its end.
func simulate(ctx context.Context, s *trust.Scenario, progress func(done, all uint64)) (*trust.Result, error) {
	began := time.Now()
	w, err := trust.New(s)
	if err != nil {
		return nil, err
	}
	r, err := w.Run(ctx, progress)
	if err != nil {
		return nil, err
	}
	r.Seconds = terminal.Round(time.Since(began).Seconds(), 2)
	return r, nil
}

// reportSim prints what became of a scenario for people.
func reportSim(a *terminal.Terminal, r *trust.Result) {
	bound, isFalse := "none", "no"
	if r.Statement.Checked() {
		bound = percent(r.BoundMax)
	}
	if r.False {
		isFalse = "yes"
	}
	rows := [][]string{
		{"the publisher's statement", r.Statement.State, terminal.Plural(r.Samples, "sample")},
		{"its bound on wrong results", bound, fmt.Sprintf("%d drawn, %d targeted", r.Statement.Sample, r.Statement.Targeted)},
		{"the statement is false", isFalse, fmt.Sprintf("%d wrong, %d corrected by errata", r.Wrong, r.Errata)},
		{"released results that are wrong", percent(r.AcceptedWrongRate), "tolerated " + percent(r.Epsilon)},
		{"executions per released result", fmt.Sprintf("%.3f", r.ExecutionsPerTask), fmt.Sprintf("%d by hosts", r.Executions)},
		{"tasks released", percent(r.ReleasedShare), fmt.Sprintf("%d failed", r.Failed)},
		{"executions done by the publisher", percent(r.PublisherShare), percent(r.PublisherWork) + " of the tasks"},
		{"executions done by the referee", percent(r.RefereeShare), ""},
		{"honest hosts penalized", strconv.Itoa(r.HonestStruck), ""},
		{"liars penalized", strconv.Itoa(r.LiarsStruck), fmt.Sprintf("of %d identities that returned a wrong result", r.Liars)},
		{"releases with too many wrong results", strconv.FormatUint(r.BoundViolations, 10), ""},
		{"time until a result is final, in results per host", fmt.Sprintf("%.1f", r.FinalityLag), fmt.Sprintf("the job took %.0f", r.Duration)},
	}
	a.Table([]string{fmt.Sprintf("%d hosts, %d tasks, check %s, seed %d", r.Hosts, r.Tasks, r.Check, r.Seed), "", ""}, rows)
	if r.Samples > int(validation.LastRound) && !r.Statement.Checked() {
		a.Say("The publisher gave up, because every sample contained wrong results.")
	} else if r.ReleasedShare < 1 && r.Failed == 0 {
		a.Say("The job did not finish: no eligible hosts were available for the remaining tasks.")
	}
	a.Say("The simulation took %.1f s.", r.Seconds)
}
