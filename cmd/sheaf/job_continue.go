package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// continueFlags are shared by the commands that add a job to a sweep.
type continueFlags struct {
	Watch bool `help:"Watch the new job until it ends."`
	limitFlags
	yesFlag
	serverFlags
}

// sweep reads the one that a job of the user's belongs to.
func (f *continueFlags) sweep(a *app, name jobName) (*sweep, error) {
	if err := f.change(&task.Limits{}); err != nil {
		return nil, err
	}
	s, id, err := f.readerOf(a, name)
	if err != nil {
		return nil, err
	}
	if j, err := s.keptJob(a.Context, id); err != nil {
		return nil, err
	} else if j.Chain != nil || j.PartOf != nil {
		return nil, fmt.Errorf("job %s is a chain, or part of one; change its job files and submit them again: what is done and unchanged is not computed again", id)
	}
	sw, err := s.sweep(a.Context, id)
	if err == nil && !s.published(sw.jobs[0].view) {
		err = fmt.Errorf("job %s belongs to another account, and only its publisher can continue it; give that key with --account", id)
	}
	if err == nil && !sw.jobs[0].view.Continues.IsZero() {
		err = fmt.Errorf("the first job of this sweep, %s, is forgotten; submit a new job", sw.jobs[0].view.Continues)
	}
	return sw, err
}

func (f *continueFlags) planFile(a *app, path string) (*publisher.Plan, error) {
	file, err := publisher.Load(path)
	if err != nil {
		return nil, err
	}
	return f.planOf(a, file)
}

// submit adds jobs to a sweep. what says what their tasks are.
func (f *continueFlags) submit(a *app, sw *sweep, plans []*publisher.Plan, what string) error {
	s, first := sw.session, sw.jobs[0]
	if len(plans) == 0 {
		a.Print(map[string]any{"tasks": 0, "continues": first.view.Job})
		return nil
	}
	tasks := uint64(0)
	for _, p := range plans {
		if err := cmp.Or(f.change(&p.Spec.Limits), p.Spec.Validate()); err != nil {
			return err
		}
		p.Project, tasks = first.view.Project, tasks+p.Spec.Count(0)
		if r := first.view.Retention; p.Keep == 0 && r != nil && r.Cause == protocol.ForgetKeep {
			p.Keep = keepOf(first.view)
		}
	}
	if err := f.confirm(a, tasks); err != nil {
		return err
	}
	var jobs []task.JobID
	for _, p := range plans {
		id, err := s.Submit(a.Context, p, 0, a.Say)
		if err != nil {
			return ifNotFound(err, "the cluster drops the inputs of jobs that have ended, so name the job file behind the job")
		}
		jobs = append(jobs, id)
		a.Print(map[string]any{"job": id, "tasks": p.Spec.Count(0), "continues": first.view.Job, "project": p.Project, "name": p.Spec.Name})
		a.Say("Submitted %s as job %s, which continues job %s.", terminal.Plural(p.Spec.Count(0), what), id, first.view.Job)
	}
	if first.spec.Reduce != nil {
		a.Say("The reduction is not run again: its result covers only the first job.")
	}
	a.Say("See all results as one table with: sheaf job table %s --server %s", first.view.Job, s.servers)
	var worst error
	for _, id := range jobs {
		if !f.Watch {
			a.Say("%s", id)
		} else if a.Context.Err() == nil {
			worst = cmp.Or(s.watch(a, id), worst)
		}
	}
	return worst
}

type jobExtendCommand struct {
	Job    jobName  `arg:"" help:"The job's id or name."`
	Points []string `arg:"" sep:"none" help:"More values, such as seed=101..200; or a CSV file with more rows; or the job file with a larger split."`
	continueFlags
}

func (c *jobExtendCommand) Run(a *app) error {
	sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	plan := &publisher.Plan{Spec: *sw.jobs[len(sw.jobs)-1].spec} // the latest build and limits
	var more task.Split
	var blobs table.Blobs
	if len(c.Points) == 1 && isJobFile(c.Points[0]) {
		if plan, err = c.planFile(a, c.Points[0]); err != nil {
			return err
		}
		files := local.NewFiles(plan)
		defer files.Close()
		more, blobs = plan.Spec.Split, files.Blobs(a.Context)
	} else if more, blobs, err = c.given(a); err != nil {
		return err
	}
	next, err := plan.Extend(sw.Table().Rows, more, blobs)
	if err != nil {
		return err
	}
	if len(next) == 0 {
		a.Say("The sweep has all of these points already. Nothing was submitted.")
	}
	return c.submit(a, sw, next, "new task")
}

// given reads points from the command line, or from the table that it names.
func (c *jobExtendCommand) given(a *app) (task.Split, table.Blobs, error) {
	grid, _, err := params.ParseGrid(c.Points)
	switch {
	case err != nil:
		return task.Split{}, nil, terminal.WithExit(err, terminal.ExitUsage)
	case len(grid) == len(c.Points):
		return task.Split{Kind: task.SplitGrid, Grid: grid}, nil, nil
	case len(c.Points) > 1:
		return task.Split{}, nil, terminal.Usagef("give values such as seed=101..200 beta=0.4,0.5, or one file")
	}
	name := c.Points[0]
	b, err := fsutil.ReadSmall(a.Context, name, task.MaxTableBytes)
	if err != nil {
		return task.Split{}, nil, fmt.Errorf("%w; give values such as seed=101..200, a CSV file or a job file", err)
	}
	t, err := params.ReadTable(name, b)
	if err != nil {
		return task.Split{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, note := range t.Notes {
		fmt.Fprintf(a.Stderr, "sheaf: %s: %s\n", name, note)
	}
	return task.Split{Kind: task.SplitTable, Table: &t.Table}, t.Blob, nil
}

type jobRetryCommand struct {
	Job  jobName `arg:"" help:"The job's id or name."`
	File string  `arg:"" optional:"" help:"A new build of the program, or the job file with what has changed."`
	scriptFlags
	continueFlags
}

func (c *jobRetryCommand) Run(a *app) error {
	if (len(c.Package) > 0 || c.Runtime != "") && !cpython.IsScript(c.File) {
		return terminal.Usagef("--package, --runtime: name the script behind the job")
	}
	sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	var plans []*publisher.Plan
	certain := false // a task will end as it did
	failed := sw.failed()
	for _, j := range sw.jobs {
		rows := failed[j.view.Job]
		if len(rows) == 0 {
			continue
		}
		plan, err := c.plan(a, j.spec)
		if err != nil {
			return err
		}
		plans = append(plans, plan.Retry(rows)...)
		certain = certain || slices.ContainsFunc(rows, func(r table.Row) bool { return r.Exit != task.ExitFailed })
	}
	if len(plans) == 0 {
		a.Say("No failed task is left to run again. Nothing was submitted.")
	} else if certain && c.File == "" && c.limitFlags == (limitFlags{}) {
		a.Say("A program that ended with an error will do so again. To change that, name a new build, or other limits such as --memory 1GiB.")
	}
	return c.submit(a, sw, plans, "failed task")
}

// failed are the rows that failed and are not being computed again, by their jobs.
func (sw *sweep) failed() map[task.JobID][]table.Row {
	rows := sw.Table().Rows
	for _, j := range sw.jobs {
		for _, r := range j.rows {
			if r.State == table.Waiting && j.view.State == "running" {
				rows[r.Index] = r
			}
		}
	}
	failed := map[task.JobID][]table.Row{}
	for _, r := range rows {
		if r.State == table.Failed {
			failed[r.Job] = append(failed[r.Job], r)
		}
	}
	return failed
}

// plan is what runs in place of a job.
func (c *jobRetryCommand) plan(a *app, old *task.JobSpec) (*publisher.Plan, error) {
	if c.File == "" {
		return &publisher.Plan{Spec: *old}, nil
	}
	if isJobFile(c.File) {
		return c.planFile(a, c.File)
	}
	if old.Image != nil || image.Is(c.File) {
		return nil, terminal.Usagef("an image goes with a command; name a job file that has both")
	}
	if wasScript := len(old.Args) > 0 && strings.HasPrefix(old.Args[0], "/in/") && cpython.IsScript(old.Args[0]); wasScript != cpython.IsScript(c.File) {
		return nil, terminal.Usagef("only one of %s and the job's program is a Python script; name a job file to change that", c.File)
	}
	file, err := (&jobFlags{File: c.File, scriptFlags: c.scriptFlags}).program()
	if err != nil {
		return nil, err
	}
	file.Limits = old.Limits
	if err := c.change(&file.Limits); err != nil {
		return nil, err
	}
	plan, err := c.planOf(a, file)
	if err != nil {
		return nil, err
	}
	return plan.InPlaceOf(old), nil
}
