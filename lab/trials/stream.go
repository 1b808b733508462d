package trials

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchStreamCommand struct {
	Trajectories int           `help:"Number of independent trajectories." default:"1000"`
	Steps        int           `help:"Number of tasks in each trajectory." default:"20"`
	Hosts        int           `help:"Number of simulated hosts. Every tenth is ten times slower." default:"1000"`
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

// streamResult is the last line of --json.
type streamResult struct {
	OK     bool       `json:"ok"`
	Stream *timedWork `json:"stream,omitempty"`
	Rounds *timedWork `json:"rounds,omitempty"`
	Ratio  float64    `json:"ratio,omitempty"`
}

type timedWork struct {
	Seconds float64 `json:"seconds"`
	Results int64   `json:"results"` // that hosts returned
	Jobs    int     `json:"jobs"`    // a chain counts as one
}

//go:embed trajectories.py
var trajectoriesScript string

const (
	slowEvery, slowness = 10, 10
	busyCallEvery       = 15 * time.Second // often enough that a busy host does not count as gone

	stepJob    = "project: trajectories\nprogram: count.wasm\ncheck: {replicate: 2}\n"
	streamKeys = "args: [\"{trajectory}\", \"{step}\"]\ninputs: [{path: state, column: start}]\n"
	warmUpJob  = "project: trajectories\nprogram: count.wasm\ncheck: {replicate: 1}\nsplit: {range: {to: %d, step: 1}}\n"
	stepRounds = "split: {range: {to: %d, step: 1}}\nrounds: %d\n"
)

// Run measures.
func (c *benchStreamCommand) Run(a *terminal.Terminal) (err error) {
	if err := errors.Join(
		terminal.InRange("--trajectories", int64(c.Trajectories), 1, task.MaxResultTasks, "trajectories"), terminal.InRange("--steps", int64(c.Steps), 1, task.MaxRounds, "steps"),
		terminal.InRange("--hosts", int64(c.Hosts), 2, 10_000, "hosts"),
	); err != nil {
		return err
	}
	r := streamResult{OK: true}
	if c.Only != "rounds" {
		r.Stream, err = c.time(a, "stream", streamKeys, c.stream)
	}
	if c.Only != "stream" && err == nil {
		r.Rounds, err = c.time(a, "rounds", fmt.Sprintf(stepRounds, c.Trajectories, c.Steps), rounds)
	}
	if err != nil {
		return err
	}
	if c.Only == "" {
		r.Ratio = terminal.Round(r.Stream.Seconds/r.Rounds.Seconds, 2)
		a.Say("The stream takes %.2f times as long as the rounds.", r.Ratio)
	}
	a.Print(r)
	return nil
}

// time starts a cluster with its hosts, and times work on it. keys complete the job file.
func (c *benchStreamCommand) time(a *terminal.Terminal, name, keys string, work func(context.Context, *processes.Cluster) error) (*timedWork, error) {
	f, remove, err := processes.Temporary(a, "", "sheaf-stream-")
	if err != nil {
		return nil, err
	}
	defer remove()
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err := errors.Join(err, os.WriteFile(filepath.Join(f.Dir, "count.wasm"), program, 0o644),
		os.WriteFile(filepath.Join(f.Dir, "job.yaml"), []byte(stepJob+keys), 0o644), f.AddCoordinators(a.Context, 1)); err != nil {
		return nil, err
	}
	a.Say("Timing the %s.", name)
	ctx, stop := context.WithCancel(a.Context)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	var results atomic.Int64
	var hosts []*sleeper
	for n := range c.Hosts {
		h, err := enrolHost(ctx, f.URLs(), n, sleeperFacts)
		if err != nil {
			return nil, fmt.Errorf("simulated host %d: %w", n, err)
		}
		defer h.remote.Close()
		takes := c.Task
		if n%slowEvery == slowEvery-1 {
			takes *= slowness
		}
		hosts = append(hosts, &sleeper{simulatedHost: h, usual: c.Task, takes: takes})
	}
	if !c.NewHosts {
		if err := returnOneResult(ctx, f, hosts); err != nil {
			return nil, err
		}
	}
	for _, h := range hosts {
		g.Go(func() error { return h.run(ctx, &results) })
	}
	var t timedWork
	g.Go(func() error {
		began := time.Now()
		if err := work(ctx, f); err != nil {
			return err
		}
		t.Seconds = terminal.Round(time.Since(began).Seconds(), 1)
		stop()
		return nil
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	view, err := f.View(f.Coordinators[0].URL)
	t.Results, t.Jobs = results.Load(), view.Jobs.Done
	if !c.NewHosts {
		t.Jobs--
	}
	a.Say("  %.1f s, with %d results in %s", t.Seconds, t.Results, terminal.Plural(t.Jobs, "job"))
	return &t, err
}

// returnOneResult lets each host return one result, as the hosts of a standing fleet have.
func returnOneResult(ctx context.Context, f *processes.Cluster, hosts []*sleeper) error {
	if err := os.WriteFile(filepath.Join(f.Dir, "first.yaml"), fmt.Appendf(nil, warmUpJob, len(hosts)), 0o644); err != nil {
		return err
	}
	if _, err := f.SubmitJob(ctx, "first.yaml", filepath.Join(f.Dir, "publisher.key")); err != nil {
		return err
	}
	for _, h := range hosts {
		x := protocol.Exchange{AllowAll: true, Facts: sleeperFacts, Want: 1}
		reply, err := h.request(ctx, protocol.PurposeExchange, x)
		if err != nil {
			return err
		}
		if len(reply.Exchange.Attempts) == 0 {
			return fmt.Errorf("a host got no first task. %s", reply.Exchange.Reason.Sentence())
		}
		x.Want, x.Reports = 0, []protocol.Report{h.report(&reply.Exchange.Attempts[0])}
		if _, err := h.request(ctx, protocol.PurposeExchange, x); err != nil {
			return err
		}
	}
	return nil
}

func (c *benchStreamCommand) stream(ctx context.Context, f *processes.Cluster) error {
	python := exec.CommandContext(ctx, "python3", "-c", trajectoriesScript, f.Dir, f.Coordinators[0].URL, fmt.Sprint(c.Trajectories), fmt.Sprint(c.Steps), fmt.Sprint(c.Jobs))
	python.Env = append(os.Environ(), "SHEAF_PROGRAM="+f.Binary)
	if said, err := python.CombinedOutput(); err != nil {
		return fmt.Errorf("the stream failed: %w\n%s", err, said)
	}
	return nil
}

func rounds(ctx context.Context, f *processes.Cluster) error {
	id, err := f.SubmitJob(ctx, "job.yaml", filepath.Join(f.Dir, "publisher.key"))
	if err != nil {
		return err
	}
	j := protocol.JobView{State: "running"}
	for j.State == "running" && err == nil && pace.Sleep(ctx, time.Second) {
		err = f.Any(protocol.JobPath(id), &j)
	}
	if err == nil && j.State != "done" {
		err = fmt.Errorf("the chain is %s. %s", j.State, j.WaitsFor)
	}
	return err
}

// sleeper is a host with its own account, which sleeps for as long as a task would take.
type sleeper struct {
	*simulatedHost
	usual time.Duration // that a task takes on a fast host
	takes time.Duration
}

var sleeperFacts = protocol.HostFacts{Client: "bench", OS: "linux", Arch: "amd64", Cores: 1, Memory: 1 << 30}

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
			held, ends = &reply.Exchange.Attempts[0], time.Now().Add(h.takes)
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
