package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
)

// engineList names the engines that ran any of the samples.
func engineList(samples []*trial.Sample) (names []string) {
	for _, s := range samples {
		for _, r := range s.Runs {
			if name := r.On(); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// When a trial is worth a remark.
const (
	longRun   = 20 * time.Second // of one program: perhaps it never ends
	wordEvery = 30 * time.Second // where no line moves
)

// trialMeter shows that a trial goes on: by a moving line on a terminal, and elsewhere by a word on standard error now
// and then. It says once that a task takes long.
type trialMeter struct {
	app    *app
	spec   *task.JobSpec
	moves  bool // a line, on a terminal
	draw   func(done, all uint64)
	clear  func()
	began  time.Time
	said   time.Time
	warned bool
}

func newTrialMeter(a *app, spec *task.JobSpec, now time.Time) *trialMeter {
	m := &trialMeter{app: a, spec: spec, began: now, said: now}
	_, m.moves = a.Width()
	m.draw, m.clear = a.Progress()
	return m
}

// show takes note of how far the trial is.
func (m *trialMeter) show(now time.Time, p trial.Progress) {
	if p.Running >= longRun && !m.warned {
		m.warned = true
		m.clear()
		m.say("%s", m.warning(p))
		m.said = now
	}
	if !m.moves && now.Sub(m.said) >= wordEvery {
		m.said = now
		m.say("%d of %d runs are done after %s", p.Done, p.All, quantity.DurationText(now.Sub(m.began).Round(time.Second)))
	}
	m.draw(uint64(p.Done), uint64(p.All))
}

func (m *trialMeter) say(format string, args ...any) {
	fmt.Fprintf(m.app.Stderr, "sheaf: "+format+"\n", args...)
}

// warning says of a program that runs for long what will end it, and what would do so sooner.
func (m *trialMeter) warning(p trial.Progress) string {
	who, key, limits := fmt.Sprintf("task %d", p.Task), "limits", m.spec.Limits
	if p.Level > 0 {
		who, key, limits = "the reduction", "reduce.limits", m.spec.Reduce.Limits
	}
	return fmt.Sprintf("%s has run for %s. It may run until %s.work stops it, at %s. If it hangs, lower %s.work. Ctrl-C stops the trial.",
		who, quantity.DurationText(p.Running.Round(time.Second)), key, amountText(limits.Work, task.PlatformOf(m.spec.MeterOf(p.Level)).Native()), key)
}

type appCheckCommand struct {
	File  string `arg:"" help:"The job file, the folder with job.yaml, or a folder of job files." placeholder:"JOBFILE"`
	Tasks int    `help:"How many tasks to try." default:"4"`
}

// maxTried bounds --tasks.
const maxTried = 1000

func (c *appCheckCommand) Run(a *app) error {
	if err := terminal.InRange("--tasks", int64(c.Tasks), 1, maxTried, ""); err != nil {
		return err
	}
	err := new(serverFlags).tryEach(a, c.File, func(t triable) error { return c.check(a, t) })
	if errors.Is(err, publisher.ErrProgram) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	return err
}

func (c *appCheckCommand) check(a *app, t triable) error {
	file, plan := t.file, t.plan
	runner, err := userRunner(a)
	if err != nil {
		return err
	}
	t.announce(a)
	tasks := min(uint64(c.Tasks), plan.Spec.Count(0))
	how := fmt.Sprintf("on each engine (%s)", engineNames())
	if task.PlatformOf(plan.Spec.Meter).Native() {
		how = "on this machine"
	}
	a.Say("Trying %d of %s, %d times %s.", tasks, terminal.Plural(plan.Spec.Count(0), "task"), trial.Repeats, how)
	meter := newTrialMeter(a, &plan.Spec, time.Now())
	samples, reductions, err := trial.Try(a.Context, trial.Config{
		Plan: plan, Runner: runner, Engines: sandbox.Engines(), Tasks: c.Tasks, Parallel: min(runtime.NumCPU(), maxParallel),
		Tell: func(p trial.Progress) { meter.show(time.Now(), p) },
	})
	meter.clear()
	if err != nil {
		return err
	}
	f := judge(plan, samples, reductions)
	f.Advice = append(f.Advice, programHints(file, plan, f)...)
	a.Print(f)
	f.show(a, samples, reductions)
	switch { // it was told already
	case !f.Fit:
		return terminal.Told(terminal.ExitInvalid)
	case !f.OK:
		return terminal.Told(terminal.ExitTaskErrors)
	}
	return nil
}

// maxParallel bounds how many tasks run at a time: each may take its whole limit on memory.
const maxParallel = 4

// show prints what was found out.
func (f *fitness) show(a *app, samples, reductions []*trial.Sample) {
	a.Say("%s", f.verdict())
	a.Say("")
	for _, text := range f.Problems {
		a.Say("%s", terminal.Fold("  ! ", text))
	}
	if f.Fit {
		f.showRuns(a, samples, reductions)
	}
	if f.Work.Most > 0 {
		a.Say("")
		f.showCosts(a)
	}
	a.Advise(f.Advice)
}

// verdict is the first line: whether the job is fit, and whether tasks of it fail all the same.
func (f *fitness) verdict() string {
	if !f.Fit {
		return f.Job + " is not fit for volunteers yet."
	}
	tried, tasks, reductions := 0, 0, 0
	for _, t := range f.Tried {
		switch {
		case t.Level == 0:
			tried++
			tasks += min(1, int(t.Exit))
		case t.Exit > 0:
			reductions++
		}
	}
	text := f.Job + " is fit for volunteers"
	switch {
	case tasks == 1:
		text += fmt.Sprintf(", but 1 of %d tried tasks ended with an error of its own", tried)
	case tasks > 1:
		text += fmt.Sprintf(", but %d of %d tried tasks ended with errors of their own", tasks, tried)
	case reductions > 0:
		text += ", but its reduction ended with an error of its own"
	}
	return text + "."
}

// showRuns says how sure it is that results are the same everywhere.
func (f *fitness) showRuns(a *app, samples, reductions []*trial.Sample) {
	if f.Platform != "" {
		f.showNative(a)
		return
	}
	text := "The same bytes and work each time, on " + strings.Join(engineList(samples), " and ")
	if len(reductions) > 0 {
		text += "; so are the reduction's"
	}
	if slices.ContainsFunc(samples, func(s *trial.Sample) bool {
		return slices.ContainsFunc(s.Runs, func(r trial.Run) bool { return r.Restarted })
	}) {
		text += "; and after a restart from a checkpoint"
	}
	long := 0
	for _, s := range samples {
		if s.Runs[0].Work > trial.InterpreterWork {
			long++
		}
	}
	if long > 0 && slices.Contains(sandbox.Engines(), sandbox.EngineInterpreter) {
		which := fmt.Sprintf("%d of them", long)
		if long == len(samples) {
			which = "them"
		}
		text += fmt.Sprintf(". The interpreter did not run %s, because it is 70 times slower", which)
	}
	a.Item("results", "%s.", text)
}

// showCosts says what a task and the whole job take.
func (f *fitness) showCosts(a *app) {
	work, unit := func(v float64) string { return quantity.WorkText(uint64(v)) }, "instructions"
	if f.Platform != "" {
		work, unit = func(v float64) string { return quantity.DurationText(time.Duration(v)) }, "work"
	}
	size := func(v float64) string { return quantity.BytesText(int64(v)) }
	took := func(v float64) string { return quantity.DurationText(toDuration(v)) }
	a.Table([]string{"  A TASK TAKES", "LEAST", "MEDIAN", "MOST", "LIMIT", "USED"}, [][]string{
		f.Work.row(unit, work),
		f.Seconds.row("time, here", took),
		f.memoryRow(),
		f.Output.row("output", size),
	})
	if !f.Fit {
		return // the rest is an estimate, and would be wrong
	}
	a.Say("")
	v, w := f.Volunteer, f.Whole
	fetches := fmt.Sprintf("fetches %s once", quantity.BytesText(v.Once))
	if v.EachTask > 0 {
		fetches += fmt.Sprintf(" and %s for a task", quantity.BytesText(v.EachTask))
	}
	a.Item("volunteers", "A machine must offer %s of memory to a task, as limits.memory says. Here a task held %s, all included. It %s.",
		mibText(v.MemoryMB), mibText(v.HeldMB), fetches)
	attempts := terminal.Plural(w.Attempts, "attempt")
	if f.bound {
		attempts = "about " + terminal.Plural(roughly(w.Attempts), "attempt") + " where all volunteers are honest"
	}
	a.Item("whole job", "%s, with all checks %s. They take about %s, %s of one core like this one, and earn %s credits.",
		terminal.Plural(f.Tasks, "task"), attempts, amountText(uint64(w.Work), f.Platform != ""), took(w.CoreSeconds), quantity.WorkText(uint64(w.Credits)))
}

// roughly keeps the first two digits of a forecast.
func roughly(n uint64) uint64 {
	unit := uint64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return (n + unit/2) / unit * unit
}

// memoryRow is the line about memory, which is not always measured.
func (f *fitness) memoryRow() []string {
	if f.MemoryMB == nil {
		return []string{"  memory", "-", "-", "not measured", mibText(f.Volunteer.MemoryMB), "-"}
	}
	return f.MemoryMB.row("memory", mibText)
}

// row is one line of the table of costs.
func (s spread) row(name string, text func(float64) string) []string {
	used := "-"
	if share := s.Most / s.Limit * 100; s.Limit > 0 && share > 0 && share < 0.1 {
		used = "< 0.1 %"
	} else if s.Limit > 0 {
		used = fmt.Sprintf("%.1f %%", share)
	}
	return []string{"  " + name, text(s.Least), text(s.Median), text(s.Most), text(s.Limit), used}
}

// programHints says what the program may gain by other flags of its compiler; of one that is not fit yet, only what may
// be the cause.
func programHints(file *publisher.JobFile, plan *publisher.Plan, f *fitness) (hints []string) {
	if cpython.IsScript(file.Program) {
		return scriptHints(file, f)
	}
	i := slices.IndexFunc(plan.Blobs, func(b publisher.Blob) bool { return b.Digest == plan.Spec.Program })
	if i < 0 {
		return nil
	}
	p, err := loadProgram(plan.Blobs[i].File, file.Limits.Memory)
	if err != nil || p.Platform().Native() {
		return nil // if the file has changed, a hint is not worth an error
	}
	code, err := wasm.Look(p.Module)
	if err != nil {
		return nil
	}
	if hint := unservedHint(wasm.ContractOf(plan.Spec.Meter).Unserved(p.Module, &p.Info)); hint != "" {
		hints = append(hints, hint)
	}
	if hint := heavyHint(plan.Blobs[i].File); hint != "" && !strings.Contains(strings.Join(f.Problems, ""), hint) {
		hints = append(hints, hint)
	}
	if hint := stackHint(code); hint != "" {
		hints = append(hints, hint)
	}
	if hint := vectorHint(code); hint != "" && f.Fit {
		hints = append(hints, hint)
	}
	return hints
}
