package trial

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// findProblems records what makes the job unfit for volunteers. A program's own error is a valid result and may be
// intended, so it is a problem only if every sampled task has one.
func (f *Report) findProblems(spec *task.JobSpec) {
	f.Problems.add(limits{spec.Limits, "limits"}.problems(f.Samples)...)
	f.Problems.add(unmatchedResults(spec.Setup.Space(), f.Samples)...)
	f.adviseOnWorkspace(spec.Setup.Space())
	if r := spec.Reduce; r != nil {
		if reads, most := Bytes(r.FanIn)*f.Output.Most, Bytes(sandbox.MaxInputBytes); reads > most {
			f.Problems.addf("The reduction: the outputs of %d tasks total %s, but one task can read at most %s. Lower reduce.fan_in, or write less output.", r.FanIn, reads, most)
		}
		f.Problems.add(limits{r.Limits, "reduce.limits"}.problems(f.Reductions)...)
	}
	if text := ownErrors(f.Samples); len(WithErrors(f.Samples)) == len(f.Samples) {
		f.Problems.add(text)
	} else {
		f.Advice.add(text)
	}
	if text := ownErrors(f.Reductions); text != "" {
		f.Advice.addf("%s The reduction received only the output of the sampled tasks.", text)
	}
}

// ownErrors describes the samples whose program exited with an error code, or returns "" if there are none.
func ownErrors(samples []*Sample) string {
	failed := WithErrors(samples)
	if len(failed) == 0 {
		return ""
	}
	r := failed[0].First()
	return fmt.Sprintf("%s: the program exited with an error (%s).", subject(failed, len(samples)), r.Exit) + r.quoteStderr()
}

// WithErrors returns the samples whose program exited with an error code, as opposed to being stopped by the sandbox.
func WithErrors(samples []*Sample) []*Sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s *Sample) bool {
		r := s.First()
		return r == nil || r.Exit == 0 || r.Exit.Trap()
	})
}

// limits are the limits of the tasks or of the reduction, with their key in the job file.
type limits struct {
	task.Limits
	key string
}

// problems explains what is wrong with the samples, and what to change. Each problem appears once, and names the tasks
// that have it.
func (l limits) problems(samples []*Sample) (list Remarks) {
	affected := map[string][]*Sample{}
	for _, s := range samples {
		for _, why := range l.faults(s) {
			list.add(why)
			affected[why] = append(affected[why], s)
		}
	}
	for i, why := range list {
		list[i] = subject(affected[why], len(samples)) + ": " + why
	}
	list.add(missingWork(samples))
	return list
}

// missingWork suggests a work limit for the first task that reached the current limit. It returns "" if no task did.
func missingWork(samples []*Sample) string {
	for _, s := range samples {
		if r := s.First(); s.Level > 0 || r == nil || r.Exit != task.ExitWorkLimit {
			continue
		}
		if s.Needs > 0 {
			return fmt.Sprintf("Task %d: needs %s to finish. Other tasks may need more; try limits.work: %s.",
				s.Index, overrun.WorkText(s.Needs, s.First().Native), oneDigit(Work(s.Needs)*2, math.Ceil))
		}
		return fmt.Sprintf("Task %d: did not finish even with a much higher limit. Look for an infinite loop.", s.Index)
	}
	return ""
}

// subject names tasks at the start of a sentence. all is the number of tasks that were tried at their level.
func subject(samples []*Sample, all int) string {
	if samples[0].Level > 0 {
		return "The reduction"
	}
	if len(samples) == all && all > 1 {
		return fmt.Sprintf("All %d sampled tasks", all)
	}
	var numbers []string
	for _, s := range samples {
		numbers = append(numbers, fmt.Sprint(s.Index))
	}
	last := len(numbers) - 1
	if last == 0 {
		return "Task " + numbers[0]
	}
	return "Tasks " + strings.Join(numbers[:last], ", ") + " and " + numbers[last]
}

// faults returns everything that is wrong with one task.
func (l limits) faults(s *Sample) (list Remarks) {
	for _, r := range s.Runs {
		list.add(l.whyNoOutcome(r))
	}
	first := s.First()
	if first == nil {
		if list == nil {
			list.addf("could not be run: %v.", s.Runs[0].Err)
		}
		return list
	}
	if s.Refused != "" {
		list.addf("the job's own proof program rejects the result: %s. The proof program would reject every volunteer's result too.", strings.TrimSpace(s.Refused))
	}
	for _, r := range s.Runs {
		if why := difference(*first, r); why != "" {
			list.add(why)
			break // one difference is enough to start looking for the cause
		}
	}
	why := l.whyStopped(first)
	if first.Exit == task.ExitWorkLimit && s.Level > 0 { // missingWork gives the remedy for level 0
		why += " Raise that limit, or make tasks smaller."
	}
	list.add(why)
	return list
}

// whyNoOutcome explains a run's error. It returns "" if there is no error, or if the job is not to blame.
func (l limits) whyNoOutcome(r Run) string {
	switch {
	case r.Err == nil:
		return ""
	case errors.Is(r.Err, sandbox.ErrEngine) && r.Engine == sandbox.EngineInterpreter:
		return "" // the interpreter has the smallest call stack, and few machines depend on it
	case errors.Is(r.Err, sandbox.ErrCheckpoint) && r.Native:
		return fmt.Sprintf("failed when it was interrupted and resumed (%v). %s", r.Err, notResumable)
	case errors.Is(r.Err, sandbox.ErrWallLimit):
		return fmt.Sprintf("exceeded %s.wall (%s). Make tasks smaller, or raise that limit; many machines are slower than this one.",
			l.key, quantity.DurationText(time.Duration(l.Wall)*time.Millisecond))
	}
	return fmt.Sprintf("could not be run on %s: %v.", r.On(), r.Err)
}

// difference describes how two runs of the same task disagree, or returns "" if they agree.
func difference(a, b Run) string {
	sameOutput := a.Outputs.Digest() == b.Outputs.Digest()
	if b.Err != nil || b.Equal || a.Exit == b.Exit && (a.Work == b.Work || a.Native) && sameOutput {
		return ""
	}
	if b.Differs != "" {
		return fmt.Sprintf("ran twice, and the job's comparison found that the results differ: %s. Volunteers' results would not agree.", strings.TrimSpace(b.Differs))
	}
	how := fmt.Sprintf("on %s and on %s", a.Engine, b.Engine)
	forExit := "Limit the recursion depth."
	forOutput := "The usual cause is printing or storing a NaN: check with isnan, and write a fixed string instead."
	switch {
	case a.Native && b.Restarted:
		how, forExit = "once without and once with an interruption", notResumable
		forOutput = suggestResults(a.Outputs, b.Outputs) + notResumable
	case a.Native:
		how, forExit, forOutput = "twice", nativeCauses, suggestResults(a.Outputs, b.Outputs)+nativeCauses
	case b.Restarted:
		how = fmt.Sprintf("on %s, and on %s from a checkpoint", a.Engine, b.Engine)
	case a.Engine == b.Engine:
		how = fmt.Sprintf("twice on %s", a.Engine)
	}
	switch {
	case a.Exit != b.Exit:
		return fmt.Sprintf("ran %s, and exited differently: %s versus %s. Volunteers' results would not agree. %s", how, a.Exit, b.Exit, forExit)
	case !sameOutput:
		return fmt.Sprintf("ran %s, and wrote different output to %s. Volunteers' results would not agree. %s", how, differentFile(a.Outputs, b.Outputs), forOutput)
	}
	return fmt.Sprintf("ran %s with the same output but different instruction counts, %d and %d. Volunteers' results would not agree. Please report this bug, and include the program.", how, a.Work, b.Work)
}

// notResumable is the advice for a native program whose result changes when it is interrupted.
const notResumable = "With checkpoint: files, the command runs again on the files that it had written, and with empty streams. " +
	"Make it continue exactly, set compare to allow small differences, or remove checkpoint."

// nativeCauses is the advice for a native program that is not deterministic.
const nativeCauses = "The usual causes are timestamps, random numbers, and threads that sum values in varying order; " +
	"seed the random number generator from an argument. If only the last digits differ, compare the results numerically by setting compare: {numeric: {rel: 1e-9}}."

// differentFile returns the name of the first output in which two unequal lists differ.
func differentFile(a, b task.OutputList) string {
	for i, file := range a {
		if i == len(b) || file != b[i] {
			return file.Name
		}
	}
	return b[len(a)].Name
}

// whyStopped explains why the sandbox stopped a program, and what helps. It returns "" if the program exited normally.
func (l limits) whyStopped(r *Run) string {
	full := ""
	if r.Memory+r.Memory/8 > l.Memory {
		full = fmt.Sprintf(" It used nearly all of %s.memory (%s), so it may just need more memory.", l.key, quantity.BytesText(l.Memory))
	}
	said := r.quoteStderr()
	switch r.Exit {
	case task.ExitWorkLimit:
		return fmt.Sprintf("stopped after %s, the limit set by %s.work.", overrun.WorkText(l.Work, r.Native), l.key)
	case task.ExitOutputLimit:
		return fmt.Sprintf("stopped because it wrote more than %s, or created more than %d files or directories. Raise %s.output, or write less.", quantity.BytesText(l.Output), task.MaxOutputFiles, l.key)
	case task.ExitStackOverflow:
		return "call stack overflow. Limit the recursion depth, and keep large arrays off the stack." + said
	case task.ExitUnreachable:
		return "aborted (a call to abort, a failed assertion or a panic)." + said + full
	case task.ExitMemoryBounds:
		stack := " A stack overflow can also cause this: enlarge the stack with -Wl,-z,stack-size=, and keep large arrays off the stack."
		if r.Native {
			stack = " A stack overflow can also cause this: keep large arrays off the stack."
		}
		return "accessed memory out of bounds, for example through an invalid pointer or a NULL returned by malloc." + stack + said + full
	case task.ExitIndirectType, task.ExitTableBounds:
		return "called a function through an invalid pointer or with the wrong signature: look for casts of function pointers, " +
			"and for functions that are used without being declared." + said
	case task.ExitBadOutput:
		lines := strings.Split(strings.TrimSpace(r.Diagnostic), "\n") // the sandbox names the file in the last line
		return "left a link, or a file whose name is not valid on every system (" + terminal.Printable(lines[len(lines)-1]) + "). Use regular files with plain names under /out."
	case task.ExitBadCode:
		return "exited with a code above 63. Use 1 to 63 for errors." + said
	}
	if r.Exit.Trap() {
		return "stopped (" + strings.TrimPrefix(r.Exit.String(), "trap: ") + ")." + said
	}
	return ""
}

// quoteStderr returns a sentence that quotes the program's standard error, or "" if that is empty.
func (r *Run) quoteStderr() string {
	const truncatedAt = 4 << 10 // bytes
	text := terminal.ErrorSummary(r.Diagnostic, len(r.Diagnostic) < truncatedAt)
	if text == "" {
		return ""
	}
	return " It wrote: " + strings.TrimRight(text, ".") + "."
}
