package views

import (
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// explainWait adds to a view what the running job n waits for. Only the publisher learns that a host is compiling, or
// that a result is too large to store, since both tell something about other hosts' results (T3).
func explainWait(v *state.State, n task.JobNumber, out *protocol.JobView, reader task.Key, there *Census) {
	id, owner := v.CurrentStage(n), reader == out.Publisher
	if explainProblem(out, there.outage) || owner && explainProblem(out, there.facts.Obstacle(n)) {
		return
	}
	if v.Work.AwaitsUpgrade(id) {
		out.WaitsFor = "The job is from before cluster version 4, and will continue once all coordinators have been upgraded."
		out.Helps = "For the operator: upgrade the remaining coordinators, or replace those that are lost."
		return
	}
	out.WaitsFor, out.Helps = waitsFor(v, n, owner, there)
	if advice := siteAdvice(v, n, owner, there); advice != "" {
		if out.Helps != "" {
			advice = strings.TrimSuffix(out.Helps, ".") + ". " + advice
		}
		out.Helps = advice
	}
	if owner && out.CPUDifference == nil {
		out.CPUDifference = classTie(v, n, there)
	}
	st := v.Stage(id)
	j, _ := v.Job(n)
	there.markBlocked(v, n, out, owner)
	if !owner || !there.compiling[id] || st.Accepted > st.Reused {
		return
	}
	program := j.Map
	if st.Level > 0 {
		program = j.Reduce
	}
	_, app := v.ProgramVersion(program)
	out.Compiling = app.Name
	if out.Helps == "" { // an obstacle that needs action matters more
		out.WaitsFor = fmt.Sprintf("Volunteers are compiling %s for their machines (first time only); this may take a few minutes.", app.Name)
	}
}

// explainProblem marks a running job or chain as blocked by p, unless that is nil, and reports whether it did.
func explainProblem(out *protocol.JobView, p *protocol.Problem) bool {
	if p == nil || out.State != "running" {
		return false
	}
	out.Blocked, out.WaitsFor, out.Helps = p.Kind, "The job is waiting because "+p.Cause+".", "For the operator: "+p.Remedy+"."
	return true
}

// waitsFor explains what a running job waits for, and what would help. Before the release, only the publisher may
// learn whether results agreed (T3).
func waitsFor(v *state.State, n task.JobNumber, owner bool, there *Census) (why, helps string) {
	id := v.CurrentStage(n)
	st := v.Stage(id)
	j, spec := v.Job(n)
	project, native := v.Project(j.Project).Name, task.PlatformOf(spec.MeterOf(st.Level))
	allow := "--allow "
	if native.Native() {
		allow = "--allow-native "
	}
	join := "Volunteers who allow it: sheaf client --join URL " + allow + project
	if st.Unsearched == st.Count {
		return "Earlier jobs are being searched for reusable results.", ""
	}
	if spec.Private.Restricted() && v.StageOpen(id) == 0 && (st.Begun() < st.Count || owner && v.WaitingCount(id) > 0) {
		return "Only the volunteers that the job names may compute it, and none of them is doing so.",
			fmt.Sprintf("At least %d of those accounts must run a current client that allows the project %s.", spec.CheckOf(st.Level).Quorum(), project)
	}
	why, helps = lacks(spec, st.Level, there.forJob(spec), join)
	if why != "" && len(there.accounts) > 0 { // a longer allocation would not help
		return why, helps
	}
	// Once all tasks have been handed out, only the publisher may learn that some want another result (T3).
	if takes := there.tooLong[id]; takes > 0 && v.StageOpen(id) == 0 && (st.Begun() < st.Count || owner && v.WaitingCount(id) > 0) {
		return fmt.Sprintf("Each task takes about %s or more, and the batch allocations that asked for work had less time left.", DurationText((takes+999)/1000*1000)),
			"A new or longer allocation, a volunteer without a time limit, or resubmitting with shorter tasks."
	}
	if why != "" {
		return why, helps
	}
	missing := fmt.Sprintf("The job is waiting for an online volunteer who allows project %s.", project)
	switch stall := v.Trust.Stalled(id); {
	case owner && v.Work.Complete(id) && v.Work.Held(id, (st.Count-1)/state.ChunkTasks, v.Cluster().Now):
		return "Every task has a result. The results become final once a referee has recomputed a sample of them.", ""
	case stall != nil && stall.Convicted > 0 && len(stall.Takers) == 0:
		return "The online volunteers who could take the remaining tasks have been caught returning wrong results, and are excluded.", join
	case v.StageReleased(id):
		return "The next level of the reduction is being prepared.", ""
	case there.aside:
		return "The volunteers' machines are computing for other clusters, or have paused because their owners or other programs are using them. The job will resume when they are free.",
			"On a dedicated machine, run sheaf client why to see why it has paused and how to keep it computing. Machines that a partner lends work for their own cluster first."
	case st.Begun() < st.Count && v.StageOpen(id) > 0:
		return "Volunteers have taken some of the tasks; not all have been handed out.", ""
	case st.Begun() == st.Count:
		return waitsForLast(v, id, j, spec, owner), ""
	case owner && v.Shares.Due(n) <= v.Cluster().Now && there.busy(project, spec, st.Level):
		why = "Volunteers who can run the job are online, but are busy with other tasks."
		if there.othersWait(j.Account) {
			return waitsForTurn(v, j, why)
		}
		return why, ""
	case spec.BOINCOf(st.Level) != nil:
		return fmt.Sprintf("The job is waiting for BOINC clients that have a version of %s, enough memory and disk space, and their owners' consent.", spec.BOINC.Name), join
	case native.Native() && protocol.NeedsOf(spec, st.Level).Disk > 0:
		return fmt.Sprintf("The job is waiting for volunteers who allow native programs from project %s, run Linux on %s, and have %s of disk space for the job's image and inputs.",
			project, native.Arch, mebibytes(protocol.NeedsOf(spec, st.Level).Disk)), join + "; sheaf client doctor shows a machine's image size limit, which depends on disk_mib"
	case native.Native():
		return fmt.Sprintf("The job is waiting for enough volunteers who allow native programs from project %s and have the same CPU class.", project), join
	case spec.Regions != nil && len(spec.Regions.Require) > 0:
		names := strings.ReplaceAll(strings.Trim(fmt.Sprint(spec.Regions.Require), "[]"), " ", " or ")
		return fmt.Sprintf("The job is waiting for an online volunteer in %s who allows project %s; it may not run anywhere else.", names, project),
			fmt.Sprintf("%s; set a machine's region with: sheaf client set region=%s", join, spec.Regions.Require[0])
	case v.Shares.Due(n) > v.Cluster().Now:
		return fmt.Sprintf("The job is waiting for a volunteer with clean power; after %s, any volunteer can run it.", clock(v.Shares.Due(n), "2 January, 15:04 UTC")), join
	case there.online && there.othersWait(j.Account):
		return waitsForTurn(v, j, missing)
	}
	if disk := protocol.NeedsOf(spec, st.Level).Disk; disk > 0 {
		join += "; each must have room for " + mebibytes(disk) + " of inputs, which depends on disk_mib"
	}
	if meter := spec.MeterOf(st.Level); there.online && (meter > wasm.BaseMeter || st.Level == 0 && (spec.Stdin != "" || spec.Setup != nil)) {
		join += "; if such a volunteer is online but gets no tasks, their machine may be busy or too small, or their version of Sheaf may be too old for this job"
	}
	return missing, join
}

// lacks explains why the fleet cannot complete a level of a job. It returns empty strings if the fleet can.
func lacks(spec *task.JobSpec, level uint8, there *Census, join string) (why, helps string) {
	memory, native, check := spec.MemoryOf(level), task.PlatformOf(spec.MeterOf(level)), spec.CheckOf(level)
	memory -= spec.LimitsOf(level).Tensors // a card may hold them, which only markDeserted knows
	if spec.BOINCOf(level) != nil {        // its clients keep scratch files on disk
		memory = spec.Limits.Memory
	}
	accounts, roomy := len(there.accounts), there.roomy(memory)
	checkers := there.checkers(spec.MeterOf(level), pinned.Pool(spec, level) != 0)
	proved := spec.Prove != nil && level == 0
	quorum := check.Quorum() // the fewest accounts that can get a result accepted
	voters := "accounts"
	if check.TrustedSites {
		voters = "accounts or trusted machines"
	}
	needs := fmt.Sprintf("results from %d different %s", quorum, voters)
	if proved {
		quorum, needs = 2, "another account to check its proof"
	}
	switch {
	case accounts == 0 && there.retired:
		return "All volunteers' machines have left, or their batch allocations have ended.", join
	case accounts == 0:
		return "No volunteer has joined this cluster yet.", join
	case accounts < quorum && proved:
		return "The proof of each result must be checked by other accounts, but only 1 volunteer account has joined.", "A volunteer with another account."
	case accounts < quorum:
		return fmt.Sprintf("Each task needs matching results from %d different %s, but the cluster has only %d.", quorum, voters, accounts),
			"More volunteer accounts, or resubmitting with a lower check.replicate."
	case roomy < quorum:
		return fmt.Sprintf("Each task needs %s of memory and %s; %d of the accounts can offer that much memory (the others offer up to %s).", mebibytes(memory), needs, roomy, mebibytes(there.below(memory))),
			"Resubmitting with a lower limits.memory, or volunteers who offer more memory (sheaf client --memory)."
	case spec.MeterOf(level) == task.MeterPinnedAMD64 && there.pinnable < quorum:
		return fmt.Sprintf("Each task needs %s with Linux and a CPU of x86-64 level 3 (AVX2), but the cluster has only %d.", needs, there.pinnable), join
	case native.Native() && !spec.AnyClass(level) && checkers < quorum:
		return fmt.Sprintf("Each task runs a native program for %s on %s, and needs results from %d different %s with the same CPU class, but no class has more than %d.",
				native.OS, native.Arch, quorum, voters, checkers),
			"More volunteers with such machines, or a comparison program (compare in the job file), so that different CPU classes can be used."
	}
	return "", ""
}

func waitsForLast(v *state.State, id task.StageID, j *state.Job, spec *task.JobSpec, owner bool) string {
	st := v.Stage(id)
	proved, waiting := spec.Prove != nil && st.Level == 0, v.WaitingCount(id) > 0
	sameClass := ""
	if v.Work.Native(id) && !spec.AnyClass(st.Level) && v.Work.Pool(id) != pinned.All {
		sameClass = " and the same CPU class as the machines that already ran them"
	}
	switch {
	case !owner:
		return fmt.Sprintf("Volunteers have taken the last tasks. A task that is not returned within %s is reassigned, or sooner if another machine is idle. "+
			"If results differ, a volunteer with another account or the publisher's referee has to decide.", DurationText(spec.LimitsOf(st.Level).Deadline))
	case proved && j.Exam != 0:
		return "Every task has been computed. The proofs of the last results are being checked."
	case spec.Compare != nil && j.Exam != 0:
		return "Some results are not bit-identical, and volunteers are checking whether they are equivalent."
	case v.Trust.Disputes(id) > 0:
		return fmt.Sprintf("Volunteers returned different results for some tasks (%d), which a referee is recomputing.", v.Trust.Disputes(id))
	case proved && j.Wrong > 0 && waiting:
		return fmt.Sprintf("The job's proof program has rejected some results (%d), and those tasks are waiting for a volunteer with another account. "+
			"If sheaf app check accepts the job on your machine, the volunteers are the likely cause.", j.Wrong)
	case awaitedClasses(v, id) != 0:
		return fmt.Sprintf("Results differ between kinds of CPU. Some tasks are being repeated on %s, to find out whether the CPU is the cause.", classNames(awaitedClasses(v, id)))
	case waitsOnConflict(v, id, spec):
		return "Volunteers returned different results for some tasks, which are waiting for a volunteer with another account" + sameClass + "."
	case waiting && sameClass != "":
		return "Some tasks are waiting for a volunteer with another account" + sameClass + "."
	case waiting && v.StageOpen(id) > 0:
		return lastResults + ", and some are being rechecked by other accounts."
	case waiting:
		return "Some tasks are waiting for a volunteer with another account."
	}
	return lastResults + "."
}

func waitsForTurn(v *state.State, j *state.Job, first string) (why, helps string) {
	class, name := v.Shares.ClassOf(j.Project), v.Project(j.Project).Name
	why = fmt.Sprintf("%s Other jobs are queued too; it is scheduled under the rules for class %s.", first, class)
	if most := j.Terms.Wait.Most; most > 0 && j.Attempts == 0 { // must not reveal whether a result has arrived (T3)
		why += fmt.Sprintf(" When it was submitted, 9 of 10 such jobs had their first result within %s.", DurationText(task.Millis(most)))
	}
	if class == charter.Guest {
		return why, fmt.Sprintf("Guests get leftover capacity. The operator, or two known accounts, can vouch for the job's account by running: sheaf vouch %s", v.Account(j.Account).Key)
	}
	return why, fmt.Sprintf("Volunteers who give this project priority: sheaf client --join URL --allow %s", name)
}

const chunksAsked = 16 // how many chunks of a level are searched for open attempts

type openAttempt struct {
	host               task.HostID
	seen, given, until task.Millis
}

// openAttempts returns the attempts that a job still waits for, once all tasks are assigned. Only the publisher may see
// them, since they reveal who has returned a result (T3).
func openAttempts(v *state.State, n task.JobNumber) (all []openAttempt) {
	stage := v.CurrentStage(n)
	if st := v.Stage(stage); st.Begun() < st.Count {
		return nil
	}
	v.Out(stage, chunksAsked, func(_ task.AttemptID, a *state.Attempt, _ task.Millis) {
		if t, ok := v.Task(stage, uint64(a.Index)); ok && t.State == state.TaskLive {
			all = append(all, openAttempt{a.Host, v.Host(a.Host).Seen, v.Given(a), a.Deadline})
		}
	})
	return all
}

func (s *Reader) outstanding(all []openAttempt) *protocol.Outstanding {
	if len(all) == 0 {
		return nil
	}
	o := &protocol.Outstanding{Tasks: uint64(len(all)), Since: all[0].given}
	for _, a := range all {
		o.Since, o.Until = min(o.Since, a.given), max(o.Until, a.until)
		if since, silent := s.Dispatch.Silent(a.host); silent {
			o.Silent++
			o.Heard = max(o.Heard, since, a.seen)
		}
	}
	return o
}

const lastResults = "The last results are being computed" // starts the explanations that sentence replaces

func sentence(o *protocol.Outstanding, now task.Millis) string {
	at := func(t task.Millis) string {
		if max(t-now, now-t) > 12*60*60_000 {
			return clock(t, "2 January, 15:04 UTC")
		}
		return clock(t, "15:04 UTC")
	}
	switch {
	case o.Silent == 1:
		return fmt.Sprintf("1 task is on a machine last seen at %s. The task will be reassigned as soon as another machine is idle, or by %s at the latest.", at(o.Heard), at(o.Until))
	case o.Silent > 0:
		return fmt.Sprintf("%d tasks are on machines last seen at %s. The tasks will be reassigned as soon as other machines are idle, or by %s at the latest.", o.Silent, at(o.Heard), at(o.Until))
	}
	return fmt.Sprintf(lastResults+"; the oldest task was assigned at %s. Tasks not returned by %s will be reassigned.", at(o.Since), at(o.Until))
}

func clock(t task.Millis, format string) string { return time.UnixMilli(int64(t)).UTC().Format(format) }

// DurationText formats a span of cluster time for messages.
func DurationText(t task.Millis) string {
	return quantity.DurationText(time.Duration(t) * time.Millisecond)
}

func mebibytes(n uint64) string {
	if n >= 1<<30 && n%(1<<30) == 0 {
		return fmt.Sprintf("%d GiB", n>>30)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
