package trials

import (
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchHostsCommand struct {
	Dead   int `help:"Number of hosts that enrol, connect once and never return." default:"100000" range:"0 to 10000000" unit:"hosts"`
	Rounds int `help:"Number of jobs to time on each cluster." default:"21" range:"1 to 1000" unit:"jobs"`
}

// Help is printed below the flags.
func (*benchHostsCommand) Help() string {
	return `Example:

    sheaf-lab bench hosts --dead 100000 --json

Starts two clusters, each with one coordinator and two real volunteers. The dead hosts enrol in one of them, each under its own account. A job of four short tasks is then timed on each cluster in turn, as are some web pages. A million dead hosts need about 2 GiB of memory.`
}

// Run measures.
func (c *benchHostsCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchHostsCommand) measure(t *trial) {
	t.Say("Starting two clusters, and enrolling %s in one of them.", terminal.Plural(c.Dead, "dead host"))
	empty, crowded := t.newCluster(1), t.newCluster(1)
	crowded.enrolDead(c.Dead)
	compare := func(name string, samples int, seconds func(*cluster) float64) {
		var without, with []float64
		for range samples {
			without = append(without, seconds(empty))
			with = append(with, seconds(crowded))
		}
		base := figures.Median(without)
		t.record(name, figures.Median(with)/base, fmt.Sprintf("times the %.1f ms without dead hosts (medians)", 1000*base))
	}

	rounds := 0 // a job that is submitted again is not computed again
	latest := map[*cluster]task.JobID{}
	timeJob := func(f *cluster) float64 {
		rounds++
		latest[f] = f.submit(kernelJob, rounds, 4, 2)
		return f.secondsFor(time.Hour, latest[f])
	}
	for _, f := range []*cluster{empty, crowded} {
		f.addVolunteer("ada")
		f.addVolunteer("grace")
		timeJob(f) // it includes the volunteers' start
	}
	compare("job", c.Rounds, timeJob)

	const cachedFor = 1100 * time.Millisecond
	timePage := func(f *cluster, path string) float64 {
		t.sleep(cachedFor)
		return timed(func() { get(f.Get(f.URLs()[0] + path)) }).Seconds()
	}
	for _, path := range []string{"/", "/people", protocol.PathHosts, "/metrics"} {
		compare(path, 5, func(f *cluster) float64 { return timePage(f, path) })
	}
	compare(protocol.PathJobs+"/ID", 5, func(f *cluster) float64 { return timePage(f, protocol.JobPath(latest[f])) })
}

// enrolDead adds hosts that enrol, ask for work once, and never call again.
func (c *cluster) enrolDead(hosts int) {
	const atOnce = 128
	g, ctx := errgroup.WithContext(c.Context)
	for first := range atOnce {
		r := get(connect(c.URLs()))
		defer r.Close()
		goAttempt(g, func() {
			for n := first; n < hosts; n += atOnce {
				h := get(enrolHost(ctx, r, n, hostFacts(4)))
				get(h.request(ctx, protocol.PurposeExchange, protocol.Exchange{Want: 2, AllowAll: true, Facts: hostFacts(4)}))
			}
		})
	}
	must(g.Wait())
}
