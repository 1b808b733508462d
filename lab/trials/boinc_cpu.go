package trials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boincjob"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCCPUCommand struct {
	Turns int           `help:"Number of times each client runs the task." default:"25"`
	Task  time.Duration `help:"Approximate CPU time of the task." default:"2s"`
}

// Help is printed below the flags.
func (*benchBOINCCPUCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc-cpu --json

The same task runs under BOINC's own client, which must be installed, and under Sheaf's client, which gets it from a coordinator on this machine. Both run at the same time on the same core. So they take turns every few milliseconds, and whatever slows the machine down slows both.

Under BOINC, the time is what that client would report: the sandbox and the application around it. Under Sheaf, it covers the sandbox and the client around it. BOINC's client gets its own directory, and no network. Linux only. Exit code 3 if the results differ.`
}

// boincCPUResult is the last line of --json. Its figures are medians of the turns.
type boincCPUResult struct {
	OK        bool    `json:"ok"`
	Ratio     float64 `json:"ratio"`
	From      float64 `json:"ratio_from"` // the true median lies between the two, with a confidence of 95 %
	To        float64 `json:"ratio_to"`
	ToSandbox float64 `json:"ratio_to_sandbox_alone"` // without the time of Sheaf's client itself
	BOINC     float64 `json:"boinc_cpu_s"`
	Sheaf     float64 `json:"sheaf_cpu_s"`
	Turns     int     `json:"turns"`
}

// Run measures.
func (c *benchBOINCCPUCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(
		terminal.InRange("--turns", int64(c.Turns), 1, 1000, "turns"),
		terminal.InRange("--task", c.Task.Milliseconds(), 100, 600_000, "milliseconds"),
	); err != nil {
		return err
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-boinc-cpu-")
	if err != nil {
		return err
	}
	defer remove()
	b := &boincCPU{boincProject: &boincProject{Terminal: a, Cluster: f}, kernel: kernels.All()[0]}
	if b.boinc, err = boincjob.New(a.Context, filepath.Join(f.Dir, "boinc")); err != nil {
		return err
	}
	defer b.boinc.Close()
	a.Say("Running a task under BOINC and under Sheaf, in %s.", terminal.Plural(c.Turns, "turn"))
	rounds, err := b.start(a.Context, c.Task)
	if err != nil {
		return err
	}
	var boinc, sheaf, ratios, toSandbox []float64
	for i := range c.Turns {
		t, err := b.turn(a.Context, rounds+uint64(i)) // a job that is submitted again is not computed again
		if err != nil {
			return err
		}
		boinc, sheaf = append(boinc, t.boinc.Seconds()), append(sheaf, (t.sandbox+t.client).Seconds())
		ratios, toSandbox = append(ratios, boinc[i]/sheaf[i]), append(toSandbox, boinc[i]/t.sandbox.Seconds())
		a.Say("  turn %d: %.3f s under BOINC, %.3f s under Sheaf: %.3f", i+1, boinc[i], sheaf[i], ratios[i])
	}
	round := func(x float64) float64 { return terminal.Round(x, 3) }
	from, to := aroundMedian(ratios)
	r := boincCPUResult{
		OK: true, Ratio: round(figures.Median(ratios)), From: round(from), To: round(to), ToSandbox: round(figures.Median(toSandbox)),
		BOINC: round(figures.Median(boinc)), Sheaf: round(figures.Median(sheaf)), Turns: c.Turns,
	}
	a.Print(r)
	a.Say("CPU time under BOINC relative to Sheaf: %.3f (%.3f to %.3f, with 95 %% confidence). All results were equal.", r.Ratio, r.From, r.To)
	a.Say("Relative to Sheaf's sandbox without its client: %.3f.", r.ToSandbox)
	return nil
}

// aroundMedian is the interval of 95 % confidence for a median, by the sign test. Of fewer than six values it is all.
func aroundMedian(values []float64) (from, to float64) {
	sorted, n := slices.Sorted(slices.Values(values)), float64(len(values))
	outside := int(max(0, (n-1.96*math.Sqrt(n)-1)/2))
	return sorted[outside], sorted[len(sorted)-1-outside]
}

// boincCPU has the two clients.
type boincCPU struct {
	*boincProject
	kernel kernels.Kernel
	boinc  *boincjob.Client
	sheaf  *processes.Process
}

// cpuTurn is the processor time of one task, both ways.
type cpuTurn struct{ boinc, sandbox, client time.Duration }

// start starts Sheaf's side, has both compile the program, and returns how many of its rounds take so long.
func (b *boincCPU) start(ctx context.Context, length time.Duration) (rounds uint64, err error) {
	if err := errors.Join(os.WriteFile(filepath.Join(b.Dir, "kernel.wasm"), b.kernel.Module(), 0o644), b.AddCoordinators(ctx, 1)); err != nil {
		return 0, err
	}
	if err := system.OnOneCore(func() (err error) {
		b.sheaf, err = b.AddClient("volunteer", "--cores", "1")
		return err
	}); err != nil {
		return 0, err
	}
	rounds = b.kernel.PerSecond / 4
	t, err := b.turn(ctx, rounds)
	if err != nil {
		return 0, err
	}
	return uint64(float64(rounds)*length.Seconds()/t.boinc.Seconds()) + 1, nil
}

// turn runs one task both ways. Sheaf's sandbox is halted until BOINC's client has begun too, which takes that a while.
func (b *boincCPU) turn(ctx context.Context, rounds uint64) (t cpuTurn, err error) {
	argument, pid := strconv.FormatUint(rounds, 10), b.sheaf.Cmd.Process.Pid
	own := func() time.Duration { return system.Ran([]int{pid}) }
	t.sandbox, t.client = -system.ChildrenRan(pid), -own()
	id, sandboxes, err := b.beginSheaf(ctx, argument)
	if err != nil {
		return t, err
	}
	resume := system.Halt(sandboxes)
	t.client += own()
	underBOINC := b.beginBOINC(ctx, argument)
	t.client -= own()
	resume()

	var job protocol.JobView
	late := b.WaitFor(ctx, boincPatience, "Sheaf's client to compute", func() bool { return b.hasEnded(id, &job) })
	t.sandbox, t.client = t.sandbox+system.ChildrenRan(pid), t.client+own()
	theirs, err := underBOINC()
	if err := cmp.Or(late, err); err != nil {
		return t, err
	}
	t.boinc = theirs.CPU
	attempts, err := b.Attempts(job)
	for _, ours := range attempts {
		if r := theirs.Reports[0]; r.Exit != ours.Exit || r.Work != ours.Work || !sameOutputs(r.Outputs, ours.Output) {
			return t, terminal.Failure{Code: terminal.ExitInvalid, Err: fmt.Errorf(
				"the results differ: under BOINC %s after %d instructions (%s), under Sheaf %s after %d", r.Exit, r.Work, r.Note, ours.Exit, ours.Work)}
		}
	}
	return t, err
}

func sameOutputs(encoded []byte, digest task.Digest) bool {
	list, err := task.DecodeOutputList(encoded)
	return err == nil && list.Digest() == digest
}

// beginSheaf submits the task, and returns once Sheaf's client has started a sandbox for it.
func (b *boincCPU) beginSheaf(ctx context.Context, argument string) (id task.JobID, sandboxes []int, err error) {
	const file = `project: bench
program: kernel.wasm
args: [%q]
split: {range: {to: 1, step: 1}}
check: {replicate: 1}
limits: {work: 100T, memory: 64MiB, output: 1MiB, wall: 1h, deadline: 2h}
`
	id, err = b.SubmitText(ctx, fmt.Sprintf(file, argument))
	if err != nil {
		return id, nil, err
	}
	if err := b.WaitFor(ctx, boincPatience, "Sheaf's client to start the task", func() bool {
		sandboxes, _ = system.Children(b.sheaf.Cmd.Process.Pid) // else there are none
		return len(sandboxes) > 0 || b.hasEnded(id, &protocol.JobView{})
	}); err != nil {
		return id, nil, b.Explain(b.sheaf, err)
	}
	return id, sandboxes, nil
}

// beginBOINC returns once BOINC's client has begun the task, or has ended. The caller waits for the result.
func (b *boincCPU) beginBOINC(ctx context.Context, argument string) (result func() (boincjob.Result, error)) {
	job := &boincjob.Job{}
	job.Add(b.kernel.Module(), []string{argument})
	var r boincjob.Result
	ended := make(chan error, 1)
	go func() {
		ended <- system.OnOneCore(func() (err error) {
			r, err = b.boinc.Run(ctx, job)
			return err
		})
	}()
	for len(ended) == 0 && !b.boinc.Computes() {
		time.Sleep(5 * time.Millisecond)
	}
	return func() (boincjob.Result, error) {
		err := <-ended
		return r, err
	}
}
