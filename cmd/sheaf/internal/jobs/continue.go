package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// continueFlags are shared by the commands that add a job to a sweep.
type continueFlags struct {
	Watch bool `help:"Watch the new job until it ends."`
	cli.EnvironmentFlags
	limitFlags
	yesFlag
	sampleFlag
	cli.ServerFlags
}

// sweep reads the sweep that the named job belongs to.
func (f *continueFlags) sweep(a *app, name string) (*cli.Session, *cluster.Sweep, error) {
	if err := f.change(&task.Limits{}); err != nil {
		return nil, nil, err
	}
	s, id, err := f.ReaderOf(a, name)
	if err != nil {
		return nil, nil, err
	}
	f.use(s)
	if f.Watch {
		s.WillWait()
	}
	sw, err := s.Sweep(a.Context, id)
	return s, sw, err
}

func (f *continueFlags) planFile(a *app, s *cli.Session, path string, old *task.JobSpec) (*publisher.Plan, error) {
	file, err := publisher.Load(path)
	if err == nil {
		err = f.Override(file)
	}
	if err != nil {
		return nil, err
	}
	if err := f.keepEnvironment(a, s, file, old); err != nil {
		return nil, err
	}
	return f.planJob(a, file)
}

// asksForPackages reports whether the flags choose an environment.
func (f *continueFlags) asksForPackages() bool { return f.Wanted().Given() || f.Upgrade }

// keepEnvironment gives a job the packages of the job that it continues, unless the flags ask for others.
func (f *continueFlags) keepEnvironment(a *app, s *cli.Session, file *publisher.JobFile, old *task.JobSpec) error {
	if old.Lock() == nil || !file.Requirements.Given() && environments.Interpreter(file.Program) == "" {
		return nil
	}
	file.Requirements.Native = true
	if f.Requirements != "" || f.Upgrade {
		return nil
	}
	recorded, err := s.Lock(a.Context, old)
	if err != nil {
		return fmt.Errorf("reading the job's lock: %w", err)
	}
	file.Requirements = file.Requirements.With(publisher.Requirements{Lock: recorded, Packages: f.With})
	a.Say("The sweep keeps its packages. To change them, add --requirements FILE, or --upgrade with a job file.")
	return nil
}

func (f *continueFlags) planJob(a *app, file *publisher.JobFile) (*publisher.Plan, error) {
	if file.Step != nil {
		return file.Plan(a.Context) // which rejects a step of a chain
	}
	plan, err := f.Plan(a, file.Chain(), nil)
	if err == nil {
		err = plan.Consent(cli.AskToPublish(a))
	}
	if err != nil {
		return nil, err
	}
	return plan.Job(), nil
}

// submit adds jobs to a sweep. what is the noun for their tasks.
func (f *continueFlags) submit(a *app, s *cli.Session, sw *cluster.Sweep, plans []*publisher.Plan, what string, warnings []string) error {
	for _, warning := range warnings {
		a.Warn("%s", warning)
	}
	first := sw.First.Job
	if len(plans) == 0 {
		a.Print(submission{Continues: first, Warnings: warnings})
		return nil
	}
	tasks := uint64(0)
	for _, p := range plans {
		if err := cmp.Or(f.change(&p.Spec.Limits), p.Spec.Validate()); err != nil {
			return err
		}
		tasks += p.Spec.Count(0)
	}
	if err := f.confirm(a, tasks); err != nil {
		return err
	}
	if spec := &plans[0].Spec; task.PlatformOf(spec.Meter).Native() && !a.JSON {
		reach := s.Reach(a.Context, sw.First.Project, spec)
		if reach != nil {
			a.Say("%s", reach.Text())
		}
	}
	var jobs []task.JobID
	for _, p := range plans {
		id, err := s.Continue(a.Context, sw, p, a.Say)
		if err != nil {
			return cli.IfNotFound(err, "the cluster deletes the inputs of finished jobs, so give the job file's path after the job ID")
		}
		jobs = append(jobs, id)
		a.Print(submission{Job: id, Tasks: p.Spec.Count(0), Continues: first, Project: p.Project, Name: &p.Spec.Name, Warnings: warnings})
		a.Say("Submitted %s as job %s, which continues job %s.", terminal.Plural(p.Spec.Count(0), what), id, first)
	}
	if sw.Specs[0].Reduce != nil {
		a.Say("The reduction is not run again: its result covers only the first job.")
	}
	a.Say("See all results as one table with: sheaf job table %s --server %s", first, s.Servers())
	var worst error
	for _, id := range jobs {
		if !f.Watch {
			a.Say("%s", id)
		} else if a.Context.Err() == nil {
			worst = cmp.Or(watch(a, s, id), worst)
		}
	}
	return worst
}

// warnOfPartialSource warns if a chain reads one job of a larger sweep. It is only a remark, so errors are ignored.
func warnOfPartialSource(a *app, s *cli.Session, j protocol.JobView) {
	if j.Calls > 0 && !a.JSON { // the Python package reads packed results itself
		a.Warn("after: job %s is packed, so each result holds several calls. With partial, a failed call takes the others in its task with it.", j.Job)
	}
	others, _ := s.OtherJobs(a.Context, j)
	if len(others) > 0 {
		a.Warn("after: job %s is only a part of its sweep. The chain reads %s only if listed there too.", j.Job, table.JobsText(others))
	}
}

type extendCommand struct {
	Job    string   `arg:"" help:"The job's ID or name."`
	Points []string `arg:"" sep:"none" help:"More values, such as seed=101..200; or a CSV file with more rows; or the job file with a larger split."`
	continueFlags
}

func (c *extendCommand) Run(a *app) error {
	s, sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	plan := &publisher.Plan{Spec: *sw.Specs[len(sw.Specs)-1]} // the latest build and limits
	var more task.Split
	var blobs table.Blobs
	if len(c.Points) == 1 && isJobFile(c.Points[0]) {
		if plan, err = c.planFile(a, s, c.Points[0], &plan.Spec); err != nil {
			return err
		}
		files := local.NewFiles(plan)
		defer files.Close()
		more, blobs = plan.Spec.Split, files.Blobs(a.Context)
	} else if c.asksForPackages() {
		return terminal.Usagef("new values run with the sweep's own packages; to change those, extend it with a job file")
	} else if more, blobs, err = c.given(a); err != nil {
		return err
	}
	next, err := plan.Extend(sw.Rows, more, blobs)
	if err != nil {
		return err
	}
	if len(next) == 0 {
		a.Say("The sweep already has all of these points. Nothing was submitted.")
	}
	return c.submit(a, s, sw, next, "new task", sw.Warnings(plan))
}

// given reads points from the command line, or from the table that it names.
func (c *extendCommand) given(a *app) (task.Split, table.Blobs, error) {
	grid, _, err := params.ParseGrid(c.Points)
	switch {
	case err != nil:
		return task.Split{}, nil, terminal.WithExit(err, terminal.ExitUsage)
	case len(grid) == len(c.Points):
		for _, doubt := range params.Doubts(c.Points) {
			a.Warn("%s", doubt)
		}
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
		a.Warn("%s: %s", name, note)
	}
	return task.Split{Kind: task.SplitTable, Table: &t.Table}, t.Blob, nil
}

type retryCommand struct {
	Job  string `arg:"" help:"The job's ID or name."`
	File string `arg:"" optional:"" help:"A new build of the program, or the updated job file."`
	Lost bool   `help:"Retry only the calls whose packed task ended early."`
	cli.ScriptFlags
	continueFlags
}

func (c *retryCommand) Run(a *app) error {
	if (len(c.Package) > 0 || c.Runtime != "") && !cpython.IsScript(c.File) {
		return terminal.Usagef("--package and --runtime need a script; give the script's path after the job ID")
	}
	if c.asksForPackages() && (c.File == "" || c.Upgrade && c.Requirements == "" && !isJobFile(c.File)) {
		return terminal.Usagef("to change the packages, give a job file after the job ID, or a script with --requirements")
	}
	s, sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	var plans []*publisher.Plan
	certain := false // some task would certainly fail again
	for i, rows := range sw.Failed {
		if c.Lost {
			rows = table.Table{Rows: rows}.Lost()
		}
		if len(rows) == 0 {
			continue
		}
		plan, err := c.plan(a, s, sw.Specs[i])
		if err != nil {
			return err
		}
		plans = append(plans, plan.Retry(rows)...)
		certain = certain || slices.ContainsFunc(rows, func(r table.Row) bool { return r.Exit != task.ExitFailed && !r.Lost })
	}
	if len(plans) == 0 {
		a.Say("There are no failed tasks left to retry. Nothing was submitted.")
	} else if certain && c.File == "" && c.limitFlags == (limitFlags{}) {
		a.Say("A program that exited with an error will fail the same way again. Specify a new build, or different limits such as --memory 1GiB.")
	}
	return c.submit(a, s, sw, plans, "failed task", sw.Warnings(plans...))
}

// plan returns the plan that replaces an old job.
func (c *retryCommand) plan(a *app, s *cli.Session, old *task.JobSpec) (*publisher.Plan, error) {
	if c.File == "" {
		return &publisher.Plan{Spec: *old}, nil
	}
	if isJobFile(c.File) {
		return c.planFile(a, s, c.File, old)
	}
	native := old.Lock() != nil && environments.RunsScript(old.Args)
	if old.Image != nil && !native || image.Is(c.File) {
		return nil, terminal.Usagef("an image needs a command; specify a job file that has both")
	}
	wasScript := native || len(old.Args) > 0 && strings.HasPrefix(old.Args[0], "/in/") && cpython.IsScript(old.Args[0])
	if wasScript != (environments.Interpreter(c.File) != "") {
		return nil, terminal.Usagef("cannot retry with %s: switching between a Python script and a compiled program requires a job file", c.File)
	}
	file, err := (&jobFlags{File: c.File, ScriptFlags: c.ScriptFlags, SetupFlags: cli.SetupFlags{EnvironmentFlags: c.EnvironmentFlags}}).program(a)
	if err == nil {
		err = c.keepEnvironment(a, s, file, old)
	}
	if err != nil {
		return nil, err
	}
	file.Limits, file.InheritsInputs = old.Limits, true
	if err := c.change(&file.Limits); err != nil {
		return nil, err
	}
	plan, err := c.planJob(a, file)
	if err != nil {
		return nil, err
	}
	if plan.Environment != nil {
		old = file.WithLayout(a.Context, *old)
	}
	return plan.InPlaceOf(old), nil
}
