package views

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Status returns everything that the reader may see of the job or chain with the given ID.
func (s *Reader) Status(id string, reader task.Key) (protocol.JobView, error) {
	there, now := s.Census(), s.Node.Now()
	var job protocol.JobView
	isChain := s.withChain(id, func(v *state.State, n state.ChainNumber) {
		job = chainView(v, n, reader, there)
		addHolding(v, &job, now)
	})
	if isChain {
		return job, nil
	}
	var last []openAttempt
	err := s.WithJob(id, func(v *state.State, n task.JobNumber) {
		job = Job(v, n, reader, there)
		if job.State == "running" && reader == job.Publisher {
			last = openAttempts(v, n)
		}
		addHolding(v, &job, now)
	})
	if errors.Is(err, ErrArchived) {
		job, _, err = s.archived(id, reader)
	}
	job.Out = s.outstanding(last)
	if job.Out != nil && job.Compiling == "" && (job.Blocked == "" || job.Blocked == "no-machines") {
		text := sentence(job.Out, s.Node.Now())
		if !strings.HasPrefix(job.WaitsFor, lastResults) {
			text += " " + job.WaitsFor
		}
		job.WaitsFor = text
	}
	return job, err
}

// Spec returns the encoded specification of a job or a chain.
func (s *Reader) Spec(id string, reader task.Key) (spec []byte, err error) {
	var refused error
	isChain := s.withChain(id, func(v *state.State, n state.ChainNumber) {
		if v.MayReadChain(n, reader) {
			spec = protocol.EncodeChain(v.Chains.Spec(n))
		} else {
			refused = errPrivate(v.Chains.At(n).ID)
		}
	})
	if !isChain {
		err = s.WithJob(id, func(v *state.State, n task.JobNumber) {
			j, _ := v.Job(n)
			if refused = checkReader(v, n, reader); refused == nil {
				spec = slices.Clone(j.Spec)
			}
		})
	}
	if errors.Is(err, ErrArchived) {
		var job protocol.JobView
		if job, spec, err = s.archived(id, task.Key{}); job.Withheld() {
			refused = job.CheckKept()
		}
	}
	return spec, cmp.Or(err, refused)
}

// WithJob calls fn inside a view for the job with the given ID, or returns a refusal if there is no such job.
func (s *Reader) WithJob(text string, fn func(*state.State, task.JobNumber)) error {
	id, err := task.ParseJobID(text)
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	s.Node.View(func(v *state.State) {
		n, ok := v.JobByID(id)
		_, archived := v.Archive.Find(id)
		switch _, isChain := v.Chains.ByID(id); {
		case archived:
			err = ErrArchived
		case isChain:
			err = protocol.Refuse(protocol.CodeNotFound, "%s is a chain of jobs; request one of the jobs listed at %s", id, protocol.JobPath(id))
		case !ok:
			err = protocol.Refuse(protocol.CodeNotFound, "there is no job %s in this cluster", id)
		default:
			fn(v, n)
		}
	})
	return err
}

// WithResults is like WithJob, but also rejects a job whose results have been deleted, or which the reader may not see.
func (s *Reader) WithResults(id string, reader task.Key, fn func(*state.State, task.JobNumber)) error {
	var refused error
	err := s.WithJob(id, func(v *state.State, n task.JobNumber) {
		if v.Forgotten(n) {
			refused = jobRow(v, n, task.Key{}).CheckKept()
		} else if refused = checkReader(v, n, reader); refused == nil {
			fn(v, n)
		}
	})
	if errors.Is(err, ErrArchived) {
		job, _, err := s.archived(id, task.Key{})
		return cmp.Or(err, job.CheckKept())
	}
	return cmp.Or(err, refused)
}

var jobStates = map[state.JobState]string{state.JobRunning: "running", state.JobDone: "done", state.JobCancelled: "cancelled", state.JobStopped: "stopped"}

// Job returns what the reader may see of a job. A list calls it a thousand times, so its cost must not grow with the fleet.
func Job(v *state.State, n task.JobNumber, reader task.Key, there *Census) protocol.JobView {
	out := jobRow(v, n, reader)
	j, _ := v.Job(n)
	out.Reason = visibleReason(v, j.Reason, out.Publisher, reader)
	if j.State == state.JobRunning && !out.Withheld() {
		explainWait(v, n, &out, reader, there)
		if reader == out.Publisher || j.Attempts == 0 { // only the publisher may know when a task was reassigned (T3)
			out.WaitsSince = max(j.Submitted, j.Moved)
		}
	}
	return out
}

// jobRow returns a job's summary, which does not say what the job waits for.
func jobRow(v *state.State, n task.JobNumber, reader task.Key) protocol.JobView {
	j, spec := v.Job(n)
	owner := v.Account(j.Account).Key
	out := protocol.JobView{
		Job: j.ID, Name: spec.Name, Project: v.Project(j.Project).Name, Publisher: owner, Class: v.Shares.ClassOf(j.Project), State: jobStates[j.State],
		Submitted: j.Submitted, Finished: j.Finished, Due: j.Terms.Due, Late: j.Terms.Due != 0 && j.Finished > j.Terms.Due, Continues: spec.Continues,
		Replicate: spec.Check.Replicate, Bound: spec.Check.Bound, Collect: cmp.Or(spec.Collect, task.CollectFiles), AllLevels: spec.Levels(),
		PartOf: v.PlaceFor(n, reader), CPUDifference: cpuDifference(v, j, reader), TrustedSites: spec.Check.TrustedSites, Sites: siteResults(v, j),
	}
	if spec.Packed() {
		out.Calls = spec.Rows()
	}
	out.Sample, out.Strict, out.Salt = sampleView(v, j, spec), j.Refereeing.Strict, j.Refereeing.SaltBytes()
	for _, id := range j.Stages {
		st := v.Stage(id)
		out.Single += st.Sampling.Single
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
			Disputed: v.Trust.Disputes(id), Excluded: v.Trust.ConvictionsIn(j.ID), Readable: j.ShowsProvisional(), Energy: v.Shares.Electricity(n).Energy(),
		}
		if j.State == state.JobDone && v.Trust.HasBound(id) {
			out.Progress.WrongAtMost, out.Progress.AssumesHonest = v.Trust.Outlook(id).Share(), true
		} else if x := out.Sample; out.Bound > 0 && x.Checked() {
			out.Progress.WrongAtMost = uint32((x.WrongAtMost*task.BoundScale + x.Size() - 1) / x.Size())
		}
	}
	addRetention(v, &out, reader)
	if j.State != state.JobRunning && !v.Forgotten(n) {
		out.Stored = j.Stored
	}
	if spec.Prove != nil {
		out.Proof = spec.Prove.Program
	}
	if spec.Compare != nil {
		out.Compare = spec.Compare.Program
	}
	if spec.Private != nil {
		return withPrivacy(out, &j.Access, v.Work.Hidden(n), v.MayRead(n, reader), reader)
	}
	return out
}

// visibleReason returns an operator's reason if the reader is the publisher or an operator, and "" otherwise.
func visibleReason(v *state.State, reason string, publisher, reader task.Key) string {
	if reader != publisher && v.Cluster().Role(reader) == protocol.RoleNone {
		return ""
	}
	return reason
}
