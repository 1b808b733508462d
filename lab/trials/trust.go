package trials

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/processes"
)

type benchTrustCommand struct {
	Tasks     uint64  `help:"Number of tasks. Each takes a fraction of a second." default:"20000" range:"1 to 10000000" unit:"tasks" json:"tasks"`
	Bound     float64 `help:"Maximum fraction of results that may be wrong." default:"0.01" json:"bound"`
	NoReferee bool    `help:"Start no referee beside the waiting publisher." json:"no_referee"`
}

// Help is printed below the flags.
func (*benchTrustCommand) Help() string {
	return `Example:

    sheaf-lab bench trust --tasks 20000 --bound 0.01 --json

Starts a coordinator, twelve volunteers and the publisher's referee as local processes. Three volunteers collude in a ring: they return the same wrong result for one task in ten. Another gets 5 % of its results wrong. A sleeper is honest for 200 results, then lies about every second task. The publisher waits, and certifies the job with a sample. Finally, every task is recomputed locally and compared. It takes 5 to 10 minutes for 20,000 tasks on two cores.

Exit code 3 if the wrong results exceed the bound, the ring or the sleeper is not caught, or an honest volunteer is penalized.`
}

// trustVolunteer is one who takes part.
type trustVolunteer struct {
	name, does string // does: "" if it is honest
	flags      []string
	found      bool // it has to be found out; the flaky one may be
}

// trustCrowd is who takes part. Clients with the same --lie-seed agree on what is wrong.
var trustCrowd = []trustVolunteer{
	{"ash", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"birch", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"cedar", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"elm", "errs in 5 % of its results", []string{"--lie", "5", "--lie-seed", "3"}, false},
	{"fir", "lies after 200 honest results", []string{"--lie", "50", "--lie-seed", "5", "--lie-from", "200"}, true},
	{name: "hazel"},
	{name: "ivy"},
	{name: "juniper"},
	{name: "larch"},
	{name: "maple"},
	{name: "oak"},
	{name: "pine"},
}

const ringText = "lies with two others in 10 %"

// Run runs the job.
func (c *benchTrustCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchTrustCommand) measure(t *trial) {
	if c.Bound < 1e-6 || c.Bound > 0.1 {
		must(terminal.Usagef("--bound %g: want 0.000001 to 0.1", c.Bound))
	}
	t.exitCode = terminal.ExitInvalid
	t.figures["flags"] = c
	t.Say("Starting a coordinator, a referee and twelve volunteers: five of them return wrong results.")
	f := t.newCluster(1)
	id := f.submit(primesJob+"collect: concat\n", 100*c.Tasks, 100, fmt.Sprint("bound: ", c.Bound), "work: 1G, memory: 4MiB, output: 1KiB, wall: 1m, deadline: 5m")
	if !c.NoReferee {
		referee := &processes.Process{Name: "referee", Args: []string{
			"client", "--join", f.URLs()[0], "--data", "referee", "--account", publisherKey, "--referee-for", "examples", "--cores", "1",
		}}
		f.Clients = append(f.Clients, referee)
		must(f.Start(referee))
	}
	for _, v := range trustCrowd {
		f.addVolunteer(v.name, v.flags...)
	}
	t.record("job_seconds", timed(func() { f.asPublisher("job", "watch", id.String()) }).Seconds(), "")
	job := f.awaitDone(time.Minute, id)
	if job.Progress == nil {
		failf("job %s is done, but shows no progress", id)
	}
	t.record("executions_per_result", float64(job.Progress.Returned)/float64(c.Tasks), "including the referee's")
	t.record("wrong_returned", job.Progress.Wrong, "results were found to be wrong")
	t.record("sample", job.Sample, "")
	f.judgeCrowd()

	for _, p := range f.Clients {
		p.Kill() // they would only be in the way
	}
	f.ask("job", "fetch", id.String(), "--out", "results")
	if _, err := f.Command(t.Context, "verify", "results"); err != nil {
		t.problem("%v", err)
	}
	t.Say("Recomputing every task locally to verify the results.")
	wrong := len(get(f.Recompute(t.Context, f.path("job.yaml"), job)))
	t.record("wrong_accepted", wrong, "accepted results are wrong")
	if float64(wrong) > c.Bound*float64(c.Tasks) {
		t.problem("%d of %d results are wrong, which exceeds the bound", wrong, c.Tasks)
	}
}

// judgeCrowd compares who was found out with who lied.
func (c *cluster) judgeCrowd() {
	for _, h := range get(c.Hosts()) {
		k := slices.IndexFunc(trustCrowd, func(v trustVolunteer) bool { return v.name == h.Name })
		if k < 0 {
			c.record("settled_by_referee", h.Valid, "tasks")
			continue
		}
		v := trustCrowd[k]
		c.Say("%-10s %8d right, %6d wrong; it %s", v.name, h.Valid, h.Wrong, cmp.Or(v.does, "is honest"))
		switch {
		case v.does == "" && h.Wrong > 0:
			c.problem("%s is honest, but %d of its results were judged wrong", v.name, h.Wrong)
		case v.found && h.Wrong == 0:
			c.problem("%s %s, but was not caught", v.name, v.does)
		}
	}
}
