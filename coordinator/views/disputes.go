package views

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// These views are for an operator or a referee who investigates a dispute: all attempts at a task, with the hashes of
// their checkpoints.

var attemptStates = map[state.AttemptState]string{
	state.AttemptOpen: "open", state.AttemptReported: "reported", state.AttemptValid: "valid", state.AttemptWrong: "wrong",
	state.AttemptExpired: "expired", state.AttemptReturned: "returned", state.AttemptDropped: "dropped", state.AttemptVoid: "void", state.AttemptTold: "told",
}

// Task returns all attempts at a task, even before its release. It is for operators only.
func (s *Reader) Task(ctx context.Context, l Level, index uint64) (*protocol.TaskView, error) {
	if index >= l.Count {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no task %d; the level has %d tasks", index, l.Count)
	}
	out := &protocol.TaskView{Index: index, Attempts: []protocol.TrailAttempt{}}
	sealed := false
	s.Node.View(func(v *state.State) {
		st := v.Stage(l.Stage)
		j, _ := v.Job(st.Job)
		out.Job, out.Level, out.Released = j.ID, st.Level, v.TaskReleased(l.Stage, index)
		_, recorded := v.Task(l.Stage, index)
		sealed = !recorded && index < st.Cursor
		out.Attempts = append(out.Attempts, attemptsAt(v, l.Stage, index)...)
	})
	if sealed {
		chunk, err := s.Archive.Chunk(ctx, l.Stage, index/state.ChunkTasks)
		if err != nil {
			return nil, err
		}
		if chunk == nil || chunk.Task(index) == nil {
			return nil, protocol.Refuse(protocol.CodeNotFound, "there is no record of task %d: its job was cancelled before the task was final", index)
		}
		s.Node.View(func(v *state.State) {
			for _, a := range chunk.Task(index).Attempts {
				one := protocol.TrailAttempt{Trail: a.Trail, AttemptView: attemptView(index, chunk, a)}
				nameHost(v, &one.AttemptView)
				out.Attempts = append(out.Attempts, one)
			}
		})
	}
	return out, s.addTrails(ctx, l.Stage, out)
}

func attemptsAt(v *state.State, stage task.StageID, i uint64) (out []protocol.TrailAttempt) {
	v.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
		h := v.Host(a.Host)
		out = append(out, protocol.TrailAttempt{Trail: v.Work.TrailOf(id), AttemptView: protocol.AttemptView{
			Index: i, Attempt: id, Host: h.Key, HostName: h.Name, State: attemptStates[a.State],
			Exit: a.Exit, Output: a.Output, Work: a.Work, Credit: a.Credit(),
		}})
	})
	return out
}

func (s *Reader) addTrails(ctx context.Context, stage task.StageID, t *protocol.TaskView) error {
	for k := range t.Attempts {
		a := &t.Attempts[k]
		trail, err := s.trail(ctx, stage, t.Index, a.Trail)
		if err != nil {
			return err
		}
		a.Every, a.States = trail.Every, trail.States
	}
	return nil
}

// trail reads an attempt's checkpoint hashes. The zero digest gives an empty trail.
func (s *Reader) trail(ctx context.Context, stage task.StageID, i uint64, digest task.Digest) (task.Trail, error) {
	if digest.IsZero() {
		return task.Trail{}, nil
	}
	b, err := s.Archive.ReadOutput(ctx, stage, i, digest, int64(task.MaxTrail))
	if err != nil {
		return task.Trail{}, answer.Unreadable("trail", digest, err)
	}
	return task.DecodeTrail(b)
}

// Dispute returns the conflicting results and their trails, if key belongs to the referee that holds the attempt.
func (s *Reader) Dispute(ctx context.Context, attempt task.AttemptID, key task.Key) (*protocol.TaskView, error) {
	out := &protocol.TaskView{Attempts: []protocol.TrailAttempt{}}
	var stage task.StageID
	s.Node.View(func(v *state.State) {
		a, ok := v.Attempt(attempt)
		if !ok || v.Host(a.Host).Key != key {
			return
		}
		j, _ := v.Job(v.JobOf(a.Stage))
		stage, out.Job, out.Level, out.Index = a.Stage, j.ID, v.Stage(a.Stage).Level, uint64(a.Index)
		results := v.Trust.Disputed(attempt)
		for _, t := range attemptsAt(v, stage, out.Index) {
			if slices.Contains(results, t.Attempt) {
				out.Attempts = append(out.Attempts, t)
			}
		}
	})
	if stage == 0 {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "attempt %d does not belong to the host that signed the request", attempt)
	}
	return out, s.addTrails(ctx, stage, out)
}

// Settles reports whether key belongs to a referee that is working on the same task as the attempt.
func (s *Reader) Settles(key task.Key, attempt task.AttemptID) (yes bool) {
	s.Node.View(func(v *state.State) {
		host, h, ok := v.HostByKey(key)
		a, known := v.Attempt(attempt)
		if !ok || !known || h.Referee == 0 {
			return
		}
		v.OpenOf(host, func(_ task.AttemptID, own *state.Attempt) {
			yes = yes || own.Stage == a.Stage && own.Index == a.Index
		})
	})
	return yes
}

// CheckState rejects a checkpoint that is not in the attempt's trail. If the attempt's record is gone, there is nothing
// to check against, and its checkpoints remain readable while they are stored.
func (s *Reader) CheckState(ctx context.Context, want protocol.State) error {
	var stage task.StageID
	var index uint64
	var digest task.Digest
	s.Node.View(func(v *state.State) {
		if a, ok := v.Attempt(want.Attempt); ok {
			stage, index, digest = a.Stage, uint64(a.Index), v.Work.TrailOf(want.Attempt)
		}
	})
	if stage == 0 {
		return nil
	}
	t, err := s.trail(ctx, stage, index, digest)
	if err == nil && !slices.Contains(t.States, want.Digest) {
		err = protocol.Refuse(protocol.CodeInvalid, "attempt %d did not report checkpoint %s; its trail has %d checkpoints", want.Attempt, want.Digest, len(t.States))
	}
	return err
}
