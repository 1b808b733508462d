package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
)

type benchClusterCommand struct {
	LoadFlags  `embed:""`
	Batch      int     `help:"Number of tasks that a host requests and reports per exchange." default:"32"`
	Seconds    int     `help:"How long to measure." default:"20"`
	Projects   int     `help:"Number of projects, each with one job. Hosts work on all of them." default:"1"`
	Regions    int     `help:"Number of countries to spread the hosts evenly across; 0: hosts report no country." default:"0" group:"Special measurements:" rare:""`
	Load       float64 `help:"Load as a fraction of the cluster's capacity. Below 1, a calibration run of the same length finds the capacity, and latency is then measured at a steady rate." default:"1.0"`
	OutputSize int64   `help:"Size of each task's output, such as 100kB. Outputs over 64KiB are uploaded." default:"64" placeholder:"SIZE" type:"bytes"`
	Private    bool    `help:"Measure private jobs instead of public ones." group:"Special measurements:" rare:""`
	UploadTo   string  `help:"Where hosts upload: to any coordinator, or only to the leader." enum:"any,leader" default:"any" group:"Special measurements:" rare:""`
	Freeze     bool    `help:"Make one follower's disk hang while measuring, then check that the follower catches up. Needs root." group:"Special measurements:" rare:""`
	Program    string  `help:"Run the coordinators with the given sheaf binary, to compare builds. Default: the running binary." type:"existingfile" placeholder:"FILE" group:"Special measurements:" rare:""`
	CPUProfile string  `help:"Directory for CPU profiles of the load generator and, if perf is installed, of each coordinator." name:"cpuprofile" type:"path" placeholder:"DIR" group:"Special measurements:" rare:""`
}

// Help is printed below the flags.
func (*benchClusterCommand) Help() string {
	return `Example: what load can three local coordinators handle, and what is the latency at half that load?

    sheaf bench cluster --nodes 3 --batch 32 --seconds 20
    sheaf bench cluster --nodes 3 --batch 32 --seconds 20 --load 0.5
    sheaf bench cluster --nodes 3 --batch 32 --seconds 20 --projects 1000 --regions 50
    sheaf bench cluster --nodes 3 --batch 1 --hosts 64 --seconds 20 --output-size 100kB

Starts coordinator processes on loopback, with fsync on, and simulates hosts that talk to the leader. Each host has one signed, numbered request in flight, and returns an incompressible output of --output-size for each task. No programs are run, so this measures the coordinators and the load generator, which shares the machine with them and whose CPU use counts too.

At --load 1.0, a host sends its next request as soon as it gets a response. It ignores the delay that coordinators ask for (after_millis); a real host sends at most ten requests a second. Below 1.0, the cluster first runs at full load for the length of the measurement, then for 10 s at the requested fraction. Hosts then send at a fixed rate, and the latency of a delayed request is measured from when it was due. A host that is turned away by overloaded coordinators retries when they tell it to; that wait is not included in the latencies.

With --projects, each project has a job, and hosts get tasks from all of them. With a thousand projects, jobs have slightly more tasks than can be assigned during the measurement, so that no job ends early. The remaining tasks are computed afterwards, which takes a minute or two.

Finally, it reports all assigned tasks, checks that the cluster has every acknowledged report, and fetches and compares a thousand random outputs. Exit code 1 unless everything is accounted for.

On a virtual machine, CPU steal makes the figures unreliable, and above 5 % they are invalid. Not every hypervisor reports steal, so the benchmark first watches the idle machine for 2 s and measures the fraction of time that its CPUs stall, and the longest stall. A stall adds directly to the latency of requests in flight.`
}

// clusterResult is the last line of --json.
type clusterResult struct {
	OK          bool     `json:"ok"`
	PerSecond   float64  `json:"validated_tasks_per_s"`
	Results     float64  `json:"results_per_s"` // reports that were accepted
	Uploads     uint64   `json:"uploads"`       // in the whole run
	OutputSize  int64    `json:"output_bytes"`
	Exchanges   float64  `json:"exchanges_per_s"`
	CPU         *float64 `json:"cpu_us_per_task"`      // of all coordinators and this program
	LoadCPU     *float64 `json:"load_cpu_us_per_task"` // of this program alone
	P50         float64  `json:"p50_ms"`
	P99         float64  `json:"p99_ms"`
	SentAway    float64  `json:"sent_away_per_s"` // exchanges that a coordinator had no time for
	RSS         []int64  `json:"rss_mb"`          // of each coordinator
	LogMB       int64    `json:"log_mb"`          // the largest of the coordinators' logs, room made in advance included
	DataMB      int64    `json:"data_mb"`
	Steal       *float64 `json:"steal_percent"`
	OthersCPU   *float64 `json:"others_cpu_percent"` // what everything else on the machine took, of all processors
	Stopped     float64  `json:"stopped_percent"`    // how long the idle machine's processors stood still before
	LongestStop float64  `json:"longest_stop_ms"`
	Elections   uint64   `json:"elections"` // while it was measured
	Nodes       int      `json:"nodes"`
	Replicate   int      `json:"replicate"`
	Batch       int      `json:"batch"`
	Hosts       int      `json:"hosts"`
	Projects    int      `json:"projects"`
	Regions     int      `json:"regions"`
	Seconds     float64  `json:"seconds"`
	Load        float64  `json:"load"`
	Calibration float64  `json:"calibrated_exchanges_per_s,omitempty"` // with load below 1: the most that the cluster took
	CaughtUp    *float64 `json:"caught_up_s,omitempty"`                // with --freeze: from the thaw until the follower had all outputs
	Accounting
	Problems []string `json:"problems,omitempty"`
}

// stopsFor is how long the idle machine is watched.
const stopsFor = 2 * time.Second

// How long a load runs before it is measured. In its first ten seconds a cluster takes
// a tenth more than it can for long, so that what it can take is found out for as long
// as is measured; after all that it can take, it seals, drops and copies together for
// some seconds what that has left (blobs rest for 5 s first).
const (
	WarmUp           = 2 * time.Second
	calibrateAtLeast = 10 * time.Second
	calmDown         = 10 * time.Second
)

// Run measures a cluster.
func (c *benchClusterCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(terminal.InRange("--seconds", int64(c.Seconds), 1, 3600, "s"), checkLoad(c.Load),
		terminal.InRange("--projects", int64(c.Projects), 1, loadgen.MaxJobs, "projects"), terminal.InRange("--regions", int64(c.Regions), 0, 200, "regions"),
		terminal.InRange("--output-size", c.OutputSize, 1, loadgen.MaxOutputSize, "bytes"), c.checkExchangeSize()); err != nil {
		return err
	}
	b, done, err := NewLoadedCluster(a, c.LoadFlags, c.Batch)
	if err != nil {
		return err
	}
	defer done()
	b.projects = c.Projects
	b.regions = c.Regions
	b.Tasks = tasksOf(c.Projects, c.OutputSize, c.lasts())
	b.outputSize, b.uploadToLeader, b.private = int(c.OutputSize), c.UploadTo == "leader", c.Private
	b.Binary = cmp.Or(c.Program, b.Binary)
	b.Say("Checking this machine for CPU stalls for %s", quantity.DurationText(stopsFor))
	stops := system.StopsWithin(stopsFor)
	var follower *hangingFollower
	if c.Freeze {
		if follower, err = addHangingFollower(b); err != nil {
			return err
		}
	}
	if err := b.Prepare(a.Context); err != nil {
		return err
	}
	r := &clusterResult{
		Stopped: terminal.Round(stops.Percent, 2), LongestStop: figures.Millis(stops.Longest),
		Nodes: c.Nodes, Replicate: c.Replicate, Batch: c.Batch, Hosts: c.Hosts, Projects: c.Projects, Regions: c.Regions, Load: c.Load, OutputSize: c.OutputSize,
	}
	if err := c.measure(a.Context, b, r, follower); err != nil {
		return err
	}
	if follower != nil {
		took, err := follower.recover(a.Context)
		if err != nil {
			return err
		}
		r.CaughtUp = figures.Optional(took.Seconds())
	}
	if err := b.Settle(a.Context); err != nil {
		return err
	}
	r.Uploads = b.Load.Counts().Uploaded
	r.OK = b.Ok()
	r.Accounting = b.Account
	r.Problems = b.Problems
	c.report(b, r)
	if !r.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// lasts is for how long there is load before it is drained.
func (c *benchClusterCommand) lasts() time.Duration {
	measured := time.Duration(c.Seconds) * time.Second
	if c.Load < 1 {
		return WarmUp + max(calibrateAtLeast, measured) + calmDown + measured
	}
	return WarmUp + measured
}

// checkExchangeSize rejects a batch whose outputs, which travel inside the reports, would not fit into one request.
func (c *benchClusterCommand) checkExchangeSize() error {
	const perReport = 200 // bytes besides the output
	most := (protocol.MaxEnvelope - 64<<10) / (c.OutputSize + perReport)
	if c.OutputSize > protocol.MaxInline || int64(c.Batch) <= most {
		return nil
	}
	return terminal.Usagef("%d outputs of %s do not fit into one exchange; use --batch %d or less", c.Batch, quantity.BytesText(c.OutputSize), most)
}

func checkLoad(load float64) error {
	if load > 0 && load <= 1 {
		return nil
	}
	return terminal.Usagef("--load %g: want a fraction above 0 and at most 1", load)
}

// measure warms the cluster up, finds its pace, and measures. If follower is not nil, its disk hangs meanwhile.
func (c *benchClusterCommand) measure(ctx context.Context, b *LoadedCluster, r *clusterResult, follower *hangingFollower) error {
	if err := b.RunLoad(ctx, 0, min(WarmUp, time.Duration(c.Seconds)*time.Second), nil); err != nil {
		return err
	}
	rate := 0.0
	if c.Load < 1 {
		calibrate := max(calibrateAtLeast, time.Duration(c.Seconds)*time.Second)
		b.Say("Measuring the cluster's capacity for %s", quantity.DurationText(calibrate))
		before, began := b.Load.Counts(), time.Now()
		if err := b.RunLoad(ctx, 0, calibrate, nil); err != nil {
			return err
		}
		r.Calibration = terminal.Round(float64(b.Load.Counts().Exchanges-before.Exchanges)/time.Since(began).Seconds(), 1)
		rate = c.Load * r.Calibration
		b.Say("The capacity is %.0f exchanges per second; now running at %.0f", r.Calibration, rate)
		if err := b.RunLoad(ctx, rate, calmDown, nil); err != nil {
			return err
		}
	}
	b.Load.TakeLatencies()
	var from, to Sample
	if err := b.RunLoad(ctx, rate, time.Duration(c.Seconds)*time.Second, func(ctx context.Context, stop <-chan time.Time) (err error) {
		from, err = b.Sample()
		if err != nil {
			return err
		}
		if follower != nil {
			if err := follower.freeze(); err != nil {
				return err
			}
		}
		stopProfiles, err := b.profile(ctx, c.CPUProfile)
		if err != nil {
			return err
		}
		err = b.progress(ctx, stop, from)
		if err = errors.Join(err, stopProfiles()); err != nil {
			return err
		}
		to, err = b.Sample()
		return err
	}); err != nil {
		return err
	}
	latencies := b.Load.TakeLatencies()
	r.P50 = figures.Millis(latencies.Quantile(0.5))
	r.P99 = figures.Millis(latencies.Quantile(0.99))
	if err := r.between(b, from, to); err != nil {
		return err
	}
	b.Say("Measured %.0f tasks/s, in %.0f exchanges a second", r.PerSecond, r.Exchanges)
	return nil
}

// RunLoad runs the hosts for a time, beside during, where it is not nil.
func (b *LoadedCluster) RunLoad(ctx context.Context, rate float64, d time.Duration, during func(context.Context, <-chan time.Time) error) error {
	g, ctx := errgroup.WithContext(ctx)
	stop := make(chan struct{})
	g.Go(func() error { return b.Load.Run(ctx, rate, stop) })
	g.Go(func() error {
		defer close(stop)
		timer := time.After(d)
		if during != nil {
			return during(ctx, timer)
		}
		select {
		case <-timer:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return g.Wait()
}

// progress shows each second how many tasks were validated in it.
func (b *LoadedCluster) progress(ctx context.Context, stop <-chan time.Time, from Sample) error {
	_, terminal := b.Width()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last, lastAt := from.validated, from.at
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-stop:
			if terminal {
				fmt.Fprint(b.Stdout, "\r\x1b[K")
			}
			return nil
		case <-tick.C:
			if !terminal {
				continue
			}
			n, err := b.validated(from.url)
			if err != nil {
				continue // between two leaders there is nobody to ask
			}
			now := time.Now()
			fmt.Fprintf(b.Stdout, "\r\x1b[K  %3.0f s  %.0f tasks/s", now.Sub(from.at).Seconds(), float64(n-last)/now.Sub(lastAt).Seconds())
			last, lastAt = n, now
		}
	}
}

// Sample is how everything stands at one moment.
type Sample struct {
	at        time.Time
	url       string // of the coordinator that leads
	Term      uint64
	validated uint64
	counts    loadgen.Counts
	Machine   usage.Machine
	Self      usage.Usage
	Nodes     []usage.Usage
	Usage     bool // Machine, Self and Nodes are known
}

// Sample reads the counters of the leader, the hosts and the machine.
func (b *LoadedCluster) Sample() (s Sample, err error) {
	lead := b.Leader()
	if lead == nil {
		return s, ErrNoLeader
	}
	var node protocol.NodeView
	if err := b.GetJSON(lead.URL, protocol.PathNode, &node); err != nil {
		return s, err
	}
	s.url, s.Term = lead.URL, node.Term
	if s.validated, err = b.validated(lead.URL); err != nil {
		return s, err
	}
	s.at, s.counts = time.Now(), b.Load.Counts()
	var errs [3]error
	s.Machine, errs[0] = usage.Now()
	s.Self, errs[1] = usage.Of(os.Getpid())
	for _, p := range b.Coordinators {
		u, err := usage.Of(p.Cmd.Process.Pid)
		s.Nodes = append(s.Nodes, u)
		errs[2] = errors.Join(errs[2], err)
	}
	s.Usage = errors.Join(errs[:]...) == nil // not every system says
	return s, nil
}

// between fills in what was measured from one moment to another.
func (r *clusterResult) between(b *LoadedCluster, from, to Sample) error {
	seconds := to.at.Sub(from.at).Seconds()
	tasks := float64(to.validated - from.validated)
	r.Seconds = terminal.Round(seconds, 2)
	r.PerSecond = terminal.Round(tasks/seconds, 1)
	r.Results = terminal.Round(float64(to.counts.Accepted-from.counts.Accepted)/seconds, 1)
	r.Exchanges = terminal.Round(float64(to.counts.Exchanges-from.counts.Exchanges)/seconds, 1)
	r.SentAway = terminal.Round(float64(to.counts.SentAway-from.counts.SentAway)/seconds, 1)
	r.Elections = to.Term - from.Term
	if from.Usage && to.Usage && tasks > 0 {
		own := to.Self.CPU - from.Self.CPU
		all := own
		for i := range to.Nodes {
			all += to.Nodes[i].CPU - from.Nodes[i].CPU
			r.RSS = append(r.RSS, to.Nodes[i].Resident/1e6)
		}
		r.CPU = figures.Optional(float64(all.Microseconds()) / tasks)
		r.LoadCPU = figures.Optional(float64(own.Microseconds()) / tasks)
		r.Steal = figures.Optional(system.StealPercent(from.Machine, to.Machine))
		r.OthersCPU = figures.Optional(max(0, system.BusyPercent(from.Machine, to.Machine)-system.PercentOf(all, from.Machine, to.Machine)))
	}
	for _, p := range b.Coordinators {
		log, err := fsutil.Size(filepath.Join(b.Dir, p.Name, "raft"))
		if err != nil {
			return err
		}
		data, err := fsutil.Size(filepath.Join(b.Dir, p.Name))
		if err != nil {
			return err
		}
		r.LogMB, r.DataMB = max(r.LogMB, log/1e6), max(r.DataMB, data/1e6)
	}
	return nil
}
