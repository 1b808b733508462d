package simulate

import (
	"context"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/volunteers"
)

type simVolunteersCommand struct {
	Machines int    `help:"Number of machines to simulate." default:"1000" range:"1 to 1000000" unit:"machines"`
	Days     int    `help:"Number of days to simulate." default:"365" range:"1 to 3660" unit:"days"`
	Seed     uint64 `help:"Random seed for the simulated events." default:"1"`
	Cleanest int    `help:"Run tasks in the N hours of each day with the cleanest electricity. 24: run at any hour, but track emissions; 0: do not track emissions." default:"0" placeholder:"HOURS" range:"0 to 24" unit:"hours"`
	Parallel int    `help:"Number of machines to simulate in parallel. Allow one CPU per machine." default:"1" range:"1 to 256" unit:"machines"`
}

// Help is printed below the flags.
func (*simVolunteersCommand) Help() string {
	return `Examples:

    sheaf-lab sim volunteers --machines 100 --days 60
    sheaf-lab sim volunteers --machines 100 --days 60 --cleanest 6

Simulates volunteers' machines in virtual time. They are switched on and off, used and left idle, unplugged, moved and paused. They also crash, run out of disk space, lose their network and have their clocks changed. The real client code decides what each machine does.

After each step, the simulator checks that the owner's rules are obeyed, that no achievable deadline is missed, that no client spins or polls constantly, and that every decision has a reason. Violations are printed, and the exit code is then 3. The same seed gives the same figures.`
}

// volunteersResult is the line of --json.
type volunteersResult struct {
	OK       bool   `json:"ok"`
	Machines int    `json:"machines"`
	Days     int    `json:"days"`
	Seed     uint64 `json:"seed"`
	usage
	Violated   int              `json:"violated"`
	Violations []string         `json:"violations,omitempty"`
	Kinds      map[string]usage `json:"kinds"`
}

// usage is what became of the time of some machines. Shares are of 1.
type usage struct {
	Computed  float64 `json:"computed"` // share of the time in which cores might compute
	Wasted    float64 `json:"wasted"`   // share of what was computed
	Done      int     `json:"tasks_done"`
	Missed    int     `json:"deadlines_missed"`
	Avoidable int     `json:"deadlines_missed_avoidably"`
	Grams     float64 `json:"co2e_grams_per_kwh,omitempty"` // with --cleanest
}

func usageOf(t *volunteers.Tally) usage {
	share := func(part, whole volunteers.Span) float64 {
		return terminal.Round(float64(part)/float64(max(whole, 1)), 4)
	}
	return usage{share(t.Computed, t.Free), share(t.Wasted, t.Computed), t.Done, t.Missed, t.Avoidable, terminal.Round(t.Grams(), 1)}
}

// Run lets them live, and says what became of them.
func (c *simVolunteersCommand) Run(a *terminal.Terminal) error {
	tallies := c.live(a)
	if a.Context.Err() != nil {
		return context.Cause(a.Context)
	}
	var all volunteers.Tally
	kinds, rows := map[string]usage{}, [][]string{}
	for _, kind := range volunteers.Kinds() {
		var sum volunteers.Tally
		for n, t := range tallies {
			if volunteers.Kind(n) == kind {
				sum.Add(t)
			}
		}
		if sum.Machines == 0 {
			continue
		}
		all.Add(&sum)
		u := usageOf(&sum)
		kinds[kind] = u
		rows = append(rows, []string{kind, strconv.Itoa(sum.Machines), percent(u.Computed), percent(u.Wasted), strconv.Itoa(u.Done), strconv.Itoa(u.Missed)})
	}

	u := usageOf(&all)
	a.Print(volunteersResult{all.Violated == 0, c.Machines, c.Days, c.Seed, u, all.Violated, all.Violations, kinds})
	a.Table([]string{"KIND", "MACHINES", "COMPUTED", "WASTED", "TASKS DONE", "MISSED"}, rows)
	a.Say("")
	a.Say("wasted computation  %s", percent(u.Wasted))
	a.Say("core utilization    %s of the time available", percent(u.Computed))
	a.Say("deadlines missed    %d, of which %d could have been met", u.Missed, u.Avoidable)
	a.Say("violations          %d", all.Violated)
	if u.Grams > 0 {
		a.Say("The electricity used averaged %.0f g of CO2e per kWh.", u.Grams)
	}
	for _, text := range all.Violations {
		a.Say("%s", text)
	}
	if all.Violated > 0 {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// live lets all machines live, some at a time.
func (c *simVolunteersCommand) live(a *terminal.Terminal) []*volunteers.Tally {
	progress, end := showProgress(a)
	defer end()
	tallies := make([]*volunteers.Tally, c.Machines)
	var g errgroup.Group
	g.SetLimit(c.Parallel)
	for n := 0; n < c.Machines && a.Context.Err() == nil; n++ {
		progress(uint64(n), uint64(c.Machines))
		g.Go(func() error {
			tallies[n] = volunteers.Live(a.Context, c.Seed, n, c.Days, c.Cleanest)
			return nil
		})
	}
	_ = g.Wait() // no life fails
	return tallies
}
