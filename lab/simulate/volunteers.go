package simulate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/volunteers"
)

type simVolunteersCommand struct {
	Machines int    `help:"Number of machines to simulate." default:"1000"`
	Days     int    `help:"Number of days to simulate." default:"365"`
	Seed     uint64 `help:"Random seed for the simulated events." default:"1"`
	Cleanest int    `help:"Run tasks in the N hours of each day with the cleanest electricity. 24: run at any hour, but track emissions; 0: do not track emissions." default:"0" placeholder:"HOURS"`
	Parallel int    `help:"Number of machines to simulate in parallel. Allow one CPU per machine." default:"1"`
}

// Help is printed below the flags.
func (*simVolunteersCommand) Help() string {
	return `Examples:

    sheaf-lab sim volunteers --machines 100 --days 60
    sheaf-lab sim volunteers --machines 100 --days 60 --cleanest 6

Simulates volunteers' machines in virtual time. They are switched on and off, used and left idle, unplugged, moved and paused. They also crash, run out of disk space, lose their network and have their clocks changed. The real client code decides what each machine does.

After each step, the simulator checks that the owner's rules are obeyed, that no achievable deadline is missed, that no client spins or polls constantly, and that every decision has a reason. Violations are printed, and the exit code is then 3. The same seed gives the same figures, apart from the run time.`
}

// Run lets them live, and says what became of them.
func (c *simVolunteersCommand) Run(a *terminal.Terminal) error {
	for _, err := range []error{
		terminal.InRange("--machines", int64(c.Machines), 1, 1_000_000, "machines"), terminal.InRange("--days", int64(c.Days), 1, 3660, "days"),
		terminal.InRange("--parallel", int64(c.Parallel), 1, 256, "machines"), terminal.InRange("--cleanest", int64(c.Cleanest), 0, 24, "hours"),
	} {
		if err != nil {
			return err
		}
	}
	began := time.Now()
	tallies, err := c.live(a)
	if err != nil {
		return err
	}
	all, kinds := volunteers.Tally{}, map[string]*volunteers.Tally{}
	for n, t := range tallies {
		all.Add(t)
		if kinds[volunteers.Kind(n)] == nil {
			kinds[volunteers.Kind(n)] = &volunteers.Tally{}
		}
		kinds[volunteers.Kind(n)].Add(t)
	}
	if a.JSON {
		view := c.view(&all)
		view.Seconds, view.Seed = terminal.Round(time.Since(began).Seconds(), 1), c.Seed
		for _, name := range volunteers.Kinds() {
			if t := kinds[name]; t != nil {
				k := c.view(t)
				k.Kind, k.Violations = name, nil
				view.Kinds = append(view.Kinds, k)
			}
		}
		a.Print(view)
	} else {
		c.report(a, &all, kinds)
	}
	if all.Violated > 0 {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// live lets all machines live, some at a time.
func (c *simVolunteersCommand) live(a *terminal.Terminal) ([]*volunteers.Tally, error) {
	tallies := make([]*volunteers.Tally, c.Machines)
	progress, end := a.Progress()
	defer end()
	var done atomic.Uint64
	g, ctx := errgroup.WithContext(a.Context)
	g.SetLimit(c.Parallel + 1)
	g.Go(func() error {
		tick := time.NewTicker(time.Second / 4)
		defer tick.Stop()
		for done.Load() < uint64(c.Machines) && ctx.Err() == nil {
			progress(done.Load(), uint64(c.Machines))
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
		return nil
	})
	for n := range tallies {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			tallies[n] = volunteers.Live(ctx, c.Seed, n, c.Days, c.Cleanest)
			done.Add(1)
			return ctx.Err()
		})
	}
	err := g.Wait()
	if a.Context.Err() != nil {
		err = context.Cause(a.Context)
	}
	return tallies, err
}

// volunteersView is what became of machines, for programs. Shares are of 1.
type volunteersView struct {
	OK         bool              `json:"ok"` // nothing was as it must not be
	Kind       string            `json:"kind,omitempty"`
	Machines   int               `json:"machines"`
	Days       int               `json:"days"`
	Seed       uint64            `json:"seed,omitempty"`
	FreeHours  float64           `json:"free_hours"`                   // of cores that might compute, a machine and day
	Computed   float64           `json:"computed"`                     // share of that in which they did
	Grams      float64           `json:"co2e_grams_per_kwh,omitempty"` // of the power they took; with Cleanest
	Wasted     float64           `json:"wasted"`                       // share of what was computed
	Lost       float64           `json:"wasted_lost"`
	GivenBack  float64           `json:"wasted_given_back"`
	Unneeded   float64           `json:"wasted_unneeded"`
	Accepted   int               `json:"tasks_accepted"`
	Done       int               `json:"tasks_done"`
	TooLong    int               `json:"tasks_given_back_in_time"`
	Missed     int               `json:"deadlines_missed"`
	Avoidable  int               `json:"deadlines_missed_avoidably"`
	Crashes    int               `json:"crashes"`
	Calls      float64           `json:"calls_per_day"` // and machine
	Decisions  float64           `json:"decisions_per_day"`
	MostCalls  int               `json:"most_calls_in_an_hour"`
	MostThink  int               `json:"most_decisions_in_an_hour"`
	Violated   int               `json:"violated"`
	Violations []string          `json:"violations,omitempty"`
	Kinds      []*volunteersView `json:"kinds,omitempty"`
	Seconds    float64           `json:"seconds,omitempty"`
}

func (c *simVolunteersCommand) view(t *volunteers.Tally) *volunteersView {
	days := float64(t.Days)
	wasted := func(d volunteers.Span) float64 { return terminal.Round(float64(d)/float64(max(t.Computed, 1)), 4) }
	return &volunteersView{
		OK: t.Violated == 0, Machines: t.Machines, Days: c.Days,
		FreeHours: terminal.Round(t.Free.Hours()/days, 2), Computed: terminal.Round(float64(t.Computed)/float64(max(t.Free, 1)), 3),
		Grams:  terminal.Round(t.Grams(), 1),
		Wasted: wasted(t.AllWasted()), Lost: wasted(t.Wasted[volunteers.Lost]), GivenBack: wasted(t.Wasted[volunteers.GivenBack]), Unneeded: wasted(t.Wasted[volunteers.Unneeded]),
		Accepted: t.Accepted, Done: t.Done, TooLong: t.TooLong, Missed: t.Missed, Avoidable: t.Avoidable, Crashes: t.Crashes,
		Calls: terminal.Round(float64(t.Calls)/days, 1), Decisions: terminal.Round(float64(t.Decisions)/days, 1), MostCalls: t.MostCalls, MostThink: t.MostDecisions,
		Violated: t.Violated, Violations: t.Violations,
	}
}

// report prints what became of them for people.
func (c *simVolunteersCommand) report(a *terminal.Terminal, all *volunteers.Tally, kinds map[string]*volunteers.Tally) {
	percent := func(v float64) string { return strconv.FormatFloat(100*v, 'f', 1, 64) + " %" }
	v := c.view(all)
	a.Table([]string{"", "", ""}, [][]string{
		{"wasted computation", percent(v.Wasted), fmt.Sprintf("%s lost, %s given back, %s no longer needed", percent(v.Lost), percent(v.GivenBack), percent(v.Unneeded))},
		{"core utilization", percent(v.Computed), "of the time available"},
		{"tasks done", strconv.Itoa(v.Done), fmt.Sprintf("of %d; %d were given back in time", v.Accepted, v.TooLong)},
		{"deadlines missed", strconv.Itoa(v.Missed), fmt.Sprintf("%d of them could have been met", v.Avoidable)},
		{"requests per day", fmt.Sprint(v.Calls), fmt.Sprintf("per machine; at most %d in an hour", v.MostCalls)},
		{"decisions per day", fmt.Sprint(v.Decisions), fmt.Sprintf("at most %d in an hour", v.MostThink)},
		{"violations", strconv.Itoa(v.Violated), ""},
	})
	if v.Grams > 0 {
		a.Say("The electricity used averaged %.0f g of CO2e per kWh.", v.Grams)
	}
	a.Say("")
	var rows [][]string
	for _, name := range slices.SortedFunc(maps.Keys(kinds), func(x, y string) int {
		return slices.Index(volunteers.Kinds(), x) - slices.Index(volunteers.Kinds(), y)
	}) {
		k := c.view(kinds[name])
		rows = append(rows, []string{name, strconv.Itoa(k.Machines), fmt.Sprint(k.FreeHours), percent(k.Computed), percent(k.Wasted), strconv.Itoa(k.Done), strconv.Itoa(k.Missed)})
	}
	a.Table([]string{"KIND", "MACHINES", "FREE HOURS A DAY", "COMPUTED", "WASTED", "TASKS DONE", "MISSED"}, rows)
	for _, text := range all.Violations {
		a.Say("%s", text)
	}
}
