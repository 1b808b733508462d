package bench

import (
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// maxSteal is the steal, in percent, above which figures do not count.
const maxSteal = 5

// maxStopped is for how much of the time processors may stand still unmentioned, in percent:
// when it is more than one in a hundred, p99 is about that.
const maxStopped = 1

// saySteal tells a person whether the figures count.
func (b *LoadedCluster) saySteal(percent *float64) {
	switch {
	case percent == nil:
	case *percent > maxSteal:
		b.Say("  steal                     %.1f %%: this machine's host took too much away; the figures DO NOT COUNT", *percent)
	default:
		b.Say("  steal                     %.1f %%", *percent)
	}
}

func (c *benchClusterCommand) report(b *LoadedCluster, r *clusterResult) {
	if b.JSON {
		b.Print(r)
		return
	}
	b.Say("")
	b.Say("%s, %s, each task by %d, %d tasks an exchange, %.0f s at load %g:",
		terminal.Plural(r.Nodes, "coordinator"), terminal.Plural(r.Hosts, "simulated host"), r.Replicate, r.Batch, r.Seconds, r.Load)
	b.Say("  validated                 %.0f tasks/s", r.PerSecond)
	b.Say("  results                   %.0f a second, of %s each", r.Results, quantity.BytesText(r.OutputSize))
	if r.Uploads > 0 {
		b.Say("  uploads                   %d in the whole run", r.Uploads)
	}
	b.Say("  exchanges                 %.0f a second; p50 %.1f ms, p99 %.1f ms", r.Exchanges, r.P50, r.P99)
	if r.SentAway > 0 {
		b.Say("  sent away                 %.0f a second, to come back when there is time for them", r.SentAway)
	}
	if r.CPU != nil {
		b.Say("  CPU                       %.1f µs a task, of which the load itself %.1f µs", *r.CPU, *r.LoadCPU)
	}
	for i, n := range r.RSS {
		b.Say("  memory of %-15s %d MB", b.Coordinators[i].Name, n)
	}
	b.Say("  on each disk              %d MB, of which the log %d MB", r.DataMB, r.LogMB)
	if r.Elections > 0 {
		b.Say("  elections meanwhile       %d", r.Elections)
	}
	if r.CaughtUp != nil {
		b.Say("  frozen follower           had all outputs %.0f s after its disk was thawed", *r.CaughtUp)
	}
	b.sayAccount()
	b.saySteal(r.Steal)
	if r.OthersCPU != nil && *r.OthersCPU > maxSteal {
		b.Say("  other programs            took %.0f %% of the processors: the figures are lower than they could be", *r.OthersCPU)
	}
	if r.Stopped > maxStopped {
		b.Say("  stops                     The idle machine's processors stood still for %.1f %% of the time, once for %.0f ms. That is in the latencies, too.", r.Stopped, r.LongestStop)
	}
	if r.OK {
		b.Say("Everything is accounted for.")
	}
}
