package trials

import (
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/processes"
)

type benchShortCommand struct {
	Seconds int `help:"How long to count tasks, in seconds." default:"15" range:"1 to 600" unit:"seconds"`
	Cores   int `help:"Number of cores that the volunteer donates." default:"2" range:"1 to 1024" unit:"cores"`
}

// Help is printed below the flags.
func (*benchShortCommand) Help() string {
	return `Example:

    sheaf-lab bench short --json

Starts a coordinator and a volunteer as local processes, runs a job of 5 ms tasks, and counts the results that the coordinator accepts. The volunteer yields to other programs as usual, so the machine must be idle.`
}

// Run measures.
func (c *benchShortCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchShortCommand) measure(t *trial) {
	t.Say("Counting tasks of 5 ms for %d s.", c.Seconds)
	f := t.newCluster(1)
	f.Polite = true
	f.submit(kernelJob, get(bench.RoundsFor(t.Context, kernel, 5*time.Millisecond)), 100_000_000, 1)
	client := get(f.AddClient("volunteer", "--cores", strconv.Itoa(c.Cores)))
	f.await(time.Minute, "a first result (is the machine idle?)", func() bool { return acceptedOf(client) > 0 })
	before := acceptedOf(client)
	t.sleep(time.Duration(c.Seconds) * time.Second)
	t.record("tasks_per_s", float64(acceptedOf(client)-before)/float64(c.Seconds), "tasks a second on "+terminal.Plural(c.Cores, "core"))
}

// acceptedOf is how many results of a volunteer were accepted so far.
func acceptedOf(client *processes.Process) (n int) {
	for _, l := range get(processes.ReadTrail(client.Trail)) {
		if l.Accepted() {
			n++
		}
	}
	return n
}
