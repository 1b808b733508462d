package site

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

const failuresShown = 3

var errSignedOut = protocol.Refuse(protocol.CodeNotAllowed, "you are not signed in; run sheaf job open, and try again")

// owns reports whether a visitor has submitted a job. The cluster itself submits examinations.
func owns(v *state.State, j *state.Job, visitor task.Key) bool {
	return v.Account(j.Account).Key == visitor && j.Of == 0
}

// unsolved returns the rows that a retry would compute, for each job of a sweep: those that failed, and those that a
// cancelled job left over.
func (t *finalTable) unsolved() map[task.JobID][]table.Row {
	rows := map[task.JobID][]table.Row{}
	for _, r := range t.table.Rows {
		resumable := func(j sweepJob) bool { return j.id == r.Job && j.resumable }
		if r.State == table.Failed || r.State == table.Waiting && slices.ContainsFunc(t.jobs, resumable) {
			rows[r.Job] = append(rows[r.Job], r)
		}
	}
	return rows
}

// addFailures tells the owner how the first failed tasks ended.
func (s *Site) addFailures(page *web.Job, t *finalTable) {
	unsolved := t.unsolved()
	for _, j := range t.jobs {
		page.Unsolved += len(unsolved[j.id])
		for _, row := range unsolved[j.id] {
			if row.State == table.Failed && len(page.Failures) < failuresShown {
				log, _ := s.TaskLog(j.stage, row.Task)
				page.Failures = append(page.Failures, web.Failure{Index: row.Index, Problem: row.Problem(), Log: task.CleanText(cmp.Or(row.Stderr, log.Stderr, log.Stdout))})
			}
		}
	}
}

func (s *Site) cancel(r *http.Request) (next string, _ error) {
	owner := s.Visitor(r)
	id, err := task.ParseJobID(r.PathValue("job"))
	if err != nil || owner.IsZero() {
		return "", errSignedOut
	}
	_, err = s.Requests.OnBehalf(r, owner, protocol.PurposeCancel, protocol.Cancel{Job: id})
	return "/jobs/" + id.String(), err
}

// retry takes turns, so that a double click finds nothing left to do.
func (s *Site) retry(r *http.Request) (next string, err error) {
	err = s.retrying.do(r.Context(), func() error {
		next, err = s.submitUnsolved(r)
		return err
	})
	return next, err
}

// submitUnsolved does what sheaf job retry does without flags.
func (s *Site) submitUnsolved(r *http.Request) (next string, _ error) {
	owner := s.Visitor(r)
	var jobs []sweepJob
	var request protocol.Submit
	err := s.Views.WithResults(r.PathValue("job"), owner, func(v *state.State, n task.JobNumber) {
		if j, _ := v.Job(n); owns(v, j, owner) && v.Chains.PlaceOf(n) == nil {
			jobs, request = sweepOf(v, n, owner), protocol.Submit{Project: v.Project(j.Project).Name, Keep: j.Retention.Keep}
		}
	})
	if err != nil || jobs == nil {
		return "", cmp.Or[error](err, errSignedOut)
	}
	if jobs[0].forgotten {
		return "", protocol.Refuse(protocol.CodeNotFound, "the first job of this sweep has been forgotten (deleted); submit a new job")
	}
	t, err := s.table(r.Context(), jobs)
	if err != nil {
		return "", err
	}
	next, unsolved := "/jobs/"+r.PathValue("job"), t.unsolved()
	for _, j := range jobs {
		if j.forgotten {
			continue
		}
		for _, plan := range (&publisher.Plan{Spec: *j.spec}).Retry(unsolved[j.id]) {
			request.Spec = protocol.EncodeSpec(&plan.Spec)
			done, err := s.Requests.OnBehalf(r, owner, protocol.PurposeSubmit, request)
			if err != nil {
				return "", err
			}
			next = "/jobs/" + done.Job.String()
		}
	}
	return next, nil
}
