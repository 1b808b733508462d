package porting

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxTried    = 1000 // the largest value of --tasks
	maxParallel = 4    // tasks that run at the same time; each may use its whole memory limit
)

// Candidate is a job that can be tried on its own: an ordinary job, or the first round of a step that needs no other
// job's results.
type Candidate struct {
	file *publisher.JobFile
	Plan *publisher.Plan
	Step task.Step // has no name for an ordinary job

	tasks int // how many tasks to try
}

// TryEach calls try for each candidate in a job file or a directory, and names the steps that cannot be tried. It
// continues after an error unless the user has interrupted it, and returns the first error.
func TryEach(a *app, f cli.ServerFlags, job *tables.JobFlags, tasks int, try func(*app, Candidate) error) (first error) {
	if err := terminal.InRange("--tasks", int64(tasks), 1, maxTried, ""); err != nil {
		return err
	}
	defer job.Close()
	chain, err := job.Load(a, f.Python(a))
	if err != nil {
		return err
	}
	for _, step := range chain.Steps {
		step.Tried = true
	}
	plan, err := f.PlanHere(a, chain, func(string) (task.JobID, error) { return task.JobID{1}, nil }) // any ID will do, as no results are read
	if err != nil {
		return err
	}
	if only := plan.Job(); only != nil {
		return try(a, Candidate{file: chain.Job(), Plan: only, tasks: tasks})
	}
	var skipped []string
	for i, s := range plan.Chain.Steps {
		if len(s.After) > 0 {
			skipped = append(skipped, s.Name)
		} else if a.Context.Err() == nil {
			first = cmp.Or(first, try(a, Candidate{chain.Steps[i], plan.Round(i, 1, nil), s, tasks}))
		}
	}
	if len(skipped) == 0 {
		return first
	}
	err = fmt.Errorf("%s cannot be tried on its own, because it needs the results of other jobs. Try the whole chain with: sheaf job run %s",
		terminal.ClipLine(strings.Join(skipped, ", "), 200), terminal.ShellWord(job.File))
	if len(skipped) == len(chain.Steps) {
		return err
	}
	a.Warn("%v", err)
	return first
}

// Announce says which step of a chain the following output is about.
func (c Candidate) Announce(a *app) {
	if c.Step.Rounds > 0 {
		a.Say("The first round of %s:", c.Step.Name)
	} else if c.Step.Name != "" {
		a.Say("Step %s:", c.Step.Name)
	}
}

// Try runs some of the job's tasks on each of the engines, shows the progress, and judges the runs.
func (c Candidate) Try(a *app, engines []sandbox.Engine) (*trial.Report, error) {
	runner, err := local.NewRunner(a.Warn)
	if err != nil {
		return nil, err
	}
	show, erase := trialProgress(a, &c.Plan.Spec, time.Now)
	defer erase()
	samples, reductions, err := trial.Try(a.Context, trial.Config{
		Plan: c.Plan, Runner: runner, Engines: engines, Tasks: c.tasks, Parallel: min(runtime.NumCPU(), maxParallel), Tell: show,
	})
	if err != nil {
		return nil, err
	}
	return trial.Judge(c.Plan, samples, reductions), nil
}

const (
	longRun     = 20 * time.Second // a program that runs for this long may be hanging
	reportEvery = 30 * time.Second // between two lines of progress, if there is no progress bar
)

// trialProgress shows a trial's progress: as a bar on a terminal, and otherwise as an occasional line on standard
// error. It warns once if a task runs for a long time.
func trialProgress(a *app, spec *task.JobSpec, now func() time.Time) (show func(trial.Progress), erase func()) {
	_, hasBar := a.Width()
	draw, erase := a.Progress()
	began := now()
	reported, warned := began, false
	return func(p trial.Progress) {
		if p.Running >= longRun && !warned {
			reported, warned = now(), true
			erase()
			warnOfLongRun(a, spec, p)
		}
		if !hasBar && now().Sub(reported) >= reportEvery {
			reported = now()
			a.Warn("%d of %d runs are done after %s", p.Done, p.All, quantity.DurationText(reported.Sub(began).Round(time.Second)))
		}
		draw(uint64(p.Done), uint64(p.All))
	}, erase
}

// warnOfLongRun says which limit will stop a long-running program, and how to stop it sooner.
func warnOfLongRun(a *app, spec *task.JobSpec, p trial.Progress) {
	who, key := fmt.Sprintf("task %d", p.Task), "limits"
	if p.Level > 0 {
		who, key = "the reduction", "reduce.limits"
	}
	a.Warn("%s has been running for %s. It can run until it reaches %s.work (%s). If it hangs, lower %s.work. Press Ctrl-C to stop the trial.",
		who, quantity.DurationText(p.Running.Round(time.Second)), key, overrun.WorkText(spec.LimitsOf(p.Level).Work, task.PlatformOf(spec.MeterOf(p.Level)).Native()), key)
}
