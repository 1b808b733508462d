package main

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
)

// problems says what makes tasks unfit for volunteers, and what to change; each thing once, with the tasks that it is
// about. key is where their limits are in the job file.
func problems(samples []*trial.Sample, l task.Limits, key string) []string {
	var reasons []string
	about := map[string][]*trial.Sample{}
	for _, s := range samples {
		for _, why := range faults(s, l, key) {
			if about[why] == nil {
				reasons = append(reasons, why)
			}
			about[why] = append(about[why], s)
		}
	}
	texts := make([]string, len(reasons))
	for i, why := range reasons {
		texts[i] = subject(about[why], len(samples)) + ": " + why
	}
	if text := needed(samples, key); text != "" {
		texts = append(texts, text)
	}
	return texts
}

// needed says how much work was missing, or "" where no limit stopped a task.
func needed(samples []*trial.Sample, key string) string {
	for _, s := range samples {
		if r := s.First(); s.Level > 0 || r == nil || r.Exit != task.ExitWorkLimit {
			continue
		}
		if s.Needs > 0 {
			return fmt.Sprintf("Task %d: it ends after %s. Others may need more; try %s.work: %s.",
				s.Index, amountText(s.Needs, s.First().Native), key, quantity.WorkText(roundUp(float64(s.Needs)*2)))
		}
		return fmt.Sprintf("Task %d: it did not end with a much higher limit, either. Look for a loop without an end.", s.Index)
	}
	return ""
}

// subject names tasks of one level, of so many that were tried.
func subject(samples []*trial.Sample, all int) string {
	if samples[0].Level > 0 {
		return "The reduction"
	}
	if len(samples) == all && all > 1 {
		return fmt.Sprintf("All %d tasks that were tried", all)
	}
	numbers := make([]string, len(samples))
	for i, s := range samples {
		numbers[i] = fmt.Sprint(s.Index)
	}
	if len(numbers) == 1 {
		return "Task " + numbers[0]
	}
	return "Tasks " + strings.Join(numbers[:len(numbers)-1], ", ") + " and " + numbers[len(numbers)-1]
}

// faults is what is wrong with one task.
func faults(s *trial.Sample, l task.Limits, key string) (list []string) {
	for _, r := range s.Runs {
		if why := failed(r, l, key); why != "" && !slices.Contains(list, why) {
			list = append(list, why)
		}
	}
	first := s.First()
	if first == nil && len(list) == 0 {
		return []string{fmt.Sprintf("could not be run: %v.", s.Runs[0].Err)}
	}
	if first == nil {
		return list
	}
	if s.Refused != "" {
		list = append(list, fmt.Sprintf("has a result that the job's own proof program refuses: %s. So every volunteer's would be refused.", strings.TrimSpace(s.Refused)))
	}
	for _, r := range s.Runs {
		if why := differs(*first, r); why != "" {
			list = append(list, why)
			break // one difference is enough to look for its cause
		}
	}
	if first.Exit == task.ExitWorkLimit {
		why := fmt.Sprintf("stopped at %s, by %s.work.", amountText(l.Work, first.Native), key)
		if s.Level > 0 { // of others, needed says what to do
			why += " Raise that, or make tasks smaller."
		}
		return append(list, why)
	}
	if why := stopped(first, l, key); why != "" {
		list = append(list, why)
	}
	return list
}

// failed says why a run has no result, where that is the job's fault.
func failed(r trial.Run, l task.Limits, key string) string {
	switch {
	case r.Err == nil:
		return ""
	case errors.Is(r.Err, sandbox.ErrEngine) && r.Engine == sandbox.EngineInterpreter:
		return "" // it nests fewer calls than any other engine; few machines have no better one
	case errors.Is(r.Err, sandbox.ErrWallLimit):
		return fmt.Sprintf("ran longer than %s.wall allows, %s. Make tasks smaller, or raise that limit; many machines are slower than this one.",
			key, quantity.DurationText(time.Duration(l.Wall)*time.Millisecond))
	}
	return fmt.Sprintf("could not be run on %s: %v.", r.On(), r.Err)
}

// differs says what two runs of the same task do not agree about.
func differs(a, b trial.Run) string {
	if b.Err != nil || b.Equal || a.Exit == b.Exit && (a.Work == b.Work || a.Native) && a.Outputs.Digest() == b.Outputs.Digest() {
		return ""
	}
	if b.Differs != "" {
		return fmt.Sprintf("ran two times, and the results are not equal, as the comparison that the job asks for says: %s. So volunteers' results would not agree.", strings.TrimSpace(b.Differs))
	}
	if a.Native {
		return differsNative(a, b)
	}
	who := fmt.Sprintf("on %s and on %s", a.Engine, b.Engine)
	if a.Engine == b.Engine {
		who = fmt.Sprintf("two times on %s", a.Engine)
	}
	if b.Restarted {
		who = fmt.Sprintf("on %s, and on %s from a checkpoint", a.Engine, b.Engine)
	}
	const never = "So volunteers' results would not agree. "
	switch {
	case a.Exit != b.Exit:
		return fmt.Sprintf("ran %s, and ended in different ways: %s, and %s. %sBound how deep functions call themselves.", who, a.Exit, b.Exit, never)
	case a.Outputs.Digest() != b.Outputs.Digest():
		return fmt.Sprintf("ran %s, and left different bytes in %s. %sThe usual cause is a NaN that is printed or stored: "+
			"test with isnan, and write a fixed text.", who, differentFile(a.Outputs, b.Outputs), never)
	}
	return fmt.Sprintf("ran %s with the same output, but %d and %d instructions were counted. %sPlease report it, with the program.", who, a.Work, b.Work, never)
}

// differentFile names the first output that two lists do not share.
func differentFile(a, b task.OutputList) string {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return a[i].Name
		}
	}
	if len(a) > len(b) {
		return a[len(b)].Name
	}
	return b[len(a)].Name
}

// stopped says why the sandbox ended a program, and what helps.
func stopped(r *trial.Run, l task.Limits, key string) string {
	full := ""
	if r.Memory+r.Memory/8 > l.Memory {
		full = fmt.Sprintf(" It had nearly all of the memory that %s.memory allows, %s: more may be all that it lacks.", key, quantity.BytesText(int64(l.Memory)))
	}
	said := wrote(r)
	switch r.Exit {
	case task.ExitOutputLimit:
		return fmt.Sprintf("stopped because it wrote more than %s. Raise %s.output, or write less.", quantity.BytesText(int64(l.Output)), key)
	case task.ExitStackOverflow:
		return "calls nest too deeply. Bound how deep functions call themselves, and keep large arrays off the stack." + said
	case task.ExitUnreachable:
		return "gave up (abort, a failed assertion, a panic)." + said + full
	case task.ExitMemoryBounds:
		stack := " A stack that is too small ends so, too: give it more with -Wl,-z,stack-size=, and keep large arrays off it."
		if r.Native {
			stack = " A stack that overflows ends so, too: keep large arrays off it."
		}
		return "used memory that the program does not have, as by a wrong pointer, or malloc's NULL." + stack + said + full
	case task.ExitIndirectType, task.ExitTableBounds:
		return "called a function by a wrong pointer, or as one of another type: look for casts of function pointers, " +
			"and for functions that are used without being declared." + said
	case task.ExitBadOutput:
		return "made a file whose name not every system can hold (" + lastLine(r.Diagnostic) + "). Use plain names under /out."
	case task.ExitBadCode:
		return "ended with an exit code above 63. Use 1 to 63 for errors." + said
	}
	if r.Exit.Trap() {
		return "stopped (" + strings.TrimPrefix(r.Exit.String(), "trap: ") + ")." + said
	}
	return ""
}

// lastLine is where the sandbox says which name it refused.
func lastLine(diagnostic string) string {
	text := strings.TrimSpace(diagnostic)
	return terminal.Printable(text[strings.LastIndexByte(text, '\n')+1:])
}

// wrote quotes what a program wrote to standard error, or is "".
func wrote(r *trial.Run) string {
	text := errorEnd(r.Diagnostic, len(r.Diagnostic) < maxErrorRead)
	if text == "" {
		return ""
	}
	return " It wrote: " + strings.TrimRight(text, ".") + "."
}

// maxErrorLines is how many lines of a standard error are quoted.
const maxErrorLines = 3

// lastFrame matches the end of a traceback of Python's: the file, the line, and the exception.
var lastFrame = regexp.MustCompile(`  File "(.+)", line (\d+).*\n(?:    .*\n)*(\S.*)\s*$`)

// errorEnd is the last lines of a program's standard error that say something: there it says why it gave up. Of text
// that is not whole, the end is not known, and the first such line must do.
func errorEnd(text string, whole bool) string {
	if before, _, found := strings.Cut(text, "\n\ngoroutine "); found {
		text, whole = before, true // where a Go program was comes after why
	}
	if m := lastFrame.FindStringSubmatch(text); m != nil && whole {
		text = fmt.Sprintf("%s:%s: %s", strings.TrimPrefix(m[1], "/in/"), m[2], m[3])
	}
	var lines []string
	for line := range strings.Lines(text) {
		line = terminal.Printable(strings.TrimSpace(line))
		if len(line) > maxErrorText {
			line = strings.ToValidUTF8(line[:maxErrorText], "") + "…"
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	if !whole {
		return lines[0]
	}
	last := len(lines) - 1
	words := lines[last]
	for i := last - 1; i >= 0 && last-i < maxErrorLines && len(lines[i])+len(words) < maxErrorText; i-- {
		words = lines[i] + " / " + words
	}
	return words
}

// What advice goes by. None of it makes a job unfit.
const (
	shortTask   = 20 * time.Second // below, machines spend a good part of their time on fetching
	goodTask    = 5 * time.Minute  // on a machine such as this one
	longTask    = 2 * time.Hour    // above, much is lost with a laptop that is closed
	smallJob    = 10 * time.Minute // of one core: this machine alone is done sooner
	slowMachine = 5                // times slower than this one, as many are
	closeTo     = 0.7              // of a limit: a task that was not tried may go beyond it
	largeOutput = 10 << 30         // bytes of a whole job
	muchMemory  = 512              // MiB: few machines offer more to a task
	idleHang    = time.Hour        // that a task which hangs may cost a volunteer
)

// hints is what could be better about a job of which the samples ran.
func hints(f *fitness, spec *task.JobSpec, samples, reductions []*trial.Sample) (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if errors, all := ownErrors(samples); errors != "" && !all {
		add("%s", errors)
	}
	if errors, _ := ownErrors(reductions); errors != "" {
		add("%s It got only the output of the tasks that were tried.", errors)
	}
	if !f.Fit {
		return list // first things first
	}
	if text := lengthAdvice(f, spec); text != "" {
		add("%s", text)
	}
	list = append(list, limitAdvice(f)...)
	if f.Whole.OutputBytes > largeOutput {
		add("All results together take about %s. Write only what you need, in a compact form, or combine results with a reduction.",
			quantity.BytesText(int64(f.Whole.OutputBytes)))
	}
	if f.Output.Most == 0 {
		add("No task had any output, so you would learn only how each ended. Print the result, or write it to a file in /out.")
	}
	return list
}

// ownErrors tells of tasks whose program ended with an error of its own, and whether all did. It is a result, and may
// be meant.
func ownErrors(samples []*trial.Sample) (text string, all bool) {
	ended := endedWithError(samples)
	if len(ended) == 0 {
		return "", false
	}
	text = fmt.Sprintf("%s: the program ended with an error of its own, %s.", subject(ended, len(samples)), ended[0].First().Exit)
	return text + wrote(ended[0].First()), len(ended) == len(samples)
}

// endedWithError are the samples whose program ended with an error of its own.
func endedWithError(samples []*trial.Sample) []*trial.Sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s *trial.Sample) bool {
		r := s.First()
		return r == nil || r.Exit == 0 || r.Exit.Trap()
	})
}

// lengthAdvice is about how much is in a task.
func lengthAdvice(f *fitness, spec *task.JobSpec) string {
	one, all := toDuration(f.Seconds.Median), toDuration(f.Whole.CoreSeconds/publisher.Executions(spec.Check, spec.Count(0)))
	switch {
	case one == 0:
		return ""
	case all < smallJob:
		return fmt.Sprintf("The whole job takes %s on one core. That is fine for a test, but this machine alone would finish it sooner than volunteers.",
			quantity.DurationText(all))
	case one < shortTask:
		return fmt.Sprintf("Tasks are short: %s. Machines would spend much of their time downloading. %s", quantity.DurationText(one), f.resize(spec, goodTask.Seconds()/one.Seconds()))
	case one > longTask:
		return fmt.Sprintf("Tasks are long: %s here, and longer on most machines. Much work is lost when a machine is switched off. %s",
			quantity.DurationText(one), f.resize(spec, goodTask.Seconds()/one.Seconds()))
	}
	return ""
}

// resize says how to put so many times as much into a task.
func (f *fitness) resize(spec *task.JobSpec, factor float64) string {
	count := float64(spec.Count(0))
	factor = min(factor, max(1, count/20)) // fewer tasks than that leave volunteers idle
	round := func(v float64) float64 {
		unit := math.Pow(10, math.Floor(math.Log10(max(1, v))))
		return max(1, math.Round(v/unit)*unit)
	}
	switch spec.Split.Kind {
	case task.SplitRange:
		if factor < 1 && spec.Split.Range.Step == 1 {
			return "Cut what one number stands for into parts, and give each a number."
		}
		if !slices.ContainsFunc(spec.Args, func(a string) bool { return strings.Contains(a, "{to}") }) {
			return "Let each do more: a larger input, or all numbers from {from} to below {to}, as many as split.range.step says."
		}
		return fmt.Sprintf("Try split.range.step: %.0f.", round(float64(spec.Split.Range.Step)*factor))
	case task.SplitLines:
		return fmt.Sprintf("Try split.lines.per_task: %.0f.", round(float64(spec.Split.Lines.PerTask-f.header)*factor))
	}
	if factor > 1 {
		return "Let each task try several combinations."
	}
	return "Let each task do a part of a combination, as by one more parameter in split.grid."
}

// limitAdvice is about limits that are close to what tasks take, or so far from it that they protect nobody.
func limitAdvice(f *fitness) (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	const other = "A task that was not tried may need more, and would be stopped."
	if f.Work.Most > closeTo*f.Work.Limit && f.Work.Most <= f.Work.Limit {
		add("Work comes close to limits.work: %s of %s. %s", quantity.WorkText(uint64(f.Work.Most)), quantity.WorkText(uint64(f.Work.Limit)), other)
	}
	if f.Work.Most > 0 {
		hang := min(f.Seconds.Limit, f.Seconds.Most*f.Work.Limit/f.Work.Most)
		if hang > idleHang.Seconds() && hang > 50*f.Seconds.Most {
			add("limits.work is %.0f times what tasks take. One that hangs would keep a volunteer's machine busy for %s. Try limits.work: %s.",
				f.Work.Limit/f.Work.Most, quantity.DurationText(toDuration(hang)), quantity.WorkText(roundUp(f.Work.Most*5)))
		}
	}
	if f.Seconds.Most*slowMachine > f.Seconds.Limit && f.Seconds.Most <= f.Seconds.Limit {
		add("A task takes %s here, and limits.wall is %s: a machine that is %d times slower would not finish one. Raise it, or make tasks smaller.",
			quantity.DurationText(toDuration(f.Seconds.Most)), quantity.DurationText(toDuration(f.Seconds.Limit)), slowMachine)
	}
	if m := f.MemoryMB; m != nil && m.Most > closeTo*m.Limit {
		add("Memory comes close to limits.memory: %s of %s. %s", mibText(m.Most), mibText(m.Limit), other)
	} else if m != nil && m.Limit >= muchMemory && m.Most*4 < m.Limit {
		add("Only machines that offer %s to a task may compute this, and it takes %s. Lower limits.memory, and more will.",
			mibText(m.Limit), mibText(m.Most))
	}
	if f.Output.Most > closeTo*f.Output.Limit {
		add("Output comes close to limits.output: %s of %s. %s", quantity.BytesText(int64(f.Output.Most)), quantity.BytesText(int64(f.Output.Limit)), other)
	}
	return list
}

func toDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// mibText is a size that is known in MiB.
func mibText(mib float64) string { return quantity.BytesText(int64(mib * (1 << 20))) }

// roundUp gives the next number with a single digit that is not zero.
func roundUp(v float64) uint64 {
	unit := math.Pow(10, math.Floor(math.Log10(max(1, v))))
	return uint64(math.Ceil(v/unit) * unit)
}
