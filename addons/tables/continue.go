package tables

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// WatchFunc follows a job until it ends, and prints its outcome, as sheaf job watch does.
type WatchFunc func(a *app, s *cli.Session, id task.JobID) error

// IsJobFile reports whether a path names job files, rather than a program or an image.
func IsJobFile(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".yaml" || ext == ".yml" || fsutil.IsDir(path) && !image.Is(path)
}

// continueFlags are shared by the commands that add a job to a sweep.
type continueFlags struct {
	Watch  bool `help:"Watch the new job until it ends."`
	Public bool `help:"Let everyone read the new program and inputs. This is needed if the job is public." rare:""`
	cli.EnvironmentFlags
	cli.LimitFlags
	cli.YesFlag
	cli.ResultFlags
}

// sweep reads the sweep that the named job belongs to.
func (f *continueFlags) sweep(a *app, name string) (*cli.Session, *sweep, error) {
	if err := f.ChangeLimits(&task.Limits{}); err != nil {
		return nil, nil, err
	}
	s, id, err := f.ReaderOf(a, name)
	if err != nil {
		return nil, nil, err
	}
	if f.Watch {
		s.WillWait()
	}
	sw, err := readSweep(a.Context, s, id)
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
	if old.Lock() == nil || !file.Requirements.Given() && software.Interpreter(file.Program) == "" {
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
	file.Requirements = file.Requirements.With(software.Requirements{Lock: recorded, Packages: f.With})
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

// passOnPrivacy makes a job as private as the sweep that it continues, unless its own file names volunteers.
func (sw *sweep) passOnPrivacy(p *publisher.Plan) error {
	spec := &p.Spec
	if asked := spec.Private != nil && spec.Private.Salt.IsZero(); asked && !sw.first.Hidden() {
		return terminal.Usagef("job %s is public, so a private job cannot continue it; submit that as a new job", sw.first.Job)
	}
	if !spec.Private.Restricted() {
		spec.Private = sw.Jobs[0].Spec.Private
	}
	if len(p.Versions) > 0 {
		return sw.mayAddFiles(p.Public)
	}
	return nil
}

// mayAddFiles refuses new files for a public sweep, unless the user has agreed to publish them.
func (sw *sweep) mayAddFiles(agreed bool) error {
	if agreed || sw.first.Hidden() {
		return nil
	}
	return terminal.Usagef("job %s is public, so everyone could read the files that you add to it; agree with --public, or submit a new job", sw.first.Job)
}

// submit adds jobs to a sweep, whose project and retention period they inherit. what is the noun for their tasks.
func (f *continueFlags) submit(a *app, s *cli.Session, sw *sweep, plans []*publisher.Plan, what string, warnings []string, watch WatchFunc) error {
	for _, warning := range warnings {
		a.Warn("%s", warning)
	}
	first := sw.first.Job
	if len(plans) == 0 {
		a.Print(cli.Submission{Continues: first, Warnings: warnings})
		if slices.ContainsFunc(sw.Jobs, func(j *cluster.SweepJob) bool { return j.View.Refuted() }) {
			return publisher.Verdict(protocol.Statement{State: protocol.SampleRefuted}, false)
		}
		return nil
	}
	tasks := uint64(0)
	for _, p := range plans {
		p.Public = p.Public || f.Public
		err := cmp.Or(f.ChangeLimits(&p.Spec.Limits), sw.passOnPrivacy(p))
		p.Spec.Setup = p.Spec.Setup.WithMemory(p.Spec.Limits.Memory)
		if err := cmp.Or(err, p.Spec.Validate()); err != nil {
			return err
		}
		tasks += p.Spec.Count(0)
	}
	if !sw.first.Hidden() {
		a.Say("Job %s is public, so everyone can read what you add to it.", first)
	}
	if err := f.ConfirmSize(a, tasks); err != nil {
		return err
	}
	if spec := &plans[0].Spec; task.PlatformOf(spec.Meter).Native() && !a.JSON {
		reach := s.Reach(a.Context, sw.first.Project, spec)
		if reach != nil {
			a.Say("%s", reach.Text())
		}
	}
	var jobs []task.JobID
	for _, p := range plans {
		p.Project = sw.first.Project
		if r := sw.first.Retention; p.Keep == 0 && r != nil && r.Cause == protocol.ForgetKeep {
			p.Keep = cluster.RetentionPeriod(sw.first)
		}
		id, err := s.Account.Submit(a.Context, p, 0, a.Say)
		if err != nil {
			return cli.IfNotFound(err, "the cluster deletes the inputs of finished jobs, so give the job file's path after the job ID")
		}
		jobs = append(jobs, id)
		a.Print(cli.Submission{Job: id, Tasks: p.Spec.Count(0), Continues: first, Project: p.Project, Name: &p.Spec.Name, Warnings: warnings})
		a.Say("Submitted %s as job %s, which continues job %s.", terminal.Plural(p.Spec.Count(0), what), id, first)
	}
	if sw.Jobs[0].Spec.Reduce != nil {
		a.Say("The reduction is not run for these tasks. To get one that covers them, submit the whole sweep again.")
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
