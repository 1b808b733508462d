package trial

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Thresholds for advice. Crossing them never makes a job unfit.
const (
	shortTask   Seconds = 20       // with shorter tasks, machines spend much of their time downloading
	goodTask    Seconds = 5 * 60   // on a machine like this one
	longTask    Seconds = 2 * 3600 // with longer tasks, closing a laptop loses a lot of work
	smallJob    Seconds = 10 * 60  // on one core; this machine finishes a smaller job sooner than volunteers
	longHang    Seconds = 3600     // the most that a hanging task should cost a volunteer
	worthSaving Seconds = 60       // longer tasks should survive an interruption

	slowMachine = 5        // many machines are this many times slower than this machine
	closeTo     = 0.7      // above this share of a limit, a task that was not sampled may exceed the limit
	largeOutput = 10 << 30 // bytes, for the whole job
	muchMemory  = 512      // MiB; few machines offer more to a task
)

// adviseOnLength points out a job that is very small, or tasks that are very short or very long.
func (f *Report) adviseOnLength(spec *task.JobSpec) {
	one, all := f.Seconds.Median, f.Whole.CoreSeconds/Seconds(publisher.Executions(spec.Check, spec.Count(0)))
	switch {
	case one == 0: // too short to measure
	case all < smallJob:
		f.Advice.addf("The whole job takes %s on one core. That is fine for a test, but this machine alone would finish it sooner than volunteers.", all)
	case one < shortTask:
		f.Advice.addf("Tasks are short: %s. Machines would spend much of their time downloading. %s", one, f.resize(spec))
	case one > longTask:
		f.Advice.addf("Tasks are long: %s here, and longer on most machines. A lot of work is lost when a machine is switched off. %s",
			one, f.resize(spec))
	}
}

// resize says how to change the split so that a task takes about goodTask.
func (f *Report) resize(spec *task.JobSpec) string {
	const fewestTasks = 20 // fewer would leave volunteers idle
	factor := min(float64(goodTask/f.Seconds.Median), max(1, float64(spec.Count(0))/fewestTasks))
	switch spec.Split.Kind {
	case task.SplitRange:
		if factor < 1 && spec.Split.Range.Step == 1 {
			return "Divide the work for each number in the range into smaller parts, and give each part its own number."
		}
		if !slices.ContainsFunc(spec.Args, func(a string) bool { return strings.Contains(a, "{to}") }) {
			return "Give each task more work: use a larger input, or process every number from {from} up to but excluding {to}, and raise split.range.step."
		}
		return fmt.Sprintf("Try split.range.step: %.0f.", oneDigit(float64(spec.Split.Range.Step)*factor, math.Round))
	case task.SplitLines:
		return fmt.Sprintf("Try split.lines.per_task: %.0f.", oneDigit(float64(spec.Split.Lines.PerTask-f.Plan.Header)*factor, math.Round))
	}
	if factor > 1 {
		return "Let each task try several combinations."
	}
	return "Split each combination across several tasks, for example by adding a parameter to split.grid."
}

// adviseOnLimits points out limits that are close to what tasks use, or so far above it that they protect nobody. It
// also points out very large or missing output.
func (f *Report) adviseOnLimits() {
	const risk = "Tasks outside this sample may need more, and would be stopped."
	add, work, seconds, output := f.Advice.addf, f.Work, f.Seconds, f.Output
	if work.Most > closeTo*work.Limit && work.Most <= work.Limit {
		add("A task's work comes close to limits.work: %s of %s. %s", work.Most, work.Limit, risk)
	}
	if work.Most > 0 {
		headroom := work.Limit / work.Most
		if hang := min(seconds.Limit, seconds.Most*Seconds(headroom)); hang > max(longHang, 50*seconds.Most) {
			add("limits.work is %.0f times what the tasks need. A task that hangs would keep a volunteer's machine busy for %s. Try limits.work: %s.",
				headroom, hang, oneDigit(work.Most*5, math.Ceil))
		}
	}
	if seconds.Most*slowMachine > seconds.Limit && seconds.Most <= seconds.Limit {
		add("A task takes %s here, and limits.wall is %s, so a machine %d times slower would time out. Raise the limit, or make tasks smaller.",
			seconds.Most, seconds.Limit, slowMachine)
	}
	if m := f.MemoryMB; m != nil && m.Most > closeTo*m.Limit {
		add("Memory comes close to limits.memory: %s of %s. %s", m.Most, m.Limit, risk)
	} else if m != nil && m.Limit >= muchMemory && m.Most*4 < m.Limit {
		add("Only machines that offer %s per task can run this job, but a task uses just %s. Lower limits.memory so that more machines qualify.", m.Limit, m.Most)
	}
	if output.Most > closeTo*output.Limit {
		add("Output comes close to limits.output: %s of %s. %s", output.Most, output.Limit, risk)
	}
	if f.Whole.OutputBytes > largeOutput {
		add("The results will total about %s. Write only what you need, in a compact form, or combine results with a reduction.", f.Whole.OutputBytes)
	}
	if output.Most == 0 {
		add("No task produced any output, so you would get only exit codes. Print the result, or write it to a file in /out.")
	}
}

// AdviseOnProgram reads the job's program, and adds advice on how to write or compile it. For an unfit job, it adds
// only advice that may explain the problems. An unreadable program gets no advice.
func (f *Report) AdviseOnProgram(file *publisher.JobFile) {
	if failed := WithErrors(f.Samples); len(failed) > 0 {
		f.Advice.add(strings.ReplaceAll(file.MissingAdvice(failed[0].First().Diagnostic, f.Plan.Spec.Setup), "\n", " "))
	}
	if f.Plan.Environment != nil {
		return
	}
	if software.IsScript(file.Program) {
		f.adviseOnScript(file)
		return
	}
	i := slices.IndexFunc(f.Plan.Blobs, func(b publisher.Blob) bool { return b.Digest == f.Program })
	if i < 0 {
		return
	}
	path := f.Plan.Blobs[i].File
	p, err := publisher.BuildProgram(path, file.Limits.Memory)
	if err != nil {
		return
	}
	b, err := Inspect(path, p.Under(wasm.ContractOf(f.Plan.Spec.Meter)))
	if err != nil {
		return
	}
	if strings.Contains(strings.Join(f.Problems, ""), b.heavyHint) {
		b.heavyHint = ""
	}
	f.Advice.add(b.unservedHint, b.heavyHint, b.stackHint)
	if f.Fit {
		f.Advice.add(b.vectorHint)
	}
}

// adviseOnScript explains a missing file, and suggests checkpoints for long tasks.
func (f *Report) adviseOnScript(file *publisher.JobFile) {
	if slices.ContainsFunc(f.Tried, func(t Tried) bool { return strings.Contains(t.Stderr, "FileNotFoundError") }) {
		f.Advice.add("Tasks can see only the files listed in the job file, as in inputs: [data.csv].")
	}
	if source, err := os.ReadFile(software.Local(file.Dir, file.Program)); err == nil && f.Fit && f.Seconds.Most >= worthSaving && !DefinesSteps.Match(source) {
		f.Advice.addf("An interrupted task restarts from the beginning. To make it resumable, %s.", HowToSaveScript)
	}
}

// ImageAdvice returns advice on how a command in a container image ended.
func ImageAdvice(o *sandbox.Outcome, stderr string, isEnvironment bool) (advice Remarks) {
	if o.Exit != 0 && isEnvironment {
		advice.add(environments.Advice(stderr))
	} else if o.Exit != 0 {
		advice.add(image.Advice(stderr))
	}
	if o.Left > 0 {
		advice.add("The command left processes running, which were killed when it exited. Make it wait for any process whose results you need.")
	}
	return advice
}
