package trials

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
)

type benchShortCommand struct {
	Seconds int `help:"How long to count tasks, in seconds." default:"15"`
	Cores   int `help:"Number of cores that the volunteer donates." default:"2"`
}

// Help is printed below the flags.
func (*benchShortCommand) Help() string {
	return `Example:

    sheaf-lab bench short --json

Starts a coordinator and a volunteer as local processes, runs a job of 5 ms tasks, and counts the results that the coordinator accepts. The volunteer yields to other programs as usual, so the machine must be idle.`
}

// shortResult is the last line of --json.
type shortResult struct {
	OK        bool    `json:"ok"`
	PerSecond float64 `json:"tasks_per_s"` // over all of the time
	Median    float64 `json:"median_second"`
	Slowest   float64 `json:"slowest_second"`
	Cores     int     `json:"cores"`
	Seconds   int     `json:"seconds"`
}

const shortTask = 5 * time.Millisecond

const kernelJob = `name: short
project: short
program: kernel.wasm
args: ["%d"]
split: {range: {from: 0, to: 100000000, step: 1}}
check: {replicate: 1}
limits: {work: 10G, memory: 64MiB, output: 1KiB}
`

// Run measures.
func (c *benchShortCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(terminal.InRange("--seconds", int64(c.Seconds), 1, 600, "seconds"), terminal.InRange("--cores", int64(c.Cores), 1, 1024, "cores")); err != nil {
		return err
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-short-")
	if err != nil {
		return err
	}
	defer remove()
	f.Polite = true
	a.Say("Counting tasks of 5 ms for %d s.", c.Seconds)
	if err := submitShort(a.Context, f); err != nil {
		return err
	}
	client, err := f.AddClient("volunteer", "--cores", strconv.Itoa(c.Cores))
	if err != nil {
		return err
	}
	if err := f.WaitFor(a.Context, time.Minute, "a first result (is the machine idle?)", func() bool { return acceptedOf(client) > 0 }); err != nil {
		return f.Explain(client, err)
	}
	var seconds []float64
	first, tick := acceptedOf(client), time.Tick(time.Second)
	last := first
	for range c.Seconds {
		select {
		case <-a.Context.Done():
			return a.Context.Err()
		case <-tick:
		}
		now := acceptedOf(client)
		seconds, last = append(seconds, now-last), now
	}
	r := shortResult{
		OK: true, PerSecond: terminal.Round((last-first)/float64(c.Seconds), 1), Median: figures.Median(seconds), Slowest: slices.Min(seconds),
		Cores: c.Cores, Seconds: c.Seconds,
	}
	a.Print(r)
	a.Say("  %.0f tasks a second on %s; %.0f in the median second, %.0f in the slowest", r.PerSecond, terminal.Plural(r.Cores, "core"), r.Median, r.Slowest)
	return nil
}

// acceptedOf is how many results of a volunteer were accepted so far.
func acceptedOf(client *processes.Process) (n float64) {
	lines, _ := processes.ReadTrail(client.Trail) // there is none at first
	for _, l := range lines {
		if l.Ack == protocol.AckAccepted.String() && l.Failure == "" {
			n++
		}
	}
	return n
}

// submitShort starts a coordinator, and gives it more short tasks than anybody finishes.
func submitShort(ctx context.Context, f *processes.Cluster) error {
	kernel := kernels.All()[0]
	rounds, err := bench.RoundsFor(ctx, kernel, shortTask)
	if err != nil {
		return err
	}
	if err := errors.Join(
		os.WriteFile(filepath.Join(f.Dir, "kernel.wasm"), kernel.Module(), 0o644),
		os.WriteFile(filepath.Join(f.Dir, "job.yaml"), fmt.Appendf(nil, kernelJob, rounds), 0o644),
		f.AddCoordinators(ctx, 1),
	); err != nil {
		return err
	}
	_, err = f.SubmitJob(ctx, "job.yaml", filepath.Join(f.Dir, "publisher.key"))
	return err
}
