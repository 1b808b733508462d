package trials

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchReplaceCommand struct {
	Times int    `help:"Number of times to destroy and replace each coordinator and its disk." default:"2" range:"1 to 1000"`
	Tasks uint64 `help:"Number of tasks in the job, in whole chunks of 4096." default:"8192" range:"4096 to 1048576" unit:"tasks"`
	Hosts int    `help:"Number of simulated hosts, each with its own account." default:"16" range:"2 to 1000" unit:"hosts"`
	Seed  uint64 `help:"Random seed for the timing of failures; 0: use the clock." default:"0"`
	Dir   string `help:"Directory for the coordinators' data. Default: the system's temporary directory." type:"path" placeholder:"DIR"`
}

// Help is printed below the flags.
func (*benchReplaceCommand) Help() string {
	return `Example:

    sheaf-lab bench replace --times 2 --json

Runs three local coordinator processes, with fsync on, under load from simulated hosts that return outputs of 100 bytes, up to 300 KiB, and occasionally 1.5 MiB. Each coordinator in turn, including the leader, is killed with SIGKILL at a random moment, has its data directory deleted, and is replaced. This repeats the requested number of times, so none of the original disks remain.

Finally, it looks up every acknowledged report, kills one more coordinator, and fetches and compares every task's output from the other two. ` + faults.Help
}

// replaceResult is the last line of --json.
type replaceResult struct {
	*faults.Report
	Tasks   uint64    `json:"tasks"`
	Reports uint64    `json:"reports"`         // that hosts were told are accepted
	During  uint64    `json:"reports_during"`  // of them, those while coordinators were being replaced
	Fetched uint64    `json:"outputs_fetched"` // and equal to what was returned
	Each    []float64 `json:"replace_s"`       // from the loss until the new coordinator had its vote
	P50     float64   `json:"replace_s_p50"`
}

// Run destroys and replaces coordinators.
func (c *benchReplaceCommand) Run(a *terminal.Terminal) error {
	cluster, remove, err := processes.Temporary(a, c.Dir, "sheaf-replace-")
	if err != nil {
		return err
	}
	defer remove()
	t := &replaceTest{Harness: faults.New(a, cluster, c.Seed)}
	t.result = replaceResult{Report: &t.Report, Tasks: (c.Tasks + 4095) / 4096 * 4096}
	if err := attempt(func() { t.start(a.Context, c.Hosts) }); err != nil {
		return err
	}
	r := &t.result
	return t.Conclude(attempt(func() { t.run(a.Context, c.Times) }), r, func() {
		a.Item("replacing", "%.1f s (median)", r.P50)
		a.Item("reports", "%d accepted, %d of them during replacements", r.Reports, r.During)
		a.Item("outputs", "%d of %d fetched and compared", r.Fetched, r.Tasks)
	})
}

// replaceTest is a cluster whose coordinators are lost.
type replaceTest struct {
	*faults.Harness
	hosts  []*replaceHost
	job    task.JobID
	result replaceResult

	accepted atomic.Uint64 // reports
	hurry    atomic.Bool   // the coordinators have been replaced, so the hosts may finish the job
	done     atomic.Bool   // the job has ended
}

func (t *replaceTest) start(ctx context.Context, hosts int) {
	t.Say("Starting three coordinators and %s (seed %d)", terminal.Plural(hosts, "simulated host"), t.Report.Seed)
	must(t.AddExamples())
	must(t.AddCoordinators(ctx, 3))
	// The deadlines do not pass.
	t.job = get(t.SubmitText(ctx, fmt.Sprintf(primesJob, t.result.Tasks, 1, "replicate: 2, max_attempts: 50", "work: 1G, memory: 4MiB, output: 2MiB, wall: 10m, deadline: 1d")))
	for n := range hosts {
		h := get(enrolHost(ctx, get(connect(t.URLs())), n, replaceFacts))
		t.hosts = append(t.hosts, &replaceHost{simulatedHost: h, test: t, receipts: map[task.AttemptID]task.Digest{}})
	}
}

func (t *replaceTest) run(ctx context.Context, times int) {
	var job protocol.JobView
	g, loaded := errgroup.WithContext(ctx)
	for _, h := range t.hosts {
		goAttempt(g, func() { h.run(loaded) })
	}
	goAttempt(g, func() {
		defer t.done.Store(true)
		t.replaceAll(loaded, times)
		t.hurry.Store(true)
		job = get(t.AwaitDone(loaded, t.job))
	})
	must(g.Wait())
	t.audit(ctx, job)

	victim := t.Coordinators[t.Rand.IntN(3)]
	must(t.Inject(ctx, faults.Killed, victim))
	t.fetchAll(ctx, victim)
	must(t.Recover(ctx, victim))
	must(t.FinalChecks(ctx))
}

// replaceAll replaces each coordinator the given number of times.
func (t *replaceTest) replaceAll(ctx context.Context, times int) {
	r := &t.result
	for range times {
		for _, i := range t.Rand.Perm(3) {
			must(t.SuperviseFor(ctx, time.Duration(500+t.Rand.IntN(1500))*time.Millisecond))
			took := timed(func() { must(t.Strike(ctx, faults.Destroyed, 0, t.Coordinators[i])) })
			r.Each = append(r.Each, terminal.Round(took.Seconds(), 2))
		}
	}
	r.P50 = figures.Median(r.Each)
	r.During = t.accepted.Load()
	t.Say("All the original disks are gone. Waiting for the job to be done")
}

// audit looks for every accepted report among the job's attempts.
func (t *replaceTest) audit(ctx context.Context, job protocol.JobView) {
	t.result.Reports = t.accepted.Load()
	attempts := get(t.AuditJob(ctx, job))
	for _, h := range t.hosts {
		for id, output := range h.receipts {
			a := attempts[id]
			if a.Output != output || a.Host != protocol.PublicKey(h.key) || a.State != "valid" && a.State != "reported" {
				t.Findings(1, 0, fmt.Sprintf("R1: attempt %d was accepted with the output %s, but the cluster has %+v", id, output.Short(), a))
			}
		}
	}
}

// fetchAll compares the output of every task, fetching from the two coordinators that are still running.
func (t *replaceTest) fetchAll(ctx context.Context, down *processes.Process) {
	t.Say("Fetching the output of every task from the other coordinators")
	get(t.AwaitLeader(ctx))
	left := slices.DeleteFunc(t.URLs(), func(url string) bool { return url == down.URL })
	spec := get(t.JobSpec(left[0], t.job))
	for i := range t.result.Tasks {
		must(ctx.Err())
		made := get(spec.Task(t.job, 0, i, nil))
		want := replaceOutput(i, made.Sum())
		got, err := t.Get(left[i%2] + protocol.OutputPath(t.job, 0, i, 0))
		if err != nil || !bytes.Equal(got, want) {
			t.Problem("the output of task %d (%d bytes) is missing or wrong: received %d bytes, %v", i, len(want), len(got), err)
			continue
		}
		t.result.Fetched++
	}
}
