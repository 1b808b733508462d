package trials

import (
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/processes"
)

type benchPartnersCommand struct {
	Tasks int `help:"Tasks in the job. Each is computed twice." default:"60" range:"1 to 1000" unit:"tasks"`
	Turns int `help:"How often to repeat each measurement." default:"3" range:"1 to 20" unit:"turns"`
}

// Help is printed below the flags.
func (*benchPartnersCommand) Help() string {
	return `Example:

    sheaf-lab bench partners --json

Runs a job on a cluster with ten volunteers, and on a cluster that has two and borrows eight. Then checks that the lent volunteers return when their own cluster has work. Each volunteer gets a tenth of a core, so a task takes at least 5 s.`
}

// partnersTask is how long a task takes at a tenth of a core.
const partnersTask = 5 * time.Second

// Run measures.
func (c *benchPartnersCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchPartnersCommand) measure(t *trial) {
	rounds := get(bench.RoundsFor(t.Context, kernel, partnersTask/10))
	t.Say("Starting three clusters and twenty volunteers.")
	whole := t.newHub(10)
	borrower := t.newHub(2)
	lender := t.newHub(8)
	lender.asOperator("operator", "partners", "add", borrower.URLs()[0])
	limit := time.Minute + 2*time.Duration(c.Tasks)*partnersTask
	ratio := medianOf(c.Turns, func() float64 {
		own := whole.secondsFor(limit, whole.submit(kernelJob, rounds, c.Tasks, 2))
		borrowed := borrower.secondsFor(limit, borrower.submit(kernelJob, rounds, c.Tasks, 2))
		t.Say("The job took %.1f s with own volunteers and %.1f s with borrowed ones.", own, borrowed)
		rounds++ // a job that is submitted again is not computed again
		return borrowed / own
	})
	t.record("ratio", ratio, "times as long with borrowed volunteers (median)")

	const endless = 1_000_000 // tasks
	borrower.submit(kernelJob, rounds, endless, 2)
	t.sleep(8 * partnersTask) // long enough for busy clients to start polling less often
	lender.submit(kernelJob, rounds, endless, 2)
	isAway := func(p *processes.Process) bool { return acceptedOf(p) == 0 } // a trail covers only the client's own cluster
	took := timed(func() {
		lender.await(5*time.Minute, "the lent volunteers to return", func() bool { return !slices.ContainsFunc(lender.Clients, isAway) })
	})
	t.record("return_s", took.Seconds(), "until each lent volunteer has a result for its own cluster, including the task")
}

// newHub starts a coordinator with slow volunteers, who agree to be lent.
func (t *trial) newHub(volunteers int) *cluster {
	h := t.newCluster(1)
	for i := range volunteers {
		name := fmt.Sprint("v", i+1)
		h.addVolunteer(name, "--page", "off")
		h.await(time.Minute, name+" to enrol", func() bool {
			view, err := h.View(h.URLs()[0])
			return err == nil && view.Hosts > i
		})
		h.sheaf("client", "set", "cpu_percent=10", "others_percent=any", "--data", name)
		h.sheaf("client", "partners", "on", "--data", name)
	}
	return h
}
