package jobs

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// chainRun is a chain while it runs on this machine.
type chainRun struct {
	*local.Chain
	p      *tablePrinter
	jobs   int
	reused uint64
	last   local.Round
}

func (c *runCommand) runChain(p *tablePrinter, plan *publisher.ChainPlan) error {
	if err := c.confirm(p.a, plan.MaxTasks()); err != nil {
		return err
	}
	chain, err := local.OpenChain(plan, userdir.Work("runs"), c.Out)
	if err != nil {
		return err
	}
	r := &chainRun{Chain: chain, p: p}
	if err = r.compute(c.runner, c.Cores); err != nil && r.jobs > 0 {
		p.say("Done so far: %s. Run the same command again to resume.", terminal.Plural(r.jobs, "job"))
	} else if err == nil {
		err = r.tell(c.Out != "")
	}
	closed := chain.Close(err != nil || r.hasFiles())
	return cmp.Or(err, closed)
}

func (r *chainRun) compute(runner sandbox.Runner, cores int) error {
	a := r.p.a
	r.p.say("Running %s on %s of this machine.", chainText(r.Folder.Chain), terminal.Plural(cores, "core"))
	draw, end := a.Progress()
	defer end()
	_, people := a.Width()
	drawn := time.Now()
	return r.Run(a.Context, runner, cores, local.Watcher{
		Task: func(round local.Round, done, all uint64) {
			if since := time.Since(drawn); people && since >= terminal.DrawEvery {
				drawn = time.Now()
				draw(done, all)
			} else if since >= reportEvery {
				drawn = time.Now()
				r.p.say("%s: %d of %d tasks are done.", round, done, all)
			}
		},
		Round: func(round local.Round) error {
			end()
			drawn = time.Now()
			return r.ended(round)
		},
	})
}

func (r *chainRun) ended(round local.Round) error {
	printed, err := round.Printed()
	news := roundNews{Step: round.Step.Name, Job: round.Manifest.Job, Reused: round.Reused, Printed: printed}
	if round.Step.Rounds > 0 {
		news.Round = round.Number
	}
	r.jobs, r.last = r.jobs+1, round
	if round.Reused {
		r.reused++
	}
	r.p.say("%s", news)
	if r.p.flags.Follow {
		r.p.a.Print(news)
	}
	return err
}

// hasFiles reports whether the last result has output files.
func (r *chainRun) hasFiles() bool {
	return r.last.JobFolder != nil && slices.ContainsFunc(r.last.Result().Outputs, func(t task.ReduceInput) bool {
		return slices.ContainsFunc(t.Outputs, func(f task.OutputFile) bool { return strings.HasPrefix(f.Name, task.OutputDir) })
	})
}

// tell prints the table, and says how the chain ended.
func (r *chainRun) tell(out bool) error {
	p, m := r.p, &r.Folder.Manifest
	status := r.Status()
	p.report = tableReport{Job: m.Chain, Jobs: &r.jobs, Reused: &r.reused, ResultRoot: m.ResultRoot, WaitsFor: status.View.WaitsFor, Helps: status.View.Helps, Stop: status.View.Chain.Stop}
	if r.Stop == nil && (out || r.hasFiles()) {
		p.report.Result = r.Folder.ResultDir()
	}
	p.say("")
	err := p.finishFolder(r.Folder, true)
	if r.reused > 0 {
		p.say("%d of %s came from an earlier run.", r.reused, terminal.Plural(r.jobs, "job"))
	}
	if r.Stop != nil {
		r.tellFailure(cmp.Or(r.Stop.Source, r.Stop.Step))
		return status.Err()
	}
	p.say("Result root:  %s", m.ResultRoot)
	if out {
		p.say("The last result is in %s, and every job is in %s.", r.Folder.ResultDir(), filepath.Join(r.Folder.Dir, "steps"))
	} else if r.hasFiles() {
		p.say("The last result is stored temporarily in %s. Use --out DIR to keep all results.", r.Folder.ResultDir())
	}
	if step := r.FailedFinalStep(); step != "" {
		r.tellFailure(step)
		return cmp.Or(err, terminal.Told(terminal.ExitTaskErrors))
	}
	return err
}

// tellFailure prints the standard error of a step's first failed task. It is only a remark, so errors are ignored.
func (r *chainRun) tellFailure(step string) {
	job := r.LastJob(step)
	if job == nil || job.Failure == "" {
		return
	}
	t, _, _ := publisher.ReadTable(job.Dir, table.Reader{})
	if i := slices.IndexFunc(t.Rows, func(row table.Row) bool { return row.State == table.Failed }); i >= 0 {
		r.p.say("\nTask %d of %s was the first to fail: %s%s", i, step, cmp.Or(t.Rows[i].Why, t.Rows[i].Exit.String()), quoted(t.Rows[i].Stderr))
	} else {
		r.p.say("\nThe reduction of %s failed: %s%s", step, job.Failure, quoted(job.Remarks()))
	}
}
