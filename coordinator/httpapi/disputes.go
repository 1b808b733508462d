package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// These handlers serve an operator or a referee who investigates a dispute.

func (s *Server) taskView(r *http.Request) (any, error) {
	l, index, err := s.task(r)
	if err != nil {
		return nil, err
	}
	return s.Views.Task(r.Context(), l, index)
}

func (s *Server) rivals(r *http.Request) (any, error) {
	l, index, err := s.task(r)
	if err != nil {
		return nil, err
	}
	return s.Views.Rivals(r.Context(), l, index)
}

func (s *Server) dispute(r *http.Request) (any, error) {
	id, err := answer.PathNumber(r, "attempt", 64)
	if err != nil {
		return nil, err
	}
	return s.Views.Dispute(r.Context(), task.AttemptID(id), s.Signer(r))
}

// serveState sends a checkpoint of an attempt. If the host has not uploaded it yet, the host is asked to.
func (s *Server) serveState(w http.ResponseWriter, r *http.Request) error {
	id, err := answer.PathNumber(r, "attempt", 64)
	if err != nil {
		return err
	}
	want := protocol.State{Attempt: task.AttemptID(id)}
	if want.Digest, err = answer.PathDigest(r); err != nil {
		return err
	}
	if !s.Views.Settles(s.Signer(r), want.Attempt) {
		if err := s.OperatorOnly(r, protocol.RoleModerator); err != nil {
			return err
		}
	}
	if err := s.Views.CheckState(r.Context(), want); err != nil {
		return err
	}
	var receipt storage.Small
	s.Node.View(func(v *state.State) { receipt = private.AttemptReceipt(v, want.Attempt, want.Digest) })
	if has, _ := s.Private.Has(r.Context(), receipt); !has { // a trail can name any digest
		return s.askFor(want)
	}
	b, err := s.Outputs.Open(r.Context(), want.Digest)
	if errors.Is(err, storage.ErrNotFound) {
		return s.askFor(want)
	}
	return answer.SendBlob(w, r, "state", want.Digest, b, err)
}

const askAgain = 2000 // when to ask again for a state, in milliseconds: hosts call every second or two

func (s *Server) askFor(want protocol.State) error {
	var name string
	host, most := s.Dispatch.Asked(want)
	s.Node.View(func(v *state.State) {
		if a, ok := v.Attempt(want.Attempt); ok && !v.TaskReleased(a.Stage, uint64(a.Index)) {
			host, most = a.Host, maxState(v, a)
		}
		if most > 0 {
			name = v.Host(host).Name
		}
	})
	if most == 0 {
		return protocol.Refuse(protocol.CodeConflict, "checkpoint %s is not stored here, and the result of attempt %d is final or unknown, so its host no longer has its checkpoints", want.Digest, want.Attempt)
	}
	if err := s.Dispatch.Ask(host, want, most); err != nil {
		return err
	}
	return &protocol.Error{
		Code: protocol.CodeMissingBlob, RetryMillis: askAgain,
		Text: fmt.Sprintf("checkpoint %s is still on host %s, and will be requested when the host next connects; retry until the checkpoint arrives", want.Digest, name),
	}
}

// maxState returns the size limit of a checkpoint: the memory, plus the files under /out and /ckpt, each of which may
// be as large as the outputs.
func maxState(v *state.State, a *state.Attempt) int64 {
	st := v.Stage(a.Stage)
	_, spec := v.Job(st.Job)
	limits := spec.LimitsOf(st.Level)
	n := int64(limits.Memory) + 2*int64(limits.Output)
	return n + n/1024 + 4<<20
}

func (s *Server) docket(r *http.Request) (_ any, err error) {
	scope := protocol.Scope{Project: answer.Query(r, "project")}
	if job := answer.Query(r, "job"); job != "" {
		if scope.Job, err = task.ParseJobID(job); err != nil {
			return nil, protocol.Refuse(protocol.CodeMalformed, "%v", err)
		}
	}
	return s.Views.Docket(scope, s.Signer(r))
}
