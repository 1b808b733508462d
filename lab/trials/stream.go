package trials

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchStreamCommand struct {
	Trajectories int           `help:"Number of independent trajectories." default:"1000"`
	Steps        int           `help:"Number of tasks in each trajectory." default:"20"`
	Hosts        int           `help:"Number of simulated hosts. Every tenth is ten times slower." default:"1000" range:"2 to 10000" unit:"hosts"`
	Task         time.Duration `help:"How long a task takes on a fast host." default:"4s"`
	Jobs         int           `help:"Number of jobs that the stream may have at a time." default:"500"`
	NewHosts     bool          `help:"Start with hosts that have never returned a result. The cluster reassigns their tasks sooner."`
	Only         string        `help:"Time only the stream, or only the rounds." enum:"stream,rounds," default:""`
}

// Help is printed below the flags.
func (*benchStreamCommand) Help() string {
	return `Example:

    sheaf-lab bench stream --trajectories 100 --hosts 100 --steps 5 --json

Times the same trajectories as a stream and as a job with rounds, each on a new coordinator. The hosts hold one task at a time and sleep instead of computing, and two of them run each task. The stream is the Python package's, so python3 must be able to import sheaf. With the defaults, this takes about 20 minutes.`
}

//go:embed trajectories.py
var trajectoriesScript string

const (
	slowEvery, slowness = 10, 10
	busyCallEvery       = 15 * time.Second // often enough that a busy host does not count as gone

	stepProgram = "project: trajectories\nprogram: examples/primes/count.wasm\n"
	streamJob   = stepProgram + "check: {replicate: 2}\nargs: [\"{trajectory}\", \"{step}\"]\ninputs: [{path: state, column: start}]\n"
	roundsJob   = stepProgram + "check: {replicate: 2}\nsplit: {range: {to: %d, step: 1}}\nrounds: %d\n"
	warmUpJob   = stepProgram + "check: {replicate: 1}\nsplit: {range: {to: %d, step: 1}}\n"
)

// Run measures.
func (c *benchStreamCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchStreamCommand) measure(t *trial) {
	must(terminal.InRange("--trajectories", int64(c.Trajectories), 1, task.MaxResultTasks, "trajectories"))
	must(terminal.InRange("--steps", int64(c.Steps), 1, task.MaxRounds, "steps"))
	var stream, rounds float64
	if c.Only != "rounds" {
		stream = c.time(t, "stream", c.stream)
	}
	if c.Only != "stream" {
		rounds = c.time(t, "rounds", c.rounds)
	}
	if c.Only == "" {
		t.record("ratio", stream/rounds, "times as long for the stream")
	}
}

// time starts a cluster with its hosts, and returns the seconds that some work takes on it.
func (c *benchStreamCommand) time(t *trial, name string, work func(context.Context, *cluster)) float64 {
	t.Say("Timing the %s.", name)
	f := t.newCluster(1)
	defer f.Stop()

	var hosts []*sleeper
	for n := range c.Hosts {
		r := get(connect(f.URLs()))
		defer r.Close()
		h := &sleeper{simulatedHost: get(enrolHost(t.Context, r, n, sleeperFacts)), usual: c.Task, takes: c.Task}
		if n%slowEvery == slowEvery-1 {
			h.takes *= slowness
		}
		hosts = append(hosts, h)
	}
	if !c.NewHosts {
		f.returnOneResult(hosts)
	}
	var results atomic.Int64
	ctx, stop := context.WithCancel(t.Context)
	g, ctx := errgroup.WithContext(ctx)
	for _, h := range hosts {
		g.Go(func() error { return h.run(ctx, &results) })
	}
	began := time.Now()
	err := attempt(func() { work(ctx, f) })
	seconds := time.Since(began).Seconds()
	stop()
	must(cmp.Or(g.Wait(), err))
	t.record(name+"_s", seconds, fmt.Sprintf("with %d results", results.Load()))
	return seconds
}

// returnOneResult lets each host return one result, as the hosts of a standing fleet have.
func (c *cluster) returnOneResult(hosts []*sleeper) {
	c.submit(warmUpJob, len(hosts))
	for _, h := range hosts {
		x := protocol.Exchange{AllowAll: true, Facts: sleeperFacts, Want: 1}
		reply := get(h.request(c.Context, protocol.PurposeExchange, x)).Exchange
		if len(reply.Attempts) == 0 {
			failf("a host got no first task. %s", reply.Reason.Sentence())
		}
		x.Want = 0
		x.Reports = []protocol.Report{h.report(&reply.Attempts[0])}
		get(h.request(c.Context, protocol.PurposeExchange, x))
	}
}

func (c *benchStreamCommand) stream(ctx context.Context, f *cluster) {
	f.write("job.yaml", []byte(streamJob))
	python := exec.CommandContext(ctx, "python3", "-c", trajectoriesScript, f.Dir, f.URLs()[0], fmt.Sprint(c.Trajectories), fmt.Sprint(c.Steps), fmt.Sprint(c.Jobs))
	python.Env = append(os.Environ(), "SHEAF_PROGRAM="+f.Binary)
	if said, err := python.CombinedOutput(); err != nil {
		failf("the stream failed: %w\n%s", err, said)
	}
}

func (c *benchStreamCommand) rounds(ctx context.Context, f *cluster) {
	id := f.submit(roundsJob, c.Trajectories, c.Steps)
	job := protocol.JobView{State: "running"}
	for job.State == "running" && pace.Sleep(ctx, time.Second) {
		must(f.Any(protocol.JobPath(id), &job))
	}
	must(ctx.Err())
	f.awaitDone(time.Minute, id)
}

// sleeper is a host with its own account, which sleeps for as long as a task would take.
type sleeper struct {
	*simulatedHost
	usual time.Duration // that a task takes on a fast host
	takes time.Duration
}

var sleeperFacts = hostFacts(1)

// run works until ctx ends, and counts the results that it returns.
func (h *sleeper) run(ctx context.Context, results *atomic.Int64) error {
	var held *protocol.Attempt
	var ends time.Time
	for pause := time.Duration(remote.NewRandom().Int64N(int64(time.Second))); pace.Sleep(ctx, pause); {
		x := protocol.Exchange{AllowAll: true, Facts: sleeperFacts, Meter: task.SetupSupport, Private: true, Want: 1}
		if held != nil && time.Now().Before(ends) {
			x.Held, x.Want = []task.AttemptID{held.ID}, 0
		} else if held != nil {
			x.Reports, held = []protocol.Report{h.report(held)}, nil
			results.Add(1)
		}
		reply, err := h.request(ctx, protocol.PurposeExchange, x)
		if ctx.Err() != nil {
			break
		} else if err != nil {
			return err
		}
		if held != nil && slices.Contains(reply.Exchange.Cancel, held.ID) {
			held = nil
		}
		if len(reply.Exchange.Attempts) > 0 {
			held = &reply.Exchange.Attempts[0]
			ends = time.Now().Add(h.takes)
		}
		pause = time.Duration(reply.Exchange.NextMillis) * time.Millisecond
		if held != nil {
			pause = min(time.Until(ends), busyCallEvery)
		}
	}
	return nil
}

// report returns a state that follows from the task. In a round only the first task has one, since every task of the next
// round would get all of them, and that would slow the rounds down.
func (h *sleeper) report(a *protocol.Attempt) protocol.Report {
	r := protocol.Report{Attempt: a.ID, Task: a.Sum, Work: uint64(h.usual)} // an instruction for each nanosecond
	var list task.OutputList
	if len(a.Task.Args) > 0 || a.Task.Index == 0 {
		state := []byte(a.Sum.String())
		list, r.Inline = task.OutputList{{Name: task.OutputDir + "state", Size: int64(len(state)), Digest: task.Sum(state)}}, [][]byte{state}
	}
	r.Outputs = list.Encode()
	return r
}
