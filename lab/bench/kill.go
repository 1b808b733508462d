// Package bench has the commands of sheaf bench, which measure clusters of real processes on this machine.
package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/demo"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type Command struct {
	Kill     benchKillCommand     `cmd:"" help:"Kill random processes of a cluster, and count what is lost."`
	Soak     benchSoakCommand     `cmd:"" help:"Run every kind of load together while coordinators fail, and check that nothing is lost or leaks."`
	Cluster  benchClusterCommand  `cmd:"" help:"Measure how many tasks a cluster handles per second, and how fast it answers."`
	State    benchStateCommand    `cmd:"" help:"Measure a coordinator's resource use with millions of tasks."`
	Failover benchFailoverCommand `cmd:"" help:"Measure how long a cluster has no leader after its leader was killed."`
	Abuse    benchAbuseCommand    `cmd:"" help:"Attack a cluster on this machine with 10,000 connections and bad requests, and measure the effect on honest users."`
	Client   benchClientCommand   `cmd:"" help:"Measure how fast the client yields to the machine's owner, and its own resource use."`
	Sandbox  benchSandboxCommand  `cmd:"" help:"Compare programs in the sandbox with native ones."`
	Python   benchPythonCommand   `cmd:"" help:"Measure how fast Python starts in the sandbox, and compare it with native Python."`
	Image    benchImageCommand    `cmd:"" help:"Measure how fast a task starts in a container image, and how much CPU time the container adds."`
	Matrix   benchMatrixCommand   `cmd:"" help:"Measure how fast tasks multiply matrices, on the CPU and on GPUs."`
	Hosts    benchHostsCommand    `cmd:"" help:"Measure how much dead hosts slow down a small job and the web pages."`
	Partners benchPartnersCommand `cmd:"" help:"Compare borrowed volunteers with a cluster's own."`
	Short    benchShortCommand    `cmd:"" help:"Measure how many short tasks one volunteer finishes per second."`
	Chain    benchChainCommand    `cmd:"" help:"Measure how long a cluster pauses between rounds, and between the jobs of a chain."`
	Stream   benchStreamCommand   `cmd:"" help:"Compare the time of trajectories as a stream and in rounds, on simulated hosts."`
	Trust    benchTrustCommand    `cmd:"" help:"Run a job with twelve volunteers, of whom five return wrong results, and count what gets through."`
	Attack   benchAttackCommand   `cmd:"" hidden:""`
	Replace  benchReplaceCommand  `cmd:"" help:"Replace all coordinators of a cluster, one after the other, and count what is lost."`

	BOINC       benchBOINCCommand       `cmd:"" name:"boinc" help:"Measure how many BOINC client requests a cluster answers per second."`
	BOINCClient benchBOINCClientCommand `cmd:"" name:"boinc-client" help:"Attach BOINC's own client to a cluster, interrupt both, and count what is lost."`
	BOINCCPU    benchBOINCCPUCommand    `cmd:"" name:"boinc-cpu" help:"Compare a task's CPU time under BOINC and under Sheaf."`
	BOINCLoad   benchBOINCLoadCommand   `cmd:"" name:"boinc-load" help:"Put the load of simulated BOINC clients on any BOINC scheduler."`
}

type benchKillCommand struct {
	Rounds int    `help:"Number of rounds." default:"20"`
	Seed   uint64 `help:"Random seed for the timing and victims of kills; 0: use the clock." default:"0"`
}

// Help is printed below the flags.
func (*benchKillCommand) Help() string {
	return `Example:

    sheaf bench kill --rounds 20 --json

Starts three coordinators and three volunteers as local processes, with fsync on. Each round submits the primes example, kills a random process with SIGKILL at a random moment, and restarts it. The victim is a volunteer, a coordinator (possibly the leader), or occasionally all coordinators at once. The job must complete with the known result, every acknowledged report must survive, nothing may be credited twice, and all coordinators must have the same state. Exit code 3 otherwise.`
}

// killResult is the last line of --json.
type killResult struct {
	OK            bool           `json:"ok"`
	Rounds        int            `json:"rounds"`
	Completed     int            `json:"completed"`
	LeadersKilled int            `json:"leaders_killed"`
	AllKilled     int            `json:"all_killed"` // rounds in which all coordinators were killed at once
	Victims       map[string]int `json:"victims"`
	Reports       int            `json:"reports"` // acknowledged to volunteers
	ReportsLost   int            `json:"reports_lost"`
	CreditedTwice int            `json:"credited_twice"`
	StatesEqual   int            `json:"states_equal"` // rounds after which they were
	Roots         int            `json:"roots"`        // different result roots: there should be one
	Seed          uint64         `json:"seed"`
	Seconds       float64        `json:"seconds"`
	Problems      []string       `json:"problems,omitempty"`
}

// Run runs the rounds.
func (c *benchKillCommand) Run(a *terminal.Terminal) error {
	if c.Rounds < 1 {
		return terminal.Usagef("--rounds %d: want at least 1", c.Rounds)
	}
	if c.Seed == 0 {
		c.Seed = uint64(time.Now().UnixNano())
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-kill-")
	if err != nil {
		return err
	}
	defer remove()
	k := &killer{Terminal: a, Cluster: f, rnd: rand.New(rand.NewPCG(c.Seed, 1)), roots: map[task.Digest]bool{}}
	k.result = killResult{Rounds: c.Rounds, Seed: c.Seed, Victims: map[string]int{}}
	began := time.Now()
	if err := k.start(a.Context); err != nil {
		return err
	}
	for i := range c.Rounds {
		if err := k.round(a.Context, i+1); err != nil {
			if a.Context.Err() != nil {
				return a.Context.Err()
			}
			k.problem("round %d: %v", i+1, err)
			break
		}
	}
	r := &k.result
	r.Roots, r.Seconds = len(k.roots), time.Since(began).Round(100*time.Millisecond).Seconds()
	r.OK = len(r.Problems) == 0 && r.Completed == c.Rounds && r.ReportsLost == 0 && r.CreditedTwice == 0 && r.StatesEqual == c.Rounds && r.Roots == 1
	k.report()
	if !r.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// killer torments a fleet.
type killer struct {
	*terminal.Terminal
	*processes.Cluster
	rnd    *rand.Rand
	roots  map[task.Digest]bool
	result killResult
}

// killJob is the example primes with fewer and larger tasks, short deadlines
// and outputs that anyone can look up: pi(4·10^7) = 2,433,654.
const killJob = `name: primes
project: kill
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: 40000000, step: 500000}}
check: {replicate: 2, max_attempts: 50}
limits: {work: 1G, memory: 4MiB, output: 1KiB, wall: 10s, deadline: 10s}
reduce: {program: examples/primes/sum.wasm, fan_in: 16}
collect: concat
`

const killPrimes = "2433654"

func (k *killer) start(ctx context.Context) error {
	k.Say("Starting three coordinators and three volunteers (seed %d)", k.result.Seed)
	if err := k.AddCoordinators(ctx, 3, "--timing", "lan"); err != nil {
		return err
	}
	for _, name := range demo.DemoVolunteers[:3] {
		if _, err := k.AddClient(name, "--cores", "1"); err != nil {
			return err
		}
	}
	if err := os.CopyFS(filepath.Join(k.Dir, "examples"), examples.Files()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(k.Dir, "job.yaml"), []byte(killJob), 0o644)
}

// round submits a job, kills somebody, starts it again, and waits.
func (k *killer) round(ctx context.Context, n int) error {
	began := time.Now()
	id, err := k.SubmitJob(ctx, "job.yaml", filepath.Join(k.Dir, "publisher.key"))
	if err != nil {
		return err
	}
	victim, role, err := k.killSomebody(ctx)
	if err != nil {
		return err
	}
	var job protocol.JobView
	if err := k.WaitFor(ctx, 2*time.Minute, "the job to end", func() bool {
		return k.Any(protocol.JobPath(id), &job) == nil && job.State != "running"
	}); err != nil {
		return fmt.Errorf("%w (%s)", err, job.WaitsFor)
	}
	if err := k.count(ctx, job); err != nil {
		return err
	}
	k.Say("Round %2d: killed %s (%s); done after %s, %s", n, victim, role, quantity.DurationText(time.Since(began)), job.ResultRoot.Short())
	return nil
}

// killSomebody waits a moment, kills a process, or all coordinators at once, and
// starts it again after another moment.
func (k *killer) killSomebody(ctx context.Context) (victim, role string, err error) {
	if err := k.pause(ctx, 2500*time.Millisecond); err != nil {
		return "", "", err
	}
	victims, role := k.choose()
	var names []string
	for _, p := range victims {
		p.Kill()
		names = append(names, p.Name)
		k.result.Victims[p.Name]++
	}
	if err := k.pause(ctx, 1500*time.Millisecond); err != nil {
		return "", "", err
	}
	for _, p := range victims {
		if err := k.Cluster.Start(p); err != nil {
			return "", "", err
		}
	}
	return strings.Join(names, ", "), role, nil
}

// choose draws who is killed. One time in six it is all coordinators at once:
// then the cluster has nothing but its disks.
func (k *killer) choose() (victims []*processes.Process, role string) {
	if k.rnd.IntN(6) == 0 {
		k.result.AllKilled++
		return k.Coordinators, "all coordinators at once"
	}
	all := append(append([]*processes.Process(nil), k.Coordinators...), k.Clients...)
	p := all[k.rnd.IntN(len(all))]
	switch {
	case p.URL == "":
		return []*processes.Process{p}, "volunteer"
	case p == k.Leader():
		k.result.LeadersKilled++
		return []*processes.Process{p}, "leader"
	}
	return []*processes.Process{p}, "follower"
}

// pause waits for a part of a time, drawn at random.
func (k *killer) pause(ctx context.Context, most time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Duration(k.rnd.Int64N(int64(most)))):
		return nil
	}
}

// count compares what volunteers were told with what the cluster has.
func (k *killer) count(ctx context.Context, job protocol.JobView) error {
	if job.State == "done" && job.Levels[0].Failed == 0 {
		k.result.Completed++
	} else {
		k.problem("job %s ended in state %s with %d failed tasks", job.Job, job.State, job.Levels[0].Failed)
	}
	k.roots[job.ResultRoot] = true
	lost, twice, err := k.Audit(job)
	if err != nil {
		return err
	}
	k.result.ReportsLost += len(lost)
	k.result.CreditedTwice += len(twice)
	for _, p := range append(lost, twice...) {
		k.problem("%s", p)
	}
	for _, p := range k.Clients {
		lines, err := processes.ReadTrail(p.Trail)
		if err != nil {
			return err
		}
		for _, t := range lines {
			if t.Job == job.Job {
				k.result.Reports++
			}
		}
	}
	out := filepath.Join(k.Dir, "out-"+job.Job.String())
	if _, err := k.Command(ctx, "job", "fetch", job.Job.String(), "--out", out, "--server", strings.Join(k.URLs(), ",")); err != nil {
		return err
	}
	if b, err := os.ReadFile(filepath.Join(out, "reduced", "stdout")); err != nil || !strings.Contains(string(b), ","+killPrimes+",") {
		k.problem("the result of job %s is %q (%v), want %s primes", job.Job, b, err, killPrimes)
	}
	equal, _, err := k.SameState(ctx)
	if equal {
		k.result.StatesEqual++
	} else {
		k.problem("after job %s the coordinators' states differ", job.Job)
	}
	return err
}

func (k *killer) problem(format string, args ...any) {
	k.result.Problems = append(k.result.Problems, fmt.Sprintf(format, args...))
	k.Say("PROBLEM: "+format, args...)
}

func (k *killer) report() {
	r := &k.result
	if k.JSON {
		k.Print(r)
		return
	}
	k.Say("")
	k.Say("%d of %d rounds completed; %d leaders killed, all coordinators at once %d times; %d accepted reports, %d lost; %d credited twice; states equal in %d rounds; %s; %s.",
		r.Completed, r.Rounds, r.LeadersKilled, r.AllKilled, r.Reports, r.ReportsLost, r.CreditedTwice, r.StatesEqual, terminal.Plural(r.Roots, "result root"), quantity.DurationText(time.Duration(r.Seconds*float64(time.Second))))
}
