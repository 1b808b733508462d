package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/cli"
	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type runCommand struct {
	jobFlags
	Out   string `help:"Keep all outputs in this directory, as sheaf job fetch does." placeholder:"DIR"`
	Cores int    `help:"How many tasks run at a time. Default: one for each core." placeholder:"N"`
	tableFlags

	runner sandbox.Runner
}

func (c *runCommand) Run(a *app) error {
	c.Cores = cmp.Or(c.Cores, runtime.GOMAXPROCS(0))
	p, err := c.printer(a)
	if err := cmp.Or(err, terminal.InRange("--cores", int64(c.Cores), 1, 4096, "")); err != nil {
		return err
	}
	file, err := c.load()
	if err != nil {
		return err
	}
	plan, err := cli.ServerFlags{}.Plan(a, file, nil)
	if err != nil {
		return err
	}
	if c.runner, err = local.NewRunner(a.Warn); err != nil {
		return err
	}
	if plan.Job() == nil {
		return c.runChain(p, plan)
	}
	job, err := local.Open(plan.Job(), userdir.Work("runs"))
	if err != nil {
		return err
	}
	failed, err := c.deliver(p, job)
	job.Keep = job.Keep || err != nil
	if err := cmp.Or(err, job.Close()); err != nil {
		return err
	}
	if failed {
		return terminal.Told(terminal.ExitTaskErrors)
	}
	return nil
}

// deliver computes the missing results, writes the requested files, and reports whether a task failed.
func (c *runCommand) deliver(p *tablePrinter, job *local.Job) (failed bool, err error) {
	a := p.a
	if c.Out != "" {
		if t, m, err := publisher.ReadTable(c.Out, p.Reader); err == nil && m.Job == job.ID && m.Complete() {
			p.say("%s already contains all results of this job.", c.Out)
			p.rows(t)
			return t.Count(table.Failed) > 0, p.finishRun(t, job, m.ResultRoot, m.ReduceRoot)
		} else if err == nil && m.Job != job.ID {
			return false, fmt.Errorf("%s contains the results of another job, or of an earlier version of this job; delete it, or choose another directory with --out", c.Out)
		}
	}
	if err := c.confirm(a, job.Spec.Count(0)); err != nil {
		return false, err
	}
	if err := c.save(a.Context, job); err != nil {
		return false, err
	}
	t, err := c.compute(p, job)
	if err != nil {
		if done := len(t.Rows) - t.Count(table.Waiting); done > 0 {
			p.say("%d of %s are done. Run the same command again to resume.", done, terminal.Plural(len(t.Rows), "task"))
			err = errors.Join(err, c.save(context.WithoutCancel(a.Context), job))
		}
		return false, err
	}
	if err := c.save(a.Context, job); err != nil {
		return false, err
	}
	var reduced task.Digest
	if last := job.Spec.Levels() - 1; last > 0 {
		reduced = job.Root(last)
	}
	err = p.finishRun(t, job, job.Root(0), reduced)
	return c.tell(p, job), err
}

func (c *runCommand) save(ctx context.Context, job *local.Job) error {
	if c.Out == "" {
		return nil
	}
	err := job.Save(ctx, c.Out)
	if errors.Is(err, publisher.ErrFolder) {
		return fmt.Errorf("--out: %w", errors.Unwrap(err)) // without the words about a fetch
	}
	return err
}

// reportEvery is how often progress is printed when the output is not a terminal.
const reportEvery = 30 * time.Second

func (c *runCommand) compute(p *tablePrinter, job *local.Job) (t table.Table, err error) {
	a := p.a
	if t, err = job.Table(a.Context, p.Reader); err != nil {
		return t, err
	}
	p.say("Running %s on %s of this machine.", terminal.Plural(len(t.Rows), "task"), terminal.Plural(min(c.Cores, len(t.Rows)), "core"))
	draw, end := a.Progress()
	defer end()
	every := terminal.DrawEvery
	if _, people := a.Width(); !people {
		every, draw = reportEvery, func(done, all uint64) { p.say("%d of %d tasks are done.", done, all) }
	}
	done, all, drawn := uint64(0), uint64(len(slices.Concat(job.Results...))), time.Now()
	return t, job.Run(a.Context, c.runner, c.Cores, func(level uint8, i uint64, r *local.Result) error {
		done++
		if !c.Follow && time.Since(drawn) >= every {
			drawn = time.Now()
			draw(done, all)
		}
		if level > 0 {
			return nil
		}
		if err := r.ReadRow(&t.Rows[i], p.Reader); err != nil {
			return err
		}
		p.row(&t.Rows[i])
		return nil
	})
}

// finishRun prints the table with the job's roots. reduced is zero without a reduction.
func (p *tablePrinter) finishRun(t table.Table, job *local.Job, root, reduced task.Digest) error {
	p.report = tableReport{Job: job.ID, ResultRoot: root, ReduceRoot: reduced, Reused: &job.Reused}
	err := p.finish(t, job.Spec.Name, string(publisher.Done))
	p.say("Result root:  %s", root)
	if !reduced.IsZero() {
		p.say("Reduce root:  %s", reduced)
	}
	return err
}

// tell prints the first failure and the reduction's output, and reports whether a task failed.
func (c *runCommand) tell(p *tablePrinter, job *local.Job) (failed bool) {
	if job.Reused > 0 {
		p.say("%s came from an earlier run.", terminal.Plural(job.Reused, "result"))
	}
	files := false
	for level, results := range job.Results {
		for i, r := range results {
			files = files || slices.ContainsFunc(r.Outputs, func(f task.OutputFile) bool { return strings.Contains(f.Name, "/") })
			var row table.Row
			if r.Exit == 0 || failed || r.ReadRow(&row, p.Reader) != nil {
				continue
			}
			name := fmt.Sprintf("Task %d", i)
			if level > 0 {
				name += " of " + terminal.LevelName(uint8(level))
			}
			failed = true
			p.say("\n%s was the first to fail: %s%s", name, cmp.Or(r.Why, r.Exit.String()), quoted(row.Stderr))
			if advice := image.Advice(row.Stderr); advice != "" && job.Spec.ImageDisk(uint8(level)) > 0 {
				p.say("%s", advice)
			}
		}
	}
	if last := len(job.Results) - 1; last > 0 && job.Results[last][0].Exit == 0 {
		const most = 4 << 10
		if b, _ := io.ReadAll(io.LimitReader(job.Results[last][0].Open(task.OutputStdout), most+1)); len(b) > 0 {
			p.say("\nThe reduction printed:%s", quoted(quantity.Clip(string(b), most)))
		}
	}
	if c.Out != "" {
		p.say("All outputs are in %s.", c.Out)
	} else if files {
		job.Keep = true
		p.say("Tasks also wrote files. To get them, run the same command with --out DIR; nothing will be recomputed.")
	}
	return failed
}

// quoted indents a task's output, starting on a new line.
func quoted(text string) (lines string) {
	for line := range strings.Lines(text) {
		lines += "\n    " + terminal.Printable(strings.TrimRight(line, "\r\n"))
	}
	return lines
}
