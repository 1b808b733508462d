package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// withPrivacy completes the view of a private job. For a reader who may not see the job, it copies only the public facts, so
// that a new field is private unless it is listed here.
func withPrivacy(v *state.State, n task.JobNumber, full protocol.JobView, reader task.Key) protocol.JobView {
	j, _ := v.Job(n)
	full.Private = &protocol.PrivateView{Published: !v.Work.Hidden(n), Opens: j.Access.Opens, Commitment: j.Access.Commitment, Withheld: !v.MayRead(n, reader)}
	if reader == full.Publisher {
		full.Private.Readers = j.Access.Readers
	}
	if !full.Private.Withheld {
		return full
	}
	out := protocol.JobView{
		Job: full.Job, Name: protocol.WithheldName, Project: full.Project, Publisher: full.Publisher, Class: full.Class, State: full.State,
		Submitted: full.Submitted, Finished: full.Finished, Due: full.Due, Late: full.Late, Replicate: full.Replicate, Bound: full.Bound,
		Collect: task.CollectFiles, Continues: full.Continues, AllLevels: full.AllLevels, Progress: full.Progress, Retention: full.Retention,
		Stored: full.Stored, Private: full.Private,
	}
	for _, l := range full.Levels {
		out.Levels = append(out.Levels, protocol.LevelView{Level: l.Level, Tasks: l.Tasks, Begun: l.Begun, Released: l.Released, Sealed: l.Sealed, Errors: l.Errors, Failed: l.Failed})
	}
	return out
}

// checkReader returns a refusal if a job is private, and the reader may not see it.
func checkReader(v *state.State, n task.JobNumber, reader task.Key) error {
	if j, _ := v.Job(n); !v.MayRead(n, reader) {
		return protocol.Refuse(protocol.CodeNotAllowed, "job %s is private; to ask its owner for access, see sheaf job show %[1]s", j.ID)
	}
	return nil
}
