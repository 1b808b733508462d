package bench

import (
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/figures"
)

// maxStopped is for how much of the time processors may stand still unmentioned, in percent:
// when it is more than one in a hundred, p99 is about that.
const maxStopped = 1

func (c *benchClusterCommand) report(b *LoadedCluster, r *clusterResult) {
	if b.JSON {
		b.Print(r)
		return
	}
	b.Say("")
	b.Say("%s, %s, replication %d, %d tasks per exchange, %.0f s at load %g:",
		terminal.Plural(r.Nodes, "coordinator"), terminal.Plural(r.Hosts, "simulated host"), r.Replicate, r.Batch, r.Seconds, r.Load)
	b.Say("  validated                 %.0f tasks/s", r.PerSecond)
	b.Say("  results                   %.0f a second, of %s each", r.Results, quantity.BytesText(r.OutputSize))
	if r.Uploads > 0 {
		b.Say("  uploads                   %d in the whole run", r.Uploads)
	}
	b.Say("  exchanges                 %.0f a second; p50 %.1f ms, p99 %.1f ms", r.Exchanges, r.P50, r.P99)
	if r.SentAway > 0 {
		b.Say("  turned away               %.0f a second, told to retry later", r.SentAway)
	}
	if r.CPU != nil {
		b.Say("  CPU                       %.1f µs per task, including %.1f µs in the load generator", *r.CPU, *r.LoadCPU)
	}
	for i, n := range r.RSS {
		b.Say("  memory of %-15s %d MB", b.Coordinators[i].Name, n)
	}
	b.Say("  on each disk              %d MB, including %d MB of log", r.DataMB, r.LogMB)
	if r.Elections > 0 {
		b.Say("  elections during the run  %d", r.Elections)
	}
	if r.CaughtUp != nil {
		b.Say("  frozen follower           had all outputs %.0f s after its disk was thawed", *r.CaughtUp)
	}
	b.SayAccount()
	figures.SaySteal(b.Terminal, r.Steal)
	if r.OthersCPU != nil && *r.OthersCPU > figures.MaxSteal {
		b.Say("  other programs            used %.0f %% of the CPUs: the figures are lower than they could be", *r.OthersCPU)
	}
	if r.Stopped > maxStopped {
		b.Say("  CPU stalls                %.1f %% of the time on the idle machine, up to %.0f ms each; latencies include such stalls", r.Stopped, r.LongestStop)
	}
	if r.OK {
		b.Say("Everything is accounted for.")
	}
}
