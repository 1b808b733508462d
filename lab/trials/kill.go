package trials

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchKillCommand struct {
	Rounds int    `help:"Number of rounds." default:"20" range:"1 to 1000000" unit:"rounds"`
	Seed   uint64 `help:"Random seed for the timing and victims of kills; 0: use the clock." default:"0"`
}

// Help is printed below the flags.
func (*benchKillCommand) Help() string {
	return `Example:

    sheaf-lab bench kill --rounds 20 --json

Starts three coordinators and three volunteers as local processes, with fsync on. Each round submits the primes example, kills a random process with SIGKILL at a random moment, and restarts it. The victim is a volunteer, a coordinator (possibly the leader), or occasionally all coordinators at once. After each round, the job must have the known result, every acknowledged report must be there, nothing may be credited twice, and all coordinators must have the same state.

` + faults.Help
}

// killResult is the last line of --json.
type killResult struct {
	*faults.Report
	Rounds    int         `json:"rounds"`      // completed
	AllKilled int         `json:"all_killed"`  // rounds in which all coordinators were killed at once
	Root      task.Digest `json:"result_root"` // of every round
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

// Run runs the rounds.
func (c *benchKillCommand) Run(a *terminal.Terminal) error {
	cluster, remove, err := processes.Temporary(a, "", "sheaf-kill-")
	if err != nil {
		return err
	}
	defer remove()
	k := &killTest{Harness: faults.New(a, cluster, c.Seed)}
	k.result.Report = &k.Report
	if err := attempt(func() { k.start(a.Context) }); err != nil {
		return err
	}
	return k.Conclude(k.run(a.Context, c.Rounds), &k.result, func() {
		a.Item("rounds", "%d of %d completed; all coordinators were killed at once in %d", k.result.Rounds, c.Rounds, k.result.AllKilled)
	})
}

// killTest runs jobs on real clients while processes are killed.
type killTest struct {
	*faults.Harness
	result killResult
}

func (k *killTest) start(ctx context.Context) {
	k.Say("Starting three coordinators and three volunteers (seed %d)", k.Report.Seed)
	must(k.AddCoordinators(ctx, 3, "--timing", "lan"))
	for i := range 3 {
		get(k.AddClient(fmt.Sprint("volunteer-", i+1), "--cores", "1"))
	}
	must(k.AddExamples())
}

func (k *killTest) run(ctx context.Context, rounds int) error {
	for ; k.result.Rounds < rounds; k.result.Rounds++ {
		if err := attempt(func() { k.round(ctx) }); err != nil {
			return fmt.Errorf("round %d: %w", k.result.Rounds+1, err)
		}
	}
	return k.FinalChecks(ctx)
}

// round submits a job, kills and restarts processes, and checks the job.
func (k *killTest) round(ctx context.Context) {
	id := get(k.SubmitText(ctx, killJob))
	must(k.SuperviseFor(ctx, k.upTo(2500*time.Millisecond)))
	kind, victims := k.choose()
	must(k.Strike(ctx, kind, k.upTo(1500*time.Millisecond), victims...))
	job := get(k.AwaitDone(ctx, id))
	get(k.AuditJob(ctx, job))
	k.checkResult(ctx, job)
	must(k.CheckStates(ctx))
}

func (k *killTest) upTo(most time.Duration) time.Duration {
	return time.Duration(k.Rand.Int64N(int64(most)))
}

// choose draws the victims. One time in six they are all coordinators, and the cluster has nothing but its disks.
func (k *killTest) choose() (faults.Kind, []*processes.Process) {
	if k.Rand.IntN(6) == 0 {
		k.result.AllKilled++
		return faults.Killed, k.Coordinators
	}
	i := k.Rand.IntN(3)
	if k.Rand.IntN(2) == 0 {
		return faults.VolunteerKilled, k.Clients[i : i+1]
	}
	return faults.Killed, k.Coordinators[i : i+1]
}

func (k *killTest) checkResult(ctx context.Context, job protocol.JobView) {
	k.result.Root = cmp.Or(k.result.Root, job.ResultRoot)
	if job.ResultRoot != k.result.Root {
		k.Problem("job %s has the result root %s, but the first round had %s", job.Job, job.ResultRoot, k.result.Root)
	}
	out := filepath.Join(k.Dir, "out-"+job.Job.String())
	get(k.Command(ctx, "job", "fetch", job.Job.String(), "--out", out, "--server", strings.Join(k.URLs(), ",")))
	if b, err := os.ReadFile(filepath.Join(out, "reduced", "stdout")); err != nil || !strings.Contains(string(b), ","+killPrimes+",") {
		k.Problem("the result of job %s is %q (%v), want %s primes", job.Job, b, err, killPrimes)
	}
}
