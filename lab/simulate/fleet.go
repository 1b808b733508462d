package simulate

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	utility "github.com/sheafgrid/sheaf/lab/fleet"
	"github.com/sheafgrid/sheaf/lab/scenario"
)

type simFleetCommand struct {
	Scenario string `arg:"" help:"Scenario file describing the fleet and the projects that compete for it. See examples/scenarios/fleet." type:"path"`
}

// Help is printed below the flags.
func (*simFleetCommand) Help() string {
	return `Example: does a newcomer make progress while one project demands 100 times the fleet's capacity?

    sheaf-lab sim fleet crowded.yaml

with this in crowded.yaml:

    projects:
      - {name: giant, load: 100}
      - {name: newcomer, class: newcomer, count: 10, tasks: 100, every: 6}

Simulates volunteers' machines running projects' jobs in virtual time. It uses the coordinator's real scheduling and accounting code, and measures the outcome independently. Each figure is printed with its limit; the exit code is 1 if a limit is missed. The same scenario and seed give the same figures.

docs/build/laboratory.md describes the scenario format and the figures.`
}

// Run runs one scenario.
func (c *simFleetCommand) Run(a *terminal.Terminal) error {
	b, err := fsutil.ReadSmall(a.Context, c.Scenario, scenario.MaxSize)
	if err != nil {
		return err
	}
	s, err := utility.Parse(b)
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(c.Scenario), err)
	}
	progress, end := showProgress(a)
	r, err := utility.Run(a.Context, s, progress)
	end()
	if err != nil {
		return err
	}
	a.Print(struct {
		OK bool `json:"ok"` // the scenario was run, whatever came of it
		*utility.Result
	}{true, r})
	reportFleet(a, r)
	if !r.Passed {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// figureTexts say what the figures are.
var figureTexts = map[string]string{
	utility.Busy:      "core utilization while work was waiting",
	utility.Floors:    "lowest daily share of a class, relative to its floor",
	utility.Returns:   "longest time for a class to regain its floor, in minutes",
	utility.Account:   "largest error in the published daily usage, as a share of the fleet",
	utility.Newcomers: "longest wait for a newcomer's first result, in task durations",
	utility.Equals:    "gap between equal accounts after a day, relative to their mean",
	utility.Splits:    "fleet share gained by splitting into many names, projects or jobs",
	utility.Forecasts: "first results that arrived within the 90th-percentile forecast",
	utility.Capture:   "largest daily share of one account while two others waited all day",
	utility.Reliance:  "largest share of a project's results from an owner with under 10 % of the fleet",
	utility.Due:       "jobs that were done within their slack",
	utility.Green:     "CO2e saved per result by allowing slack",
	utility.InTime:    "  by running at other times",
	utility.InPlace:   "  by running on other machines",
}

// reportFleet prints what became of a scenario for people.
func reportFleet(a *terminal.Terminal, r *utility.Result) {
	var rows [][]string
	for _, f := range r.Figures {
		show := percent
		if f.Name == utility.Newcomers || f.Name == utility.Returns {
			show = func(v float64) string { return strconv.FormatFloat(v, 'f', 2, 64) }
		}
		limit := ""
		switch {
		case f.Most == nil && f.Least == nil:
		case f.Most == nil:
			limit = "at least " + show(*f.Least)
		case f.Least == nil:
			limit = "at most " + show(*f.Most)
		default:
			limit = show(*f.Least) + " to " + show(*f.Most)
		}
		if !f.OK {
			limit += ": missed"
		}
		rows = append(rows, []string{cmp.Or(figureTexts[f.Name], f.Name), show(f.Value), limit})
	}
	a.Table([]string{fmt.Sprintf("%d hosts, %d cores, %d hours, seed %d", r.Hosts, r.Cores, 24*r.Days, r.Seed), "", ""}, rows)
	a.Say("")
	rows = nil
	for _, c := range r.Classes {
		rows = append(rows, []string{
			strconv.Itoa(c.Day), c.Class.String(), strconv.FormatFloat(c.Waited, 'f', 1, 64), percent(c.Floor), percent(c.Got), percent(c.Account), percent(c.Used),
		})
	}
	a.Table([]string{"day", "class", "hours with work", "floor", "share in those hours", "as published", "all day"}, rows)
	a.Say("")
	rows = nil
	for _, p := range r.Projects {
		rows = append(rows, []string{p.Name, percent(p.Used), strconv.FormatFloat(p.First, 'f', 2, 64)})
	}
	a.Table([]string{"projects", "total share", "longest wait for a first result, in task durations"}, rows)
	if r.Spared > 0 {
		a.Say("%s of the cores were reserved for idle classes, because only long tasks were waiting.", percent(r.Spared))
	}
	if r.Energy > 0 {
		a.Say("Used %.0f kWh in total, and emitted %.2f g of CO2e per task.", r.Energy, r.Carbon)
	}
	a.Say("%d results.", r.Computed)
}
