package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// What follows is for who looks into a dispute, an operator or a referee: what became of a task with each of its hosts,
// what their programs went through, and single states of it.

var attemptStates = map[state.AttemptState]string{
	state.AttemptOpen: "open", state.AttemptReported: "reported", state.AttemptValid: "valid", state.AttemptWrong: "wrong",
	state.AttemptExpired: "expired", state.AttemptReturned: "returned", state.AttemptDropped: "dropped", state.AttemptVoid: "void", state.AttemptTold: "told",
}

func (s *Server) taskView(r *http.Request) (any, error) {
	index, err := numberInPath(r, "index", 64)
	if err != nil {
		return nil, err
	}
	l, err := s.level(r)
	if err != nil {
		return nil, err
	}
	if index >= l.count {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no task %d, the level has %d", index, l.count)
	}
	out := protocol.TaskView{Index: index, Attempts: []protocol.TrailAttempt{}}
	sealed := false
	s.view(func(v view) {
		st := v.Stage(l.stage)
		j, _ := v.Job(st.Job)
		out.Job, out.Level, out.Released = j.ID, st.Level, v.TaskReleased(l.stage, index)
		_, recorded := v.Task(l.stage, index)
		sealed = !recorded && index < st.Cursor
		out.Attempts = append(out.Attempts, v.attemptsAt(l.stage, index)...)
	})
	if sealed {
		chunk, err := s.cfg.Archive.Chunk(r.Context(), l.stage, index/state.ChunkTasks)
		if err != nil {
			return nil, err
		}
		if chunk == nil || chunk.Task(index) == nil {
			return nil, protocol.Refuse(protocol.CodeNotFound, "nothing is kept of task %d: its job was cancelled before it was released", index)
		}
		s.view(func(v view) {
			for _, a := range chunk.Task(index).Attempts {
				one := protocol.TrailAttempt{Trail: a.Trail, AttemptView: attemptView(index, chunk, a)}
				v.nameHost(&one.AttemptView)
				out.Attempts = append(out.Attempts, one)
			}
		})
	}
	return out, s.addTrails(r.Context(), l.stage, &out)
}

func (v view) attemptsAt(stage task.StageID, i uint64) (out []protocol.TrailAttempt) {
	v.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
		h := v.Host(a.Host)
		out = append(out, protocol.TrailAttempt{Trail: v.TrailOf(id), AttemptView: protocol.AttemptView{
			Index: i, Attempt: id, Host: h.Key, HostName: h.Name, State: attemptStates[a.State],
			Exit: a.Exit, Output: a.Output, Work: a.Work, Credit: a.Credit(),
		}})
	})
	return out
}

func (s *Server) addTrails(ctx context.Context, stage task.StageID, t *protocol.TaskView) error {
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

// trail reads a trail of an attempt at a task; that of the zero digest is empty.
func (s *Server) trail(ctx context.Context, stage task.StageID, i uint64, digest task.Digest) (task.Trail, error) {
	if digest.IsZero() {
		return task.Trail{}, nil
	}
	b, err := s.cfg.Archive.ReadOutput(ctx, stage, i, digest, int64(task.MaxTrail))
	if err != nil {
		return task.Trail{}, readRefusal("trail", digest, err)
	}
	return task.DecodeTrail(b)
}

// dispute is the results that do not agree, with their trails, for the referee that got the task.
func (s *Server) dispute(r *http.Request) (any, error) {
	id, err := numberInPath(r, "attempt", 64)
	if err != nil {
		return nil, err
	}
	key, attempt := s.reader(r), task.AttemptID(id)
	out := protocol.TaskView{Attempts: []protocol.TrailAttempt{}}
	var stage task.StageID
	own := false
	s.view(func(v view) {
		a, ok := v.Attempt(attempt)
		if own = ok && v.Host(a.Host).Key == key; !own {
			return
		}
		j, _ := v.Job(v.JobOf(a.Stage))
		stage, out.Job, out.Level, out.Index = a.Stage, j.ID, v.Stage(a.Stage).Level, uint64(a.Index)
		results := v.Trust.Disputed(attempt)
		for _, t := range v.attemptsAt(stage, out.Index) {
			if slices.Contains(results, t.Attempt) {
				out.Attempts = append(out.Attempts, t)
			}
		}
	})
	if !own {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "attempt %d is not that of the host whose key signed the reading", attempt)
	}
	return out, s.addTrails(r.Context(), stage, &out)
}

func (s *Server) serveState(w http.ResponseWriter, r *http.Request) error {
	id, err := numberInPath(r, "attempt", 64)
	if err != nil {
		return err
	}
	want := protocol.State{Attempt: task.AttemptID(id)}
	if want.Digest, err = digestInPath(r); err != nil {
		return err
	}
	if !s.settles(s.reader(r), want.Attempt) {
		if err := s.operatorOnly(r, protocol.RoleModerator); err != nil {
			return err
		}
	}
	if err := s.findState(r.Context(), want); err != nil {
		return err
	}
	b, err := s.cfg.Outputs.Open(r.Context(), want.Digest)
	if errors.Is(err, storage.ErrNotFound) {
		return s.askFor(want)
	}
	return s.sendBlob(w, r, "state", want.Digest, b, err)
}

func (s *Server) settles(key task.Key, attempt task.AttemptID) (yes bool) {
	s.view(func(v view) {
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

// findState refuses a state that is not in the attempt's trail. Without a record of the attempt nobody can tell; its
// states stay for a while.
func (s *Server) findState(ctx context.Context, want protocol.State) error {
	var stage task.StageID
	var index uint64
	var digest task.Digest
	known := false
	s.view(func(v view) {
		if a, ok := v.Attempt(want.Attempt); ok {
			known, stage, index, digest = true, a.Stage, uint64(a.Index), v.TrailOf(want.Attempt)
		}
	})
	if !known {
		return nil
	}
	t, err := s.trail(ctx, stage, index, digest)
	if err == nil && !slices.Contains(t.States, want.Digest) {
		err = protocol.Refuse(protocol.CodeInvalid, "attempt %d did not say that it went through state %s; its trail has %d states", want.Attempt, want.Digest, len(t.States))
	}
	return err
}

const askAgain = 2000 // when to ask again for a state, in milliseconds: hosts call every second or two

func (s *Server) askFor(want protocol.State) error {
	var name string
	host, most := s.cfg.Dispatch.Asked(want)
	s.view(func(v view) {
		if a, ok := v.Attempt(want.Attempt); ok && !v.TaskReleased(a.Stage, uint64(a.Index)) {
			host, most = a.Host, v.maxState(a)
		}
		if most > 0 {
			name = v.Host(host).Name
		}
	})
	if most == 0 {
		return protocol.Refuse(protocol.CodeConflict, "state %s is not here, and the result of attempt %d is final, or not known: its host keeps no states of it any more", want.Digest, want.Attempt)
	}
	if err := s.cfg.Dispatch.Ask(host, want, most); err != nil {
		return err
	}
	return &protocol.Error{
		Code: protocol.CodeMissingBlob, RetryMillis: askAgain,
		Text: fmt.Sprintf("state %s is still with host %s, which is asked for it when it calls; ask again until it is here", want.Digest, name),
	}
}

// maxState is the most bytes of a state: its memory and the files below /out and /ckpt, each as large as the outputs
// may be.
func (v view) maxState(a *state.Attempt) int64 {
	st := v.Stage(a.Stage)
	_, spec := v.Job(st.Job)
	limits := spec.LimitsOf(st.Level)
	n := int64(limits.Memory) + 2*int64(limits.Output)
	return n + n/1024 + 4<<20
}
