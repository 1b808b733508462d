package httpapi

import (
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// ofState adapts a function that runs inside a view of the state.
func ofState[T any](s *Server, read func(*state.State) T) answer.Reading {
	return answer.Plain(func() (out T) {
		s.Node.View(func(v *state.State) { out = read(v) })
		return out
	})
}

func asText(read func(*http.Request) ([]byte, error)) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		b, err := read(r)
		if err == nil {
			answer.Send(w, http.StatusOK, answer.Text, "no-cache", b)
		}
		return err
	}
}

// fail sends an error as a refusal in JSON.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	e := s.Refusal(err)
	if (e.Code == protocol.CodeNotAllowed || e.Code == protocol.CodeNotFound) && r.Header.Get(protocol.HeaderKey) == "" && s.hasSecrets() {
		w.Header().Set(protocol.HeaderSign, "1")
	}
	if e.RetryMillis > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt((int64(e.RetryMillis)+999)/1000, 10))
	}
	answer.SendJSON(w, e.Code.HTTPStatus(), e)
}
