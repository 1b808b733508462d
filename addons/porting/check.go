package porting

import (
	"errors"
	"fmt"
	"slices"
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
	"github.com/sheafgrid/sheaf/task"
)

// CheckCommand is sheaf app check.
type CheckCommand struct {
	tables.JobFlags
	Tasks int `help:"How many tasks to try." default:"4"`
}

func (c *CheckCommand) Run(a *app) error {
	err := TryEach(a, cli.ServerFlags{}, &c.JobFlags, c.Tasks, c.check)
	if errors.Is(err, publisher.ErrProgram) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	return err
}

// check tries one job, and prints the report.
func (c *CheckCommand) check(a *app, job Candidate) error {
	job.Announce(a)
	tasks, how := job.Plan.Spec.Count(0), fmt.Sprintf("on each engine (%s)", EngineNames())
	if task.PlatformOf(job.Plan.Spec.Meter).Native() {
		how = "on this machine"
	}
	a.Say("Trying %d of %s, %d times %s.", min(uint64(c.Tasks), tasks), terminal.Plural(tasks, "task"), trial.Repeats, how)
	f, err := job.Try(a, sandbox.Engines())
	if err != nil {
		return err
	}
	f.AdviseOnProgram(job.file)
	a.Print(f)
	showReport(a, f)
	switch {
	case !f.Fit:
		return terminal.Told(terminal.ExitInvalid)
	case !f.OK:
		return terminal.Told(terminal.ExitTaskErrors)
	}
	return nil
}

// EngineNames lists the WebAssembly engines of this build, separated by commas.
func EngineNames() string {
	var names []string
	for _, e := range sandbox.Engines() {
		names = append(names, e.String())
	}
	return strings.Join(names, ", ")
}

// showReport prints the verdict first, followed by the problems, the measurements and the advice.
func showReport(a *app, f *trial.Report) {
	a.Say("%s\n", verdict(f))
	for _, text := range f.Problems {
		a.Say("%s", terminal.Fold("  ! ", text))
	}
	if f.Fit && f.Platform != "" {
		showNativeRuns(a, f)
	} else if f.Fit {
		showRuns(a, f)
	}
	if f.Work.Most > 0 {
		a.Say("")
		showCosts(a, f)
	}
	a.Advise(f.Advice)
}

// verdict returns the report's first line: whether the job is fit, and whether some tasks failed nevertheless.
func verdict(f *trial.Report) string {
	if !f.Fit {
		return f.Job + " is not ready for volunteers yet."
	}
	tried, failed := len(f.Samples), len(trial.WithErrors(f.Samples))
	text := f.Job + " is ready for volunteers"
	switch {
	case failed > 0:
		text += fmt.Sprintf(", but %d of the %d tasks tried exited with an error", failed, tried)
	case f.Errors > 0:
		text += ", but its reduction exited with an error"
	}
	return text + "."
}

// showRuns lists the evidence that a WebAssembly program is deterministic.
func showRuns(a *app, f *trial.Report) {
	var engines []string
	restarted, long := false, 0
	for _, s := range f.Samples {
		for _, r := range s.Runs {
			restarted = restarted || r.Restarted
			if !slices.Contains(engines, r.On()) {
				engines = append(engines, r.On())
			}
		}
		if s.Runs[0].Work > trial.InterpreterWork {
			long++
		}
	}
	text := "Identical output and work in every run, on " + strings.Join(engines, " and ")
	if len(f.Reductions) > 0 {
		text += "; also for the reduction"
	}
	if restarted {
		text += "; also after resuming from a checkpoint"
	}
	if long > 0 {
		which := fmt.Sprintf("%d of them", long)
		if long == len(f.Samples) {
			which = "them"
		}
		text += fmt.Sprintf(". The interpreter did not run %s, because it is 70 times slower", which)
	}
	a.Item("results", "%s.", text)
}

// showNativeRuns is showRuns for a native program, which the sandbox cannot make deterministic.
func showNativeRuns(a *app, f *trial.Report) {
	same, classes := "Identical output in every run", " Results are compared when they come from the same CPU class."
	if f.Plan.Spec.Compare != nil {
		same, classes = "Equal in every run, according to the job's comparison program", ""
	}
	if slices.ContainsFunc(f.Samples, func(s *trial.Sample) bool { return s.Runs[len(s.Runs)-1].Restarted }) {
		same += ", also after an interruption"
	}
	if f.Plan.Environment != nil {
		a.Item("results", "%s, on this machine. The environment fixes the clock, random seeds and the libraries' choice of CPU code, but not the order of threads.", same)
		a.Item("native", "%s Their CPUs must support AVX2.", nativeNeeds)
		return
	}
	a.Item("results", same+", on this machine. The program is native code for %s: it is up to you "+
		"to make sure that the clock, random numbers and threads do not affect its results.", f.Platform)
	a.Item("native", "%s", nativeNeeds+classes)
}

// showCosts prints what a task uses, and what the whole job will need.
func showCosts(a *app, f *trial.Report) {
	work := costRow("instructions", f.Work, trial.Work.String)
	if f.Platform != "" {
		work = costRow("work", f.Work, func(w trial.Work) string { return quantity.DurationText(time.Duration(w)) })
	}
	a.Table([]string{"  PER TASK", "LEAST", "MEDIAN", "MOST", "LIMIT", "USED"}, [][]string{
		work,
		costRow("time here", f.Seconds, trial.Seconds.String),
		memoryRow(f),
		costRow("output", f.Output, trial.Bytes.String),
	})
	if !f.Fit {
		return // the rest is an estimate, and would be wrong
	}
	a.Say("")
	v, w := f.Volunteer, f.Whole
	fetches := fmt.Sprintf("downloads %s once", quantity.BytesText(v.Once))
	if v.EachTask > 0 {
		fetches += fmt.Sprintf(" and %s per task", quantity.BytesText(v.EachTask))
	}
	offer := fmt.Sprintf("%s of memory per task, as set by limits.memory", v.MemoryMB)
	setup := f.Plan.Spec.Setup
	if setup.Space().Scratch > 0 {
		offer += " and limits.scratch"
	}
	if setup.Cores() > 1 {
		offer += fmt.Sprintf(", and %d cores", setup.Cores())
	}
	a.Item("volunteers", "A machine must offer %s. Here, a task used %s including overhead. Each machine %s.",
		offer, v.HeldMB, fetches)
	attempts := terminal.Plural(w.Attempts, "attempt")
	if f.Plan.Spec.Check.Bound > 0 { // the number of spot checks is a forecast
		attempts = "about " + terminal.Plural(roughly(w.Attempts), "attempt") + " if all volunteers are honest"
	}
	a.Item("whole job", "%s; including checks, that is %s. They take about %s, or %s on one core like this one, and earn %s credits.",
		terminal.Plural(f.Tasks, "task"), attempts, overrun.WorkText(uint64(w.Work), f.Platform != ""), w.CoreSeconds, quantity.WorkText(uint64(w.Credits)))
}

// roughly rounds a forecast to two significant digits.
func roughly(n uint64) uint64 {
	unit := uint64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return (n + unit/2) / unit * unit
}

// memoryRow is costRow for memory, which is not always measured.
func memoryRow(f *trial.Report) []string {
	if f.MemoryMB == nil {
		return []string{"  memory", "-", "-", "not measured", f.Volunteer.MemoryMB.String(), "-"}
	}
	return costRow("memory", *f.MemoryMB, trial.MiB.String)
}

// costRow returns one row of the table of costs.
func costRow[N ~float64](name string, s trial.Spread[N], text func(N) string) []string {
	used := "-"
	if share := s.Most / s.Limit * 100; share > 0 && share < 0.1 {
		used = "< 0.1 %"
	} else if s.Limit > 0 {
		used = fmt.Sprintf("%.1f %%", share)
	}
	return []string{"  " + name, text(s.Least), text(s.Median), text(s.Most), text(s.Limit), used}
}
