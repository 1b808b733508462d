package main

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/sandbox"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// fitness is what sheaf app check found out, as --json prints it.
type fitness struct {
	OK        bool        `json:"ok"`     // fit for volunteers, and no task that was tried ended with an error
	Fit       bool        `json:"fit"`    // fit for volunteers
	Errors    int         `json:"errors"` // tasks that were tried, reductions included, and ended with an error of their own
	Job       string      `json:"job"`
	Project   string      `json:"project"`
	Program   task.Digest `json:"program"`
	Platform  string      `json:"platform,omitempty"` // of a native program; its work is nanoseconds of processor time
	Tasks     uint64      `json:"tasks"`              // of the whole job
	Tried     []tried     `json:"tried"`
	Work      spread      `json:"work"` // of a task, as are the next four; counted instructions
	Seconds   spread      `json:"seconds"`
	MemoryMB  *spread     `json:"memory_mb"` // nil where it was not measured, as of native programs that end at once
	Output    spread      `json:"output_bytes"`
	Volunteer needs       `json:"volunteer"`
	Whole     whole       `json:"whole"`
	Problems  []string    `json:"problems"` // why it is not fit, and what to change
	Advice    []string    `json:"advice"`

	bound    bool   // how often tasks are computed is a forecast
	header   uint32 // lines that each task has besides its own
	compared bool   // a program says whether results are equal
}

// tried is one task that was run.
type tried struct {
	Level     uint8       `json:"level"`
	Task      uint64      `json:"task"`
	Exit      task.Exit   `json:"exit"`
	Ended     string      `json:"ended"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	MemoryMB  *float64    `json:"memory_mb"` // nil where it was not measured
	ProcessMB float64     `json:"process_mb"`
	Seconds   float64     `json:"seconds"`
	Stderr    string      `json:"stderr,omitempty"`
	Runs      []triedOnce `json:"runs"`
}

// triedOnce is one run of a task.
type triedOnce struct {
	Engine    string      `json:"engine"`
	Exit      task.Exit   `json:"exit"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	Seconds   float64     `json:"seconds"`
	Restarted bool        `json:"restarted,omitempty"` // it went on from a checkpoint
	Error     string      `json:"error,omitempty"`
}

// spread is what tasks take of something, and what they may take.
type spread struct {
	Least  float64 `json:"least"`
	Median float64 `json:"median"`
	Most   float64 `json:"most"`
	Limit  float64 `json:"limit"`
}

// needs is what a volunteer's machine must have.
type needs struct {
	MemoryMB  float64 `json:"memory_mb"`     // it must offer so much to a task
	HeldMB    float64 `json:"held_mb"`       // a task's process held so much here, all included
	Once      int64   `json:"download_once"` // bytes, for all its tasks together
	EachTask  int64   `json:"download_each"` // bytes
	TaskBytes int64   `json:"upload_each"`   // bytes
}

// whole is an estimate for the whole job, its reduction included.
type whole struct {
	Work        float64 `json:"work"` // counted instructions, of all attempts
	CoreSeconds float64 `json:"core_seconds"`
	Attempts    uint64  `json:"attempts"`
	Credits     float64 `json:"credits"`
	OutputBytes float64 `json:"output_bytes"` // of accepted results
}

// judge says what the runs of a job's tasks mean.
func judge(plan *publisher.Plan, samples, reductions []*trial.Sample) *fitness {
	spec := &plan.Spec
	f := &fitness{
		Job: spec.Name, Project: plan.Project, Program: spec.Program, Platform: task.PlatformOf(spec.Meter).String(), Tasks: spec.Count(0), Problems: []string{}, Advice: []string{},
		bound: spec.Check.Bound > 0, compared: spec.Compare != nil, header: plan.Header,
	}
	for _, s := range slices.Concat(samples, reductions) {
		f.Tried = append(f.Tried, describe(s))
	}
	f.measure(spec, samples)
	f.estimate(plan, samples, reductions)
	f.Problems = append(f.Problems, problems(samples, spec.Limits, "limits")...)
	if spec.Reduce != nil {
		if reads := float64(spec.Reduce.FanIn) * f.Output.Most; reads > float64(sandbox.MaxInputBytes) {
			f.Problems = append(f.Problems, fmt.Sprintf("The reduction: the outputs of %d tasks have %s, and one task may read %s. Lower reduce.fan_in, or write less.",
				spec.Reduce.FanIn, quantity.BytesText(int64(reads)), quantity.BytesText(sandbox.MaxInputBytes)))
		}
		f.Problems = append(f.Problems, problems(reductions, spec.Reduce.Limits, "reduce.limits")...)
	}
	if errors, all := ownErrors(samples); all {
		f.Problems = append(f.Problems, errors)
	}
	f.Fit = len(f.Problems) == 0
	f.Errors = len(endedWithError(samples)) + len(endedWithError(reductions))
	f.OK = f.Fit && f.Errors == 0
	f.Advice = append(f.Advice, imageHints(spec, slices.Concat(samples, reductions))...)
	f.Advice = append(f.Advice, hints(f, spec, samples, reductions)...)
	return f
}

func describe(s *trial.Sample) tried {
	t := tried{Level: s.Level, Task: s.Index, Ended: "no result", Seconds: seconds(s.CPU())}
	if r := s.First(); r != nil {
		t.Exit, t.Ended, t.Work, t.Output, t.Stderr = r.Exit, r.Exit.String(), r.Work, r.Outputs.Digest(), r.Diagnostic
		t.ProcessMB = mebibytes(r.Resident)
		if measured(r) {
			memory := mebibytes(r.Memory)
			t.MemoryMB = &memory
		}
	}
	for _, r := range s.Runs {
		once := triedOnce{Engine: r.On(), Exit: r.Exit, Work: r.Work, Seconds: seconds(r.CPU), Restarted: r.Restarted}
		if r.Err != nil {
			once.Error = r.Err.Error()
		} else {
			once.Output = r.Outputs.Digest()
		}
		t.Runs = append(t.Runs, once)
	}
	return t
}

// measured reports whether it is known how much memory a run took: nobody saw that of a native program which ended at
// once.
func measured(r *trial.Run) bool { return !r.Native || r.Memory > 0 }

func seconds(d time.Duration) float64 { return d.Round(time.Millisecond).Seconds() }

// spreadOf is what the samples that have a result take of something.
func spreadOf(samples []*trial.Sample, limit float64, of func(*trial.Sample, *trial.Run) float64) spread {
	var list []float64
	for _, s := range samples {
		if r := s.First(); r != nil {
			list = append(list, of(s, r))
		}
	}
	if len(list) == 0 {
		return spread{Limit: limit}
	}
	slices.Sort(list)
	return spread{list[0], list[len(list)/2], list[len(list)-1], limit}
}

func (f *fitness) measure(spec *task.JobSpec, samples []*trial.Sample) {
	l := spec.Limits
	f.Work = spreadOf(samples, float64(l.Work), func(_ *trial.Sample, r *trial.Run) float64 { return float64(r.Work) })
	f.Seconds = spreadOf(samples, float64(l.Wall)/1000, func(s *trial.Sample, _ *trial.Run) float64 { return seconds(s.CPU()) })
	seen := slices.DeleteFunc(slices.Clone(samples), func(s *trial.Sample) bool { return s.First() == nil || !measured(s.First()) })
	if len(seen) > 0 {
		memory := spreadOf(seen, mebibytes(l.Memory), func(_ *trial.Sample, r *trial.Run) float64 { return mebibytes(r.Memory) })
		f.MemoryMB = &memory
	}
	f.Output = spreadOf(samples, float64(l.Output), func(_ *trial.Sample, r *trial.Run) float64 { return float64(r.Outputs.Size()) })
}

// estimate goes from the samples to the whole job, as if all tasks were like them.
func (f *fitness) estimate(plan *publisher.Plan, samples, reductions []*trial.Sample) {
	spec := &plan.Spec
	f.Volunteer.MemoryMB = mebibytes(spec.Limits.Memory)
	for _, b := range plan.Blobs {
		if b.Digest == spec.Program || spec.Reduce != nil && b.Digest == spec.Reduce.Program {
			f.Volunteer.Once += b.Size
		}
	}
	if spec.Image != nil {
		for _, l := range spec.Image.Layers {
			f.Volunteer.Once += l.Size
		}
	}
	shared := int64(0)
	for _, s := range samples {
		if r := s.First(); r != nil {
			f.Volunteer.HeldMB = max(f.Volunteer.HeldMB, mebibytes(r.Resident))
			f.Volunteer.EachTask = max(f.Volunteer.EachTask, s.Own)
			f.Volunteer.TaskBytes = max(f.Volunteer.TaskBytes, r.Outputs.Size())
			shared = max(shared, r.Fetched-s.Own)
		}
	}
	f.Volunteer.Once += shared
	f.Whole.add(samples, spec.Count(0), spec.CheckOf(0))
	for level := uint8(1); level < spec.Levels() && len(reductions) > 0; level++ {
		f.Whole.add(reductions[:1], spec.Count(level), spec.CheckOf(level))
	}
}

// add counts so many tasks that are like the samples on average.
func (w *whole) add(samples []*trial.Sample, tasks uint64, check task.Check) {
	var n, work, cpu, credit, output float64
	for _, s := range samples {
		if r := s.First(); r != nil {
			n++
			work += float64(r.Work)
			cpu += s.CPU().Seconds()
			credit += float64(validation.Credit(r.Work))
			output += float64(r.Outputs.Size())
		}
	}
	if n == 0 {
		return
	}
	attempts := float64(tasks) * publisher.Executions(check, tasks)
	w.Attempts += uint64(math.Round(attempts))
	w.Work += work / n * attempts
	w.CoreSeconds += cpu / n * attempts
	w.Credits += credit / n * attempts
	w.OutputBytes += output / n * float64(tasks)
}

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
