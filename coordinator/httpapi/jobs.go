package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

const maxJobsListed = 1000 // bounds the list of jobs; the newest are listed

func (s *Server) jobs(r *http.Request) (any, error) {
	reader, there := s.reader(r), s.census()
	name, first := r.URL.Query().Get("name"), task.JobID{}
	if text := r.URL.Query().Get("continues"); text != "" {
		if err := first.UnmarshalText([]byte(text)); err != nil {
			return nil, protocol.Refuse(protocol.CodeMalformed, "continues: %v", err)
		}
	}
	var newest []task.JobNumber
	s.view(func(v view) {
		newest, _ = v.newest(maxJobsListed, func(_ *state.Job, spec *task.JobSpec) bool {
			return (name == "" || spec.Name == name) && (first.IsZero() || spec.Continues == first)
		})
	})
	jobs := make([]protocol.JobView, 0, len(newest))
	for some := range slices.Chunk(newest, atOnce) {
		s.view(func(v view) {
			for _, n := range some {
				jobs = append(jobs, v.job(n, reader, there))
			}
		})
	}
	s.view(func(v view) {
		jobs, _ = v.withChains(jobs, maxJobsListed, func(c *state.Chain) bool { return (name == "" || c.Name == name) && first.IsZero() })
	})
	return jobs, nil
}

// standsAlone reports whether a job is shown by itself: examinations belong to other jobs, and rounds to their chains.
func (v view) standsAlone(n task.JobNumber) bool {
	j, _ := v.Job(n)
	return j.Of == 0 && !v.Chains.Began(n)
}

// newest are the latest jobs that are wanted, and how many more there are.
func (v view) newest(most int, wanted func(*state.Job, *task.JobSpec) bool) (jobs []task.JobNumber, more int) {
	for n := v.Jobs(); n > 0; n-- {
		j, spec := v.Job(n)
		switch {
		case !v.standsAlone(n) || !wanted(j, spec):
		case len(jobs) < most:
			jobs = append(jobs, n)
		default:
			more++
		}
	}
	return jobs, more
}

func (s *Server) job(r *http.Request) (any, error) {
	reader, there, now := s.reader(r), s.census(), s.cfg.Node.Now()
	var job protocol.JobView
	if s.withChain(r, func(v view, n state.ChainNumber) {
		job = v.chain(n, reader, there)
		v.addHolding(&job, now)
	}) {
		return job, nil
	}
	var last []out
	err := s.withJob(r, func(v view, n task.JobNumber) error {
		if job = v.job(n, reader, there); job.State == "running" && reader == job.Publisher {
			last = v.out(n)
		}
		v.addHolding(&job, now)
		return nil
	})
	if job.Out = s.outstanding(last); job.Out != nil {
		text := sentence(job.Out, s.cfg.Node.Now())
		if !strings.HasPrefix(job.WaitsFor, lastResults) {
			text += " " + job.WaitsFor
		}
		job.WaitsFor = text
	}
	return job, err
}

func (s *Server) serveSpec(w http.ResponseWriter, r *http.Request) error {
	var spec []byte
	var err error
	if !s.withChain(r, func(v view, n state.ChainNumber) { spec = protocol.EncodeChain(v.Chains.Spec(n)) }) {
		err = s.withJob(r, func(v view, n task.JobNumber) error {
			j, _ := v.Job(n)
			spec = slices.Clone(j.Spec)
			return nil
		})
	}
	if err == nil {
		w.Header().Set("Content-Type", protocol.ContentType)
		_, _ = w.Write(spec) // see sendJSON
	}
	return err
}

func (s *Server) withJob(r *http.Request, fn func(view, task.JobNumber) error) error {
	id, err := task.ParseJobID(r.PathValue("job"))
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	s.view(func(v view) {
		n, ok := v.JobByID(id)
		switch _, isChain := v.Chains.ByID(id); {
		case isChain:
			err = protocol.Refuse(protocol.CodeNotFound, "%s is a chain of jobs; ask for one of those that %s lists", id, protocol.JobPath(id))
		case !ok:
			err = protocol.Refuse(protocol.CodeNotFound, "there is no job %s in this cluster", id)
		default:
			err = fn(v, n)
		}
	})
	return err
}

var jobStates = map[state.JobState]string{state.JobRunning: "running", state.JobDone: "done", state.JobCancelled: "cancelled", state.JobStopped: "stopped"}

// job is what a reader may see of a job. Lists ask for a thousand: the cost must not grow with the fleet.
func (v view) job(n task.JobNumber, reader task.Key, there *census) protocol.JobView {
	out := v.row(n, reader)
	j, _ := v.Job(n)
	out.Reason = v.reason(j.Reason, out.Publisher, reader)
	if j.State == state.JobRunning {
		out.WaitsFor, out.Helps = v.waitsFor(n, reader == out.Publisher, there)
		if reader == out.Publisher || j.Attempts == 0 { // when a task is handed out once more is for nobody else to know (T3)
			out.WaitsSince = max(j.Submitted, j.Moved)
		}
	}
	return out
}

// row is a job in a list for people: without what it waits for.
func (v view) row(n task.JobNumber, reader task.Key) protocol.JobView {
	j, spec := v.Job(n)
	owner := v.Account(j.Account).Key
	out := protocol.JobView{
		Job: j.ID, Name: spec.Name, Project: v.Project(j.Project).Name, Publisher: owner, Class: v.Shares.ClassOf(j.Project), State: jobStates[j.State],
		Submitted: j.Submitted, Finished: j.Finished, Due: j.Terms.Due, Late: j.Terms.Due != 0 && j.Finished > j.Terms.Due, Continues: spec.Continues,
		Replicate: spec.Check.Replicate, Bound: spec.Check.Bound, Collect: cmp.Or(spec.Collect, task.CollectFiles), AllLevels: spec.Levels(),
		PartOf: v.Chains.PlaceOf(n),
	}
	for _, id := range j.Stages {
		st := v.Stage(id)
		l := protocol.LevelView{
			Level: st.Level, Tasks: st.Count, Begun: st.Begun(), Released: v.Released(id), Errors: st.Errors, Root: st.Root,
			Sealed: v.Sealed(id), Evidence: st.Evidence,
		}
		if l.Released == l.Tasks {
			l.Failed = st.Failed
		}
		out.Levels = append(out.Levels, l)
		out.Reused += st.Reused
		out.Errata += v.Trust.Errata(id)
		if st.Level == 0 {
			out.ResultRoot = st.Root
		} else if st.Level == spec.Levels()-1 {
			out.ReduceRoot = st.Root
		}
	}
	if reader == owner || j.State != state.JobRunning {
		id := v.CurrentStage(n)
		st := v.Stage(id)
		out.Progress = &protocol.Progress{
			Level: st.Level, Accepted: st.Accepted, Failed: st.Failed, Attempts: j.Attempts, Returned: j.Returned, Wrong: j.Wrong, Credit: j.Credit,
			Disputed: v.Trust.Disputes(id), Readable: j.ShowsProvisional(), Energy: v.Shares.Electricity(n).Energy(),
		}
		if j.State != state.JobCancelled && v.Trust.HasBound(id) {
			out.Progress.WrongAtMost = v.Trust.Outlook(id).Share()
		}
	}
	if v.addRetention(&out, reader); j.State != state.JobRunning && !v.Forgotten(n) {
		out.Stored = j.Stored
	}
	if spec.Prove != nil {
		out.Proof = spec.Prove.Program
	}
	if spec.Compare != nil {
		out.Compare = spec.Compare.Program
	}
	return out
}

// waitsFor says what a running job waits for, and what would help. Only its publisher may know before the release
// whether results agreed (T3).
func (v view) waitsFor(n task.JobNumber, owner bool, there *census) (why, helps string) {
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
		return "The results of earlier jobs are being searched for those that it can reuse.", ""
	}
	if why, helps = v.lacks(spec, st.Level, there, join); why != "" {
		return why, helps
	}
	switch {
	case v.StageReleased(id):
		return "The next level of the reduction is being prepared.", ""
	case there.aside:
		return "The volunteers' machines make room for their owners or for other programs now. The job goes on as soon as they may compute.",
			"On a machine that is there for computing: sheaf client why says what it makes room for, and how to have it compute all the same."
	case st.Begun() < st.Count && v.StageOpen(id) > 0:
		return "Volunteers have taken some of the tasks; not all have been handed out.", ""
	case st.Begun() == st.Count:
		return v.waitsForLast(id, j, spec, owner), ""
	case spec.ImageDisk(st.Level) > 0:
		return fmt.Sprintf("It waits for volunteers that allow native programs of the project %s, run Linux on %s, and have %s of disk space for its image.",
			project, native.Arch, mebibytes(spec.ImageDisk(st.Level))), join + "; sheaf client doctor says how large an image may be there, which disk_mib changes"
	case native.Native():
		return fmt.Sprintf("It waits for volunteers that allow native programs of the project %s, with the same kind of processor as enough others.", project), join
	case spec.Regions != nil && len(spec.Regions.Require) > 0:
		names := strings.ReplaceAll(strings.Trim(fmt.Sprint(spec.Regions.Require), "[]"), " ", " or ")
		return fmt.Sprintf("It waits for a volunteer in %s that runs and allows the project %s: it may run nowhere else.", names, project),
			fmt.Sprintf("%s; a machine says where it is with: sheaf client set region=%s", join, spec.Regions.Require[0])
	case v.Shares.Due(n) > v.Cluster().Now:
		return fmt.Sprintf("It waits for a volunteer with clean power; from %s on anybody may have it.", clock(v.Shares.Due(n), "2 January, 15:04 UTC")), join
	case there.online && there.othersWait(j.Account):
		return v.turn(j)
	}
	if meter := spec.MeterOf(st.Level); meter > wasm.BaseMeter || st.Level == 0 && spec.Stdin != "" {
		join += "; older versions of Sheaf cannot run its tasks, so they may have to update"
	}
	return fmt.Sprintf("It waits for a volunteer that runs and allows the project %s.", project), join
}

func (v view) lacks(spec *task.JobSpec, level uint8, there *census, join string) (why, helps string) {
	memory, native, check := spec.LimitsOf(level).Memory, task.PlatformOf(spec.MeterOf(level)), spec.CheckOf(level)
	accounts, roomy := len(there.accounts), there.roomy(memory)
	proved := spec.Prove != nil && level == 0
	quorum := check.Quorum() // with fewer accounts no result is accepted; with as many all may be
	needs := fmt.Sprintf("results from %d different accounts", quorum)
	if check.Bound > 0 {
		quorum, needs = 2, "a second account to check some results"
	}
	if proved {
		quorum, needs = 2, "another account to check its proof"
	}
	switch {
	case accounts == 0:
		return "No volunteer has joined this cluster yet.", join
	case accounts < quorum && check.Bound > 0:
		return "Some results must be checked by a second account, and volunteers of only 1 have joined.", "A volunteer with another account."
	case accounts < quorum && proved:
		return "The proof of each result is checked by other accounts, and volunteers of only 1 have joined.", "A volunteer with another account."
	case accounts < quorum:
		return fmt.Sprintf("Each task needs equal results from %d different accounts, and volunteers of only %d have joined.", quorum, accounts),
			"Volunteers with further accounts; or a lower check.replicate in another submission."
	case roomy < quorum:
		return fmt.Sprintf("Each task needs %s of memory and %s; volunteers of %d offer that much (the others up to %s).", mebibytes(memory), needs, roomy, mebibytes(there.below(memory))),
			"A lower limits.memory in another submission; or volunteers who offer more (sheaf client --memory)."
	case native.Native() && spec.Compare == nil && there.alike[native] < quorum:
		return fmt.Sprintf("Each task has a native program for %s on %s, and needs results from %d different accounts whose machines have the same kind of processor; of no kind have more than %d joined.",
				native.OS, native.Arch, quorum, there.alike[native]),
			"More volunteers with such machines; or a program that compares results (compare), which lets kinds of processors differ."
	}
	return "", ""
}

func (v view) waitsForLast(id task.StageID, j *state.Job, spec *task.JobSpec, owner bool) string {
	st := v.Stage(id)
	proved, waiting := spec.Prove != nil && st.Level == 0, v.WaitingCount(id) > 0
	switch {
	case !owner:
		return fmt.Sprintf("Volunteers have taken the last tasks. What a machine does not return within %s goes to another one, sooner where one has nothing else to do. "+
			"Where results differ, a further volunteer of another account is needed, or the publisher's referee.", took(spec.LimitsOf(st.Level).Deadline))
	case proved && j.Exam != 0:
		return "Every task has been computed. The proofs of the last results are being checked."
	case spec.Compare != nil && j.Exam != 0:
		return "Some results do not have the same bytes, and volunteers find out whether they are equal."
	case v.Trust.HasBound(id) && st.Accepted+st.Failed == st.Count:
		return fmt.Sprintf("Every task has its result. Volunteers confirm some more of them, until at most %s can be wrong; then they are final.", task.BoundText(spec.CheckOf(st.Level).Bound))
	case v.Trust.Disputes(id) > 0:
		return fmt.Sprintf("Volunteers returned different results for some tasks (%d), and your referee settles them. It was last seen %s ago; where it is away for an hour, further volunteers decide.",
			v.Trust.Disputes(id), v.refereeAway(j.Project))
	case proved && j.Wrong > 0 && waiting:
		return fmt.Sprintf("The job's proof program has refused some results (%d), and their tasks wait for a further volunteer of another account. "+
			"Where it refuses all of a task, sheaf app check tells whether the program is right.", j.Wrong)
	case v.Trust.Tied(id):
		return "For some tasks as many volunteers returned one result as another, and a further one has to decide. Where none comes, those fail a day after their deadline."
	case waiting && task.PlatformOf(spec.MeterOf(st.Level)).Native() && spec.Compare == nil:
		return "Some tasks wait for a further volunteer of another account, with the same kind of processor as those that have computed them."
	case waiting && v.StageOpen(id) > 0:
		return lastResults + ", some of them once more by other accounts."
	case waiting:
		return "Some tasks wait for a further volunteer of another account."
	}
	return lastResults + "."
}

func (v view) turn(j *state.Job) (why, helps string) {
	class, name := v.Shares.ClassOf(j.Project), v.Project(j.Project).Name
	why = fmt.Sprintf("It waits for a volunteer that runs and allows the project %s. Others have work, too; its turn comes by the rules for the class %s.", name, class)
	if most := j.Terms.Wait.Most; most > 0 && j.Attempts == 0 { // whether a result came is for nobody to know (T3)
		why += fmt.Sprintf(" When it was submitted, 9 of 10 such jobs had their first result within %s.", took(task.Millis(most)))
	}
	if class == charter.Guest {
		return why, fmt.Sprintf("Guests get what others leave. Somebody can vouch for its account: the operator, or two accounts that are known, with sheaf vouch %s", v.Account(j.Account).Key)
	}
	return why, fmt.Sprintf("Volunteers who compute for it first: sheaf client --join URL --allow %s", name)
}

// refereeAway is how long ago a referee of a project was noted as seen, which happens every five minutes.
func (v view) refereeAway(project task.ProjectID) string {
	var last task.Millis
	for _, id := range v.Project(project).Referees {
		last = max(last, v.Host(id).Seen)
	}
	return took((v.Cluster().Now - last) / 60_000 * 60_000)
}

const chunksAsked = 16 // bounds the chunks of a level that are gone through to say for whom it waits

type out struct {
	host               task.HostID
	seen, given, until task.Millis
}

// out are the tasks that machines still have, once all are handed out. Only the publisher may know them: others would
// see who has returned a result (T3).
func (v view) out(n task.JobNumber) (all []out) {
	stage := v.CurrentStage(n)
	if st := v.Stage(stage); st.Begun() < st.Count {
		return nil
	}
	v.Out(stage, chunksAsked, func(_ task.AttemptID, a *state.Attempt, _ task.Millis) {
		if t, ok := v.Task(stage, uint64(a.Index)); ok && t.State == state.TaskLive {
			all = append(all, out{a.Host, v.Host(a.Host).Seen, v.Given(a), a.Deadline})
		}
	})
	return all
}

func (s *Server) outstanding(all []out) *protocol.Outstanding {
	if len(all) == 0 {
		return nil
	}
	o := &protocol.Outstanding{Tasks: uint64(len(all)), Since: all[0].given}
	for _, a := range all {
		o.Since, o.Until = min(o.Since, a.given), max(o.Until, a.until)
		if since, silent := s.cfg.Dispatch.Silent(a.host); silent {
			o.Silent++
			o.Heard = max(o.Heard, since, a.seen)
		}
	}
	return o
}

const lastResults = "The last results are being computed" // begins what a job waits for where Outstanding says more

func sentence(o *protocol.Outstanding, now task.Millis) string {
	at := func(t task.Millis) string {
		if max(t-now, now-t) > 12*60*60_000 {
			return clock(t, "2 January, 15:04 UTC")
		}
		return clock(t, "15:04 UTC")
	}
	switch {
	case o.Silent == 1:
		return fmt.Sprintf("1 task is with a machine that last called at %s. Another one gets it as soon as it has nothing else to do, at the latest at %s.", at(o.Heard), at(o.Until))
	case o.Silent > 0:
		return fmt.Sprintf("%d tasks are with machines that last called at %s. Others get them as soon as they have nothing else to do, at the latest at %s.", o.Silent, at(o.Heard), at(o.Until))
	}
	return fmt.Sprintf(lastResults+", the first of them since %s. What is not back by %s goes to other machines.", at(o.Since), at(o.Until))
}

func clock(t task.Millis, format string) string { return time.UnixMilli(int64(t)).UTC().Format(format) }

func took(t task.Millis) string { return quantity.DurationText(time.Duration(t) * time.Millisecond) }

func mebibytes(n uint64) string {
	if n >= 1<<30 && n%(1<<30) == 0 {
		return fmt.Sprintf("%d GiB", n>>30)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
