package views

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// cpuDifference explains how a job's results differed between CPU classes. It returns nil if they did not, or if the
// reader may not know yet (T3).
func cpuDifference(v *state.State, j *state.Job, reader task.Key) *protocol.CPUDifference {
	d := j.Classes
	if d.Apart == 0 || j.State == state.JobRunning && reader != v.Account(j.Account).Key {
		return nil
	}
	out := &protocol.CPUDifference{
		Job: j.ID, Confirmed: d.Confirmed, Unconfirmed: d.Unconfirmed, Level: d.Level, Task: d.Task, Accepted: d.Accepted.Names(), Others: d.Others.Names(),
	}
	example := fmt.Sprintf("%s gave one result on %s (accepted), and another on %s", taskName(d.Level, d.Task), classNames(d.Accepted), classNames(d.Others))
	if d.Confirmed == 0 {
		out.Summary = "Results may depend on the CPU: " + example + ". Too few machines were available to confirm the difference, so a faulty or dishonest machine may be the cause. " +
			"From then on, results from " + classNames(d.Apart) + " were checked by the same kind of CPU where possible."
		out.Advice = "Every accepted result passed the job's check. To find out whether the CPU matters, run the job again with two volunteer accounts on each of these kinds of CPU."
		return out
	}
	second := "account"
	if _, spec := v.Job(v.JobOf(j.Stages[0])); spec.Check.TrustedSites {
		second = "account or trusted machine"
	}
	out.Summary = "Results depend on the CPU: " + example + ". A second " + second + " confirmed each result, and both sides were paid. " +
		"From then on, machines were checked by the same kind of CPU where possible, so the job's results come from several kinds, and a rerun may give different bytes."
	out.Advice = "The usual causes are fast-math options, long double, and libraries that choose their own CPU code. Avoid them, or round the outputs. " +
		"If only the last digits differ, set compare: {numeric: {rel: 1e-9}}. Two colluding accounts could also fake such a difference, so recompute a few tasks if you don't know your volunteers."
	return out
}

const (
	tieScan                 = 32         // how many waiting tasks classTie examines
	tiePatience task.Millis = 2 * 60_000 // how long a tie goes unreported if another account could break it
)

// classTie reports a task that has no quorum because classes returned different results. It returns nil if it finds
// none. In a cluster with one account per class, such a task never gets a verdict, so the job records no difference.
func classTie(v *state.State, n task.JobNumber, there *Census) *protocol.CPUDifference {
	stage := v.CurrentStage(n)
	if !v.Work.Pinned(stage) {
		return nil
	}
	j, spec := v.Job(n)
	i, ok := v.Work.Waiting(stage, 0, validation.Checks)
	for examined := 0; ok && examined < tieScan; examined++ {
		t, _ := v.Task(stage, i)
		if t.Reported > 1 && !t.Ripe && (there.forJob(spec).pinnable <= int(t.Reported) || v.Trust.SinceLastResult(stage, i) >= tiePatience) {
			if c, differ := recordedConflict(v, stage, i); differ && len(c.classes.Names()) > 1 {
				return describeTie(j.ID, v.Stage(stage).Level, c)
			}
		}
		i, ok = v.Work.Waiting(stage, i+1, validation.Checks)
	}
	return nil
}

func describeTie(job task.JobID, level uint8, c conflict) *protocol.CPUDifference {
	return &protocol.CPUDifference{
		Job: job, Unconfirmed: 1, Level: level, Task: c.index, Accepted: []string{}, Others: c.classes.Names(),
		Summary: fmt.Sprintf("Results may depend on the CPU: %s gave different results on %s. The job cannot finish until another volunteer account breaks the tie.",
			taskName(level, c.index), classNames(c.classes)),
		Advice: "Add a volunteer account on one of these kinds of CPU. If only the last digits differ, you can instead round the outputs, " +
			"or resubmit with compare: {numeric: {rel: 1e-9}}.",
	}
}

func taskName(level uint8, i uint64) string {
	if level > 0 {
		return fmt.Sprintf("task %d of the reduction", i)
	}
	return fmt.Sprintf("task %d", i)
}

// preferConfirmed returns the difference that a chain should report: the first, unless only the second is confirmed.
func preferConfirmed(first, second *protocol.CPUDifference) *protocol.CPUDifference {
	if first == nil || first.Confirmed == 0 && second != nil && second.Confirmed > 0 {
		return second
	}
	return first
}

// awaitedClasses returns the classes that the first held task of a stage waits for, if there is such a task.
func awaitedClasses(v *state.State, stage task.StageID) pinned.Set {
	i, ok := v.Ripe(stage, 0)
	if !ok || !v.Work.Pinned(stage) {
		return 0
	}
	return v.Trust.NeededClasses(stage, i)
}

func classNames(s pinned.Set) string { return strings.Join(s.Names(), " and ") }
