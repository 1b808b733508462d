package jobs

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/task"
)

type submitCommand struct {
	tables.JobFlags
	cli.YesFlag
	Project string        `help:"The project that the job belongs to. Default: the project in the job file, or one named after your account." placeholder:"NAME"`
	Watch   bool          `help:"Watch the job until it ends."`
	Within  time.Duration `help:"Ask the cluster to promise to finish the job within this time, such as 36h or 2d. The public log records whether the promise was kept." placeholder:"TIME" rare:""`
	Reach   *bool         `help:"Say how many machines may run the job, before uploading it. This is the default; with --json, --reach also prints the text to standard error." negatable:"" rare:""`
	Attend  bool          `hidden:"" help:"Another command is about to wait for the job."`
	tables.GatherFlag
	tables.Flags
	cli.ResultFlags

	place func(string) string // see publisher.Gathering
}

func (c *submitCommand) Run(a *app) error {
	p, err := c.Printer(a)
	if err := cmp.Or(err, tables.CheckGather(c.Gather, "")); err != nil {
		return err
	}
	if err := task.CheckHandle(c.Project); c.Project != "" && err != nil {
		return terminal.Usagef("--project: %v", err)
	}
	c.Watch = c.Watch || c.Gather != ""
	if c.CSV == "-" { // standard output is reserved for the table
		aside := *a
		aside.Stdout, a = a.Stderr, &aside
	}
	p.Source = c.File
	s, id, err := c.submit(a, p)
	if err != nil {
		return err
	}
	if a.WriteError() != nil {
		a.Warn("job %s was submitted; do not submit it again", id)
		return a.WriteError()
	}
	if !a.JSON {
		showTerms(a, s, id)
	}
	switch {
	case c.wantsTable():
		return c.gather(a, id, c.awaitTable(a, p, s, id))
	case c.Watch:
		return c.gather(a, id, watch(a, s, id))
	}
	a.Say("Watch it with:         sheaf job watch %s --server %s", id, s.Servers())
	showNextSteps(a, s, id)
	a.Say("%s", id)
	return nil
}

// gather applies --gather to a job that has ended, even if some of its tasks have failed or nobody has checked them.
func (c *submitCommand) gather(a *app, id task.JobID, outcome error) error {
	usable := []int{terminal.ExitOK, terminal.ExitTaskErrors, terminal.ExitUnchecked}
	if c.Gather == "" || !slices.Contains(usable, cli.ExitCode(a.Context, outcome)) {
		return outcome
	}
	fetch := fetchCommand{Job: id.String(), GatherFlag: c.GatherFlag, ResultFlags: c.ResultFlags, place: c.place}
	return cmp.Or(fetch.Run(a), outcome)
}

func (c *submitCommand) wantsTable() bool { return !reflect.ValueOf(c.Flags).IsZero() }

// submit starts the job. An ordinary job's files are checked before the cluster is contacted; a chain may have to look
// up other jobs first.
func (c *submitCommand) submit(a *app, p *tables.Printer) (s *cli.Session, id task.JobID, err error) {
	defer c.Close()
	file, err := c.Load(a, c.Python(a))
	if err != nil {
		return nil, id, err
	}
	var find publisher.FindJob
	if file.Job() == nil {
		if c.Within != 0 {
			return nil, id, terminal.Usagef("--within applies only to a single job, but %s is a chain; submit it without --within", c.File)
		}
		if s, err = c.Connect(a); err != nil {
			return nil, id, err
		}
		find = s.Finder(a.Context, func(name string, jobs []protocol.JobView) {
			s.Choose(a, name, jobs)
			tables.WarnOfPartialSource(a, s, jobs[0])
		})
	}
	file.Project = cmp.Or(c.Project, file.Project)
	willGather(file, c.Gather)
	for _, step := range file.Steps {
		step.Fits = func(spec *task.JobSpec) (err error) {
			if s == nil {
				s, err = c.Connect(a)
			}
			if err != nil || c.Yes {
				return err
			}
			return s.Reach(a.Context, cmp.Or(file.Project, step.Project, s.Name()), spec).TooSmall()
		}
	}
	plan, err := c.Plan(a, file, find)
	if err == nil {
		err = p.ProtectInputs(func(path string) bool { return file.Reads(plan, path) || c.Reads(path) })
	}
	if err == nil {
		showDirs(a, &plan.Chain)
		err = c.ConfirmSize(a, plan.MaxTasks())
	}
	if err == nil {
		err = plan.Consent(cli.AskToPublish(a))
	}
	if err == nil && s == nil {
		s, err = c.Connect(a)
	}
	if err != nil {
		return nil, id, err
	}
	s.Config.Sample = int(c.Sample)
	s.ForecastSample(a.Context, plan.Job())
	if c.Watch || c.Attend || c.wantsTable() {
		s.WillWait()
	}
	// The released JSON line stays as it is for WebAssembly, because scripts may compare all of it.
	detailed := !a.JSON || slices.ContainsFunc(plan.Chain.Steps, isNative) || c.Reach != nil && *c.Reach
	var reach *account.Reach
	if detailed {
		reach = c.showReach(a, s, plan)
	}
	if id, err = s.SubmitChain(a.Context, plan, task.Millis(c.Within.Milliseconds()), a.Say); err != nil {
		return nil, id, err
	}
	result, what := cli.Submission{Job: id, Name: &plan.Chain.Name, Project: plan.Project, Tasks: plan.MaxTasks(), Reach: reach}, chainText(&plan.Chain)
	if job := plan.Job(); job != nil {
		if detailed {
			result.Runtime = publisher.RuntimeOf(&job.Spec)
		}
		if job.Spec.Packed() {
			result.Calls = job.Spec.Rows()
		}
		check := cli.CheckText(job.Spec.Check.Replicate, job.Spec.Check.Bound, job.Spec.Prove != nil, job.Spec.Check.TrustedSites)
		if publisher.OnlyFiltered(job.Spec.Check.Bound, job.Strict, job.Spec.Count(0)) {
			check = cli.SpotChecked
		}
		what += ", each " + check
	} else {
		result.Steps = len(plan.Chain.Steps)
	}
	a.Print(result)
	a.Say("Submitted %s of project %s as job %s: %s.", plan.Chain.Name, plan.Project, id, what)
	if c.Prompt != "" && c.CSV == "" {
		a.Say("Get your rows with their answers with: sheaf job table %s --table %s --csv FILE --server %s", id, terminal.ShellWord(c.File), s.Servers())
	}
	if c.Gather == "" {
		tables.ShowHowToGather(a, file, id, s.Servers())
	} else if job := file.Job(); job != nil {
		c.place = job.Outputs(a.Context).Place
	}
	if c.Within > 0 {
		a.Say("The cluster has agreed to finish it within %s.", terminal.MillisText(uint64(c.Within.Milliseconds())))
	}
	if result.Steps > 0 && !c.Watch && !a.JSON && !c.wantsTable() { // watching prints each job anyway
		showReused(a, s.AwaitReuse(a.Context, id))
	}
	return s, id, nil
}

func isNative(s task.Step) bool { return task.PlatformOf(s.Job.Meter).Native() }

// showReach says how many machines may run the job. It returns nil if they were not counted.
func (c *submitCommand) showReach(a *app, s *cli.Session, plan *publisher.ChainPlan) *account.Reach {
	if c.Reach != nil && !*c.Reach {
		return nil
	}
	reach := s.Reach(a.Context, cmp.Or(plan.Project, s.Name()), account.JobsOf(&plan.Chain)...)
	switch {
	case reach == nil:
	case a.JSON && c.Reach != nil:
		a.Warn("%s", reach.Text())
	default:
		a.Say("%s", reach.Text())
	}
	return reach
}

// showDirs names the directories that are about to be submitted, since most of them were inferred from the script.
func showDirs(a *app, chain *task.Chain) {
	var dirs []string
	for i := range chain.Steps {
		dirs = append(dirs, chain.Steps[i].Job.Setup.OrZero().Dirs...)
	}
	slices.Sort(dirs)
	if len(dirs) > 0 {
		a.Say("Tasks start with these directories: %s.", shortList(slices.Compact(dirs)))
	}
}

// showTerms says who can see a new job, and warns if it is blocked or has to wait for others, or if its results will expire.
// These are only remarks, so errors are ignored.
func showTerms(a *app, s *cli.Session, id task.JobID) {
	j, err := s.Job(a.Context, id)
	if err != nil {
		return
	}
	showAudience(a, j)
	if j.Blocked != "" && j.Blocked != "no-machines" { // showReach has described the machines
		a.Say("%s %s", terminal.Printable(j.WaitsFor), terminal.Printable(j.Helps))
	}
	if s.YieldsToOthers(a.Context, j) {
		a.Say("Nobody has vouched for your account yet, so your jobs get only spare capacity, and other publishers currently have work. Ask the operator, or two vouched-for publishers, to run: sheaf vouch %s --server %s", j.Publisher, s.Servers())
	}
	if r := j.Retention; r != nil && r.Forgotten == 0 {
		a.Say("Its results are kept for %s after it ends, %s.", cli.KeepText(cluster.RetentionPeriod(j)), r.Why())
	}
	warnOfLosses(a, s)
}

// showReused names the steps that a new chain does not have to compute again.
func showReused(a *app, steps []protocol.StepView) {
	var names []string
	for _, step := range steps {
		if n := reusedRounds(&step); n > 0 && step.MaxRounds > 0 {
			names = append(names, terminal.Plural(n, "round")+" of "+step.Name)
		} else if n > 0 {
			names = append(names, step.Name)
		}
	}
	if len(names) > 0 {
		a.Say("Reused so far: %s.", shortList(names))
	}
}

func shortList(names []string) string {
	return terminal.Printable(quantity.List(names, maxListed))
}

// awaitTable prints a job's table once the job has ended, and returns the job's outcome. Progress goes to a.
func (c *submitCommand) awaitTable(a *app, p *tables.Printer, s *cli.Session, id task.JobID) error {
	if !c.Follow {
		if ended, err := follow(a, s, id, s.Await); ended == nil {
			return err
		}
	}
	if err := p.FromCluster(s, id); err != nil {
		return leave(a, s, id, err)
	}
	j, err := s.Job(a.Context, id)
	if err == nil {
		err = s.Outcome(a.Context, j)
	}
	return leave(a, s, id, err)
}
