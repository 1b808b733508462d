package views

import (
	"context"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// withPrivacy completes the view of a private job or chain. For a reader who may not see it, it copies only the public facts,
// so that a new field is private unless it is listed here.
func withPrivacy(full protocol.JobView, access *state.Access, hidden, mayRead bool, reader task.Key) protocol.JobView {
	full.Private = &protocol.PrivateView{Published: !hidden, Opens: access.Opens, Commitment: access.Commitment, Withheld: !mayRead}
	if reader == full.Publisher {
		full.Private.Readers = access.Readers
	}
	if !full.Private.Withheld {
		return full
	}
	out := protocol.JobView{
		Job: full.Job, Name: protocol.WithheldName, Project: full.Project, Publisher: full.Publisher, Class: full.Class, State: full.State,
		Submitted: full.Submitted, Finished: full.Finished, Due: full.Due, Late: full.Late, Replicate: full.Replicate, Bound: full.Bound,
		Collect: task.CollectFiles, Continues: full.Continues, AllLevels: full.AllLevels, Progress: full.Progress, Retention: full.Retention,
		Stored: full.Stored, Private: full.Private, Levels: []protocol.LevelView{}, Chain: full.Chain,
	}
	for _, l := range full.Levels {
		out.Levels = append(out.Levels, protocol.LevelView{Level: l.Level, Tasks: l.Tasks, Begun: l.Begun, Released: l.Released, Sealed: l.Sealed, Errors: l.Errors, Failed: l.Failed})
	}
	return out
}

// checkReader returns a refusal if a job is private, and the reader may not see it.
func checkReader(v *state.State, n task.JobNumber, reader task.Key) error {
	if v.Cluster().Restricts(reader) && !v.MayRead(n, reader) {
		return ErrUnconfirmed
	}
	if j, _ := v.Job(n); !v.MayRead(n, reader) {
		return errPrivate(j.ID)
	}
	return nil
}

func errPrivate(id task.JobID) error {
	return protocol.Refuse(protocol.CodeNotAllowed, "job %s is private; to ask its owner for access, see sheaf job show %[1]s", id)
}

// Fate returns the attempts at a final task, without their results. It reports false unless the host made one of them.
func (s *Reader) Fate(ctx context.Context, job string, level, index uint64, host task.Key) (page protocol.AttemptPage, isOwn bool) {
	l := Level{From: index, Limit: 1}
	_ = s.WithJob(job, func(v *state.State, n task.JobNumber) { // an unknown job leaves l without a stage
		if j, _ := v.Job(n); level < uint64(len(j.Stages)) {
			l.Stage, l.Count = j.Stages[level], v.Stage(j.Stages[level]).Count
		}
	})
	if l.Stage == 0 || host.IsZero() {
		return page, false
	}
	page, err := s.Attempts(ctx, l)
	for i, a := range page.Attempts {
		page.Attempts[i] = protocol.AttemptView{Index: a.Index, State: a.State}
		if a.Host == host {
			isOwn = true
			page.Attempts[i].Attempt, page.Attempts[i].Credit = a.Attempt, a.Credit
		}
	}
	return page, isOwn && err == nil
}
