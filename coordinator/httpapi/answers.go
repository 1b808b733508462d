package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// reading returns the value with which a GET request is answered in JSON.
type reading func(*http.Request) (any, error)

// plain adapts a function that needs nothing from the request.
func plain[T any](read func() T) reading {
	return func(*http.Request) (any, error) { return read(), nil }
}

// ofState adapts a function that runs inside a view of the state.
func ofState[T any](s *Server, read func(*state.State) T) reading {
	return plain(func() (out T) {
		s.Node.View(func(v *state.State) { out = read(v) })
		return out
	})
}

func asJSON(read reading) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		v, err := read(r)
		if err != nil {
			return err
		}
		b, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("writing %T: %w", v, err)
		}
		sendJSON(w, r, append(b, '\n'))
		return nil
	}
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

// sendJSON writes JSON, or status 304 if the client already has it. Responses to signed requests may hold private data,
// so caches must not store them.
func sendJSON(w http.ResponseWriter, r *http.Request, b []byte) {
	w.Header().Set("Vary", protocol.HeaderKey)
	status, cache := http.StatusOK, "no-store"
	if r.Header.Get(protocol.HeaderKey) == "" {
		tag := `"` + task.Sum(b).String() + `"`
		w.Header().Set("ETag", tag)
		cache = "no-cache" // may be stored, but must be revalidated
		if known := r.Header.Get("If-None-Match"); known == "*" || strings.Contains(known, tag) {
			status, b = http.StatusNotModified, nil
		}
	}
	answer.Send(w, status, "application/json", cache, b)
}

// fail sends an error as a refusal in JSON.
func (s *Server) fail(w http.ResponseWriter, err error) {
	e := s.Refusal(err)
	if e.RetryMillis > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt((int64(e.RetryMillis)+999)/1000, 10))
	}
	answer.SendJSON(w, e.Code.HTTPStatus(), e)
}

// stream writes a response that may be slow, but must not stall.
type stream struct{ w http.ResponseWriter }

func (s stream) Write(p []byte) (int, error) {
	_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(answer.StallTimeout)) // connections in tests have no deadlines
	return s.w.Write(p)
}
