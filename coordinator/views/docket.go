package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// maxCases bounds a docket. Levels that wait for a referee come first.
const maxCases = 256

// recently is how long before a job a conviction still counts as the reason why the job has no volunteers. Otherwise the
// job waits for some, as in an empty cluster.
const recently task.Millis = 10 * 60_000

// Docket returns the levels that a referee should look after.
func (s *Reader) Docket(scope protocol.Scope, reader task.Key) ([]protocol.Case, error) {
	cases, now := []protocol.Case{}, s.Node.Now()
	stalls := map[int]*state.Stall{}
	var refused *protocol.Error
	s.Node.View(func(v *state.State) {
		if refused = v.RefuseScope(reader, scope).Worded(); refused != nil {
			return
		}
		jobs := jobsIn(v, scope, reader, now)
		for _, urgent := range []bool{true, false} {
			for _, n := range jobs {
				stage := v.CurrentStage(n)
				if len(cases) == maxCases || urgent != needsReferee(v, n) {
					continue
				}
				c := caseOf(v, n, scope)
				j, _ := v.Job(n)
				if !scope.Job.IsZero() && now-j.Moved >= atStake(j, v.Stage(stage)) { // a standing referee never gives up on a job
					stall := v.Trust.Stalled(stage)
					hopeless := stall != nil && v.Trust.ReviewsDue(&state.Review{Stage: stage, Single: true}, now) == 0 // or single results will do
					if hopeless && stall.Convicted > j.Submitted-recently {
						stalls[len(cases)], c.Deserted = stall, now-max(j.Submitted, j.Moved, stall.Convicted)
					}
				}
				cases = append(cases, c)
			}
		}
	})
	if refused != nil {
		return nil, refused
	}
	for k, stall := range stalls {
		if !s.Dispatch.Deserted(stall) {
			cases[k].Deserted = 0
		}
	}
	return cases, nil
}

func needsReferee(v *state.State, n task.JobNumber) bool {
	stage := v.CurrentStage(n)
	return v.Work.Complete(stage) || v.Trust.Disputes(stage) > 0
}

// Running lists a publisher's running jobs.
func (s *Reader) Running(publisher task.Key) []protocol.RunningJob {
	jobs := []protocol.RunningJob{}
	s.Node.View(func(v *state.State) {
		for _, n := range v.ActiveJobs() {
			if j, _ := v.Job(n); len(jobs) < protocol.MaxRunningListed && v.Account(j.Account).Key == publisher {
				jobs = append(jobs, protocol.RunningJob{Job: j.ID, Level: v.Stage(v.CurrentStage(n)).Level, Referee: needsReferee(v, n)})
			}
		}
	})
	return jobs
}

// atStake estimates the time that went into the results that still stand. A job waits that long before it counts as
// deserted, or one convicted account could have it stopped whenever the honest volunteers pause.
func atStake(j *state.Job, st *state.Stage) task.Millis {
	if st.Level > 0 {
		return j.Moved - j.Submitted
	}
	return (j.Moved - j.Submitted) * task.Millis(100*st.Accepted/st.Count) / 100
}

// jobsIn returns the jobs in a scope that run or await errata, with their examinations. A standing referee leaves a job
// to the acting one, or to a more specific one, since two samples would give the liars two chances.
func jobsIn(v *state.State, scope protocol.Scope, referee task.Key, now task.Millis) (jobs []task.JobNumber) {
	candidates := v.ActiveJobs()
	if chain, ok := v.Chains.ByID(scope.Job); ok {
		candidates = v.Chains.CurrentJobs(chain)
	} else if !scope.Job.IsZero() {
		candidates = []task.JobNumber{v.Archive.Number(scope.Job)}
	}
	project, _ := v.ProjectByName(scope.Project)
	acting := v.Cluster().Attendance.Acting
	if project != 0 {
		acting = v.Project(project).Attendance.Acting
	}
	for _, n := range candidates {
		j, _ := v.Job(n)
		switch {
		case !j.Sampled() || j.State != state.JobRunning && !v.Trust.Revising(n):
		case !scope.Job.IsZero() && j.Exam != 0:
			jobs = append(jobs, n, j.Exam)
		case !scope.Job.IsZero():
			jobs = append(jobs, n)
		case referee != acting, v.Work.PublisherWaits(n, now), project == 0 && v.ServiceTime(now) < v.Project(j.Project).Attendance.Until:
		case j.Project == project, project == 0 && !v.Work.Native(v.CurrentStage(n)):
			jobs = append(jobs, n)
		}
	}
	return jobs
}

func caseOf(v *state.State, n task.JobNumber, scope protocol.Scope) protocol.Case {
	j, _ := v.Job(n)
	stage := v.CurrentStage(n)
	st := v.Stage(stage)
	c := protocol.Case{
		Job: j.ID, Level: st.Level, Round: uint8(st.Sampling.Round), Reopened: st.Sampling.Reopened, Complete: v.Work.Complete(stage),
		Sampled: j.Of == 0 && st.Sampling.Certificate == nil && !v.StageReleased(stage),
	}
	for i, ok := v.Work.Waiting(stage, 0, validation.Settles); ok && len(c.Disputes) < protocol.MaxRulings; i, ok = v.Work.Waiting(stage, i+1, validation.Settles) {
		if scope.Project == "" || !v.Trust.HostMayRule(stage, i) { // a project's referee also runs a client for these
			c.Disputes = append(c.Disputes, i)
		}
	}
	return c
}

// Resumable reports whether a job was cancelled for a reason other than wrong results.
func Resumable(v *state.State, j *state.Job, spec *task.JobSpec) bool {
	return j.State == state.JobCancelled && !sampleView(v, j, spec).Is(protocol.SampleRefuted)
}

// sampleView summarizes the certificates of a job's levels.
func sampleView(v *state.State, j *state.Job, spec *task.JobSpec) *protocol.Statement {
	if !j.Sampled() || j.Of != 0 {
		return nil
	}
	out := new(protocol.Unsampled(spec))
	out.Failed = uint8(v.Stage(j.Stages[0]).Sampling.Round)
	for _, id := range j.Stages {
		st := v.Stage(id)
		out.Errata = out.Errata || v.Trust.Errata(id) > 0
		switch c := st.Sampling.Certificate; {
		case c != nil && c.Refuted, st.Sampling.Doubted && (c == nil || c.Sample == 0):
			return &protocol.Statement{State: protocol.SampleRefuted, Tasks: out.Tasks, WrongAtMost: out.Tasks, Failed: out.Failed, Proof: out.Proof}
		case c == nil && st.Level == 0 && j.State == state.JobRunning && !v.StageReleased(id):
			out.State = protocol.SamplePending
		case c == nil || c.Sample == 0:
		case st.Level > 0:
			out.Unchecked -= c.Sample
		default:
			out.Sample, out.WrongAtMost = c.Sample, st.Sampling.WrongAtMost
			out.Units, out.Unit = c.Units, unitOf(spec, c)
		}
	}
	if out.Sample > 0 {
		out.Grade()
	}
	return out
}

// unitOf names the units that a sample was drawn from, unless they are tasks.
func unitOf(spec *task.JobSpec, c *protocol.Certificate) string {
	switch {
	case c.Units == 0:
		return ""
	case spec.Packed():
		return "call"
	}
	return "request"
}
