package jobs

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func (r *localRun) roundEnded(round local.Round) error {
	printed, err := round.Printed()
	news := roundNews{Step: round.Step.Name, Job: round.Manifest.Job, Reused: round.Reused, Printed: printed}
	if round.Step.Rounds > 0 {
		news.Round = round.Number
	}
	r.jobs++
	r.files = slices.ContainsFunc(round.Result().Outputs, func(t task.ReduceInput) bool { return slices.ContainsFunc(t.Outputs, isFile) })
	if round.Reused {
		r.reused++
	}
	r.Say("%s", news)
	if r.Follow {
		r.a.Print(news)
	}
	return err
}

// chain computes the missing jobs of a chain, prints its table, and says how it ended.
func (r *localRun) chain(c *local.Chain) error {
	if err := r.compute(c, chainText(c.Folder.Chain), r.Cores); err != nil {
		if r.jobs > 0 {
			r.Say("Done so far: %s. Run the same command again to resume.", terminal.Plural(r.jobs, "job"))
		}
		return err
	}
	status, out := c.Status(), r.Out != ""
	v := status.View
	r.Report = tables.Report{Job: v.Job, Jobs: &r.jobs, Reused: &r.reused, ResultRoot: v.ResultRoot, WaitsFor: v.WaitsFor, Helps: v.Helps, Stop: v.Chain.Stop}
	if c.Stop == nil && (out || r.files) {
		r.Report.Result = c.Folder.ResultDir()
	}
	earlier := c.Folder.EarlierJobs()
	if out && earlier > 0 {
		r.Report.Earlier = c.Folder.EarlierDir()
	}
	r.Say("")
	err := r.FinishChain(c.Folder)
	if err == nil {
		for i, file := range r.steps {
			if job := c.LastJob(c.Folder.Chain.Steps[i].Name); c.Stop == nil && job != nil && file.Gather != "" {
				r.gathered.Step(r.a, file, job.Dir)
			}
		}
		r.printReport()
	}
	if r.reused > 0 {
		r.Say("%d of %s came from an earlier run.", r.reused, terminal.Plural(r.jobs, "job"))
	}
	if r.Report.Earlier != "" {
		r.Say("Kept %s from earlier runs in %s. You can delete that directory if you no longer need them.", terminal.Plural(earlier, "job"), r.Report.Earlier)
	}
	if c.Stop != nil {
		r.tellFailure(c, cmp.Or(c.Stop.Source, c.Stop.Step))
		return status.Err()
	}
	r.Say("Result root:  %s", v.ResultRoot)
	if out {
		r.Say("The last result is in %s, and every job is in %s.", c.Folder.ResultDir(), filepath.Join(c.Folder.Dir, "steps"))
	} else if r.files {
		r.Say("The last result is stored temporarily in %s. Use --out DIR to keep all results.", c.Folder.ResultDir())
	}
	err = cmp.Or(err, r.gathered.Show(r.Say))
	if step := c.FailedFinalStep(); step != "" {
		r.tellFailure(c, step)
		return cmp.Or(err, terminal.Told(terminal.ExitTaskErrors))
	}
	return err
}

// tellFailure prints the standard error of a step's first failed task. It is only a remark, so errors are ignored.
func (r *localRun) tellFailure(c *local.Chain, step string) {
	job := c.LastJob(step)
	if job == nil || job.Failure == "" {
		return
	}
	t, _, _ := publisher.ReadTable(job.Dir, table.Reader{})
	if i := slices.IndexFunc(t.Rows, func(row table.Row) bool { return row.State == table.Failed }); i >= 0 {
		file := r.steps[slices.IndexFunc(c.Folder.Chain.Steps, func(s task.Step) bool { return s.Name == step })]
		r.explain(fmt.Sprintf("Task %d of %s", i, step), file, job.Spec, 0, &t.Rows[i], local.SavedLog(job.Dir, i))
	} else {
		r.Say("\nThe reduction of %s failed: %s%s", step, job.Failure, quoted(job.Remarks()))
	}
}
