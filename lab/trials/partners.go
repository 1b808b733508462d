package trials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchPartnersCommand struct {
	Tasks int `help:"Tasks in the job. Each is computed twice." default:"60"`
	Turns int `help:"How often to repeat each measurement." default:"3"`
}

// Help is printed below the flags.
func (*benchPartnersCommand) Help() string {
	return `Example:

    sheaf-lab bench partners --json

Runs a job on a cluster with ten volunteers, and on a cluster that has two and borrows eight. Then measures how long the lender's own work waits for its volunteers to return. Each volunteer gets a tenth of a core, so a task takes at least 5 s.`
}

// partnersResult is the last line of --json. Its figures are medians over the turns.
type partnersResult struct {
	OK       bool    `json:"ok"`
	Own      float64 `json:"own_s"`
	Borrowed float64 `json:"borrowed_s"`
	Ratio    float64 `json:"ratio"`
	Task     float64 `json:"task_s"`
	Return   float64 `json:"return_s"` // the delay that lending adds to the lender's own work
}

const (
	partnersTask = 5 * time.Second // at a tenth of a core
	endless      = 1_000_000       // tasks
)

const partnersJob = `project: partners
program: kernel.wasm
args: ["%d"]
split: {range: {from: 0, to: %d, step: 1}}
check: {replicate: 2}
limits: {work: 100G, memory: 64MiB, output: 1KiB}
`

// hub is a cluster with one coordinator and slow volunteers.
type hub struct {
	*processes.Cluster
	rounds uint64 // of the kernel, in each task
}

// Run measures.
func (c *benchPartnersCommand) Run(a *terminal.Terminal) error {
	err := errors.Join(terminal.InRange("--tasks", int64(c.Tasks), 1, 1000, "tasks"), terminal.InRange("--turns", int64(c.Turns), 1, 20, "turns"))
	if err != nil {
		return err
	}
	rounds, err := bench.RoundsFor(a.Context, kernels.All()[0], partnersTask/10)
	if err != nil {
		return err
	}
	a.Say("Starting three clusters and twenty volunteers.")
	var hubs [3]hub
	for i, volunteers := range []int{10, 2, 8} {
		f, remove, err := processes.Temporary(a, "", "sheaf-partners-")
		if err != nil {
			return err
		}
		defer remove()
		hubs[i] = hub{f, rounds}
		err = hubs[i].start(a.Context, volunteers)
		if err != nil {
			return err
		}
	}
	return c.measure(a, hubs[0], hubs[1], hubs[2])
}

func (c *benchPartnersCommand) measure(a *terminal.Terminal, whole, borrower, lender hub) error {
	ctx := a.Context
	_, err := lender.Command(ctx, "operator", "partners", "add", borrower.URLs()[0], "--server", lender.URLs()[0], "--account", "n1/operator.key")
	if err != nil {
		return err
	}
	var own, borrowed, ratios, delays []float64
	for turn := range c.Turns {
		withOwn, errOwn := whole.timeJob(ctx, c.Tasks)
		withLent, errLent := borrower.timeJob(ctx, c.Tasks)
		idle, errIdle := lender.timeFirstResults(ctx)
		busy, errBusy := lender.timeReturn(ctx, borrower)
		if err := cmp.Or(errOwn, errLent, errIdle, errBusy); err != nil {
			return err
		}
		a.Say("  turn %d: the job took %.1f s with own volunteers and %.1f s with borrowed ones", turn+1, withOwn, withLent)
		a.Say("          all eight had a result for home after %.1f s when idle, and %.1f s when lent", idle, busy)
		own, borrowed = append(own, withOwn), append(borrowed, withLent)
		ratios, delays = append(ratios, withLent/withOwn), append(delays, busy-idle)
	}
	r := partnersResult{
		OK: true, Own: terminal.Round(figures.Median(own), 1), Borrowed: terminal.Round(figures.Median(borrowed), 1),
		Ratio: terminal.Round(figures.Median(ratios), 2), Task: partnersTask.Seconds(), Return: terminal.Round(figures.Median(delays), 1),
	}
	a.Print(r)
	a.Say("Borrowing takes %.2f times as long. Lending delays work at home by %.1f s, with tasks of %.0f s.", r.Ratio, r.Return, r.Task)
	return nil
}

func (h hub) start(ctx context.Context, volunteers int) error {
	err := errors.Join(os.WriteFile(filepath.Join(h.Dir, "kernel.wasm"), kernels.All()[0].Module(), 0o644), h.AddCoordinators(ctx, 1))
	if err != nil {
		return err
	}
	for i := range volunteers {
		p, err := h.AddClient(fmt.Sprintf("v%d", i+1), "--cores", "1", "--page", "off")
		if err != nil {
			return err
		}
		err = h.WaitFor(ctx, time.Minute, p.Name+" to enrol", func() bool {
			view, _ := h.View(h.URLs()[0])
			return view.Hosts > i
		})
		if err != nil {
			return h.Explain(p, err)
		}
		_, errSet := h.Command(ctx, "client", "set", "cpu_percent=10", "others_percent=any", "--data", p.Name)
		_, errOn := h.Command(ctx, "client", "partners", "on", "--data", p.Name)
		if err := cmp.Or(errSet, errOn); err != nil {
			return err
		}
	}
	return nil
}

func (h hub) submit(ctx context.Context, tasks int) (task.JobID, error) {
	err := os.WriteFile(filepath.Join(h.Dir, "job.yaml"), fmt.Appendf(nil, partnersJob, h.rounds, tasks), 0o644)
	if err != nil {
		return task.JobID{}, err
	}
	return h.SubmitJob(ctx, "job.yaml", "publisher.key")
}

// cancel ends a job, and gives the volunteers time to drop its tasks.
func (h hub) cancel(ctx context.Context, job task.JobID) error {
	_, err := h.Command(ctx, "job", "cancel", job.String(), "--server", h.URLs()[0], "--account", "publisher.key")
	pace.Sleep(ctx, partnersTask)
	return err
}

// timeJob returns the seconds from a job's submission to its end.
func (h hub) timeJob(ctx context.Context, tasks int) (float64, error) {
	job, err := h.submit(ctx, tasks)
	if err != nil {
		return 0, err
	}
	var view protocol.JobView
	err = h.WaitFor(ctx, time.Minute+2*time.Duration(tasks)*partnersTask, "the job to finish", func() bool {
		return h.Any(protocol.JobPath(job), &view) == nil && view.State == "done"
	})
	return float64(view.Finished-view.Submitted) / 1000, err
}

// timeFirstResults returns the seconds until each of the cluster's own volunteers has delivered a result of a new job.
func (h hub) timeFirstResults(ctx context.Context) (float64, error) {
	before := map[*processes.Process]float64{}
	for _, p := range h.Clients {
		before[p] = acceptedOf(p) // a trail covers only the client's first cluster
	}
	job, err := h.submit(ctx, endless)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	err = h.WaitFor(ctx, 5*time.Minute, "a result from every volunteer", func() bool {
		return !slices.ContainsFunc(h.Clients, func(p *processes.Process) bool { return acceptedOf(p) == before[p] })
	})
	took := time.Since(began)
	return took.Seconds(), errors.Join(err, h.cancel(ctx, job))
}

// timeReturn is timeFirstResults while the volunteers are busy for a borrower.
func (h hub) timeReturn(ctx context.Context, borrower hub) (float64, error) {
	job, err := borrower.submit(ctx, endless)
	if err != nil {
		return 0, err
	}
	pace.Sleep(ctx, 8*partnersTask) // long enough for busy clients to start polling less often
	took, err := h.timeFirstResults(ctx)
	return took, errors.Join(err, borrower.cancel(ctx, job))
}
