package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/client/sandbox"
	"github.com/sheafgrid/sheaf/internal/lab/boincjob"
	"github.com/sheafgrid/sheaf/internal/lab/kernels"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type benchApplicationCommand struct {
	Turns   int `help:"How often each of the two runs the task." default:"9"`
	Seconds int `help:"How many seconds the task would take as a native program." default:"1"`
}

// Help is printed below the flags.
func (*benchApplicationCommand) Help() string {
	return `Example:

    sheaf bench boinc-cpu --json

One task runs in turns under BOINC's own client, which must be installed, and in the sandbox as Sheaf's client starts it. Under BOINC, the time is what that client would report: the sandbox and the application around it. For Sheaf, only the sandbox counts. BOINC's client gets a folder of its own, and no network. Exit code 3 if the results differ.`
}

// applicationResult is the last line of --json.
type applicationResult struct {
	OK     bool    `json:"ok"`
	Ratio  float64 `json:"ratio"` // the median of the turns
	Lowest float64 `json:"lowest_ratio"`
	Most   float64 `json:"highest_ratio"`
	BOINC  float64 `json:"boinc_cpu_s"`
	Sheaf  float64 `json:"sheaf_cpu_s"`
	Added  float64 `json:"added_cpu_ms"` // to a job that computes nothing
	Turns  int     `json:"turns"`
}

// Run measures.
func (c *benchApplicationCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(terminal.InRange("--turns", int64(c.Turns), 1, 1000, "turns"), terminal.InRange("--seconds", int64(c.Seconds), 1, 600, "seconds")); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sheaf-boinc-cpu-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	b := &applicationBench{dir: dir, runner: sandbox.Runner{Command: command, Eager: true, Code: sandbox.NewCodeCache(filepath.Join(dir, "code"), 64<<20)}}
	if b.client, err = boincjob.New(a.Context, filepath.Join(dir, "boinc")); err != nil {
		return err
	}
	defer b.client.Close()
	a.Say("Running a task under BOINC and under Sheaf, in %s.", terminal.Plural(c.Turns, "turn"))
	added, err := b.added(a.Context)
	if err != nil {
		return err
	}
	var theirs, ours, ratios []float64
	for i := range c.Turns {
		boinc, sheaf, err := b.turn(a.Context, c.Seconds, i%2 == 0)
		if err != nil {
			return err
		}
		theirs, ours, ratios = append(theirs, boinc.Seconds()), append(ours, sheaf.Seconds()), append(ratios, boinc.Seconds()/sheaf.Seconds())
		a.Say("  turn %d: %.3f s under BOINC, %.3f s under Sheaf", i+1, theirs[i], ours[i])
	}
	r := applicationResult{
		OK: true, Ratio: terminal.Round(median(ratios), 3), Lowest: terminal.Round(slices.Min(ratios), 3), Most: terminal.Round(slices.Max(ratios), 3),
		BOINC: terminal.Round(median(theirs), 3), Sheaf: terminal.Round(median(ours), 3), Turns: c.Turns,
		Added: terminal.Round(1000*added.Seconds(), 1),
	}
	a.Print(r)
	a.Say("CPU time under BOINC over that under Sheaf: %.3f in the median turn (%.3f to %.3f). All results were equal.", r.Ratio, r.Lowest, r.Most)
	a.Say("A job that computes nothing takes %.0f ms more.", r.Added)
	return nil
}

type applicationBench struct {
	dir    string
	client *boincjob.Client
	runner sandbox.Runner
}

// added is what BOINC adds to a task that computes nothing. In the first of its two turns both compile the program.
func (b *applicationBench) added(ctx context.Context) (time.Duration, error) {
	if _, _, err := b.turn(ctx, 0, false); err != nil {
		return 0, err
	}
	boinc, sheaf, err := b.turn(ctx, 0, false)
	return boinc - sheaf, err
}

// turn runs one task both ways, and returns the processor time of each.
func (b *applicationBench) turn(ctx context.Context, seconds int, boincFirst bool) (boinc, sheaf time.Duration, err error) {
	kernel, job := kernels.All()[0], &boincjob.Job{}
	attempt := job.Add(kernel.Module(), []string{strconv.FormatUint(kernel.PerSecond*uint64(seconds), 10)})
	q := sandbox.ForTask(&attempt.Task, kernel.Module())
	q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(b.dir, "state"), Task: attempt.Sum}
	var theirs boincjob.Result
	var ours sandbox.Outcome
	ways := []func(){
		func() { ours, err = b.runner.Run(ctx, q, func(sandbox.Progress) {}) },
		func() { theirs, err = b.client.Run(ctx, job) },
	}
	if boincFirst {
		slices.Reverse(ways)
	}
	for _, run := range ways {
		if run(); err != nil {
			return 0, 0, err
		}
	}
	if r := theirs.Reports[0]; r.Exit != ours.Exit || r.Work != ours.Work || !bytes.Equal(r.Outputs, ours.Outputs.Encode()) {
		return 0, 0, terminal.Failure{Code: terminal.ExitInvalid, Err: fmt.Errorf("the results differ: under BOINC %s after %d instructions (%s), under Sheaf %s after %d", r.Exit, r.Work, r.Note, ours.Exit, ours.Work)}
	}
	return theirs.CPU, ours.CPU, nil
}
