package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// view is the state as one request reads it. It is good inside of Server.view.
type view struct{ *state.State }

func (s *Server) view(fn func(view)) {
	s.cfg.Node.View(func(st *state.State) { fn(view{st}) })
}

// reading answers a request with something to be sent as JSON.
type reading func(*http.Request) (any, error)

func (s *Server) json(read reading) http.HandlerFunc {
	return s.try(func(w http.ResponseWriter, r *http.Request) error {
		v, err := read(r)
		if err == nil {
			s.send(w, r, v)
		}
		return err
	})
}

// try serves requests with a function that may refuse them, before it has answered.
func (s *Server) try(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			s.fail(w, err)
		}
	}
}

func ofState[T any](s *Server, read func(view) T) reading {
	return func(*http.Request) (any, error) {
		var out T
		s.view(func(v view) { out = read(v) })
		return out, nil
	}
}

func (s *Server) send(w http.ResponseWriter, r *http.Request, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		s.fail(w, fmt.Errorf("writing %T: %w", v, err))
		return
	}
	s.sendJSON(w, r, append(b, '\n'))
}

// sendJSON answers with JSON, or says that the reader has it already. Signed readings may hold private data, so nobody
// on the way may keep them.
func (s *Server) sendJSON(w http.ResponseWriter, r *http.Request, b []byte) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Vary", protocol.HeaderKey)
	if r.Header.Get(protocol.HeaderKey) != "" {
		h.Set("Cache-Control", "no-store")
		_, _ = w.Write(b) // a reader that went away asks again
		return
	}
	tag := `"` + task.Sum(b).String() + `"`
	h.Set("ETag", tag)
	h.Set("Cache-Control", "no-cache") // keep it, and ask each time whether it still holds
	if known := r.Header.Get("If-None-Match"); known == "*" || strings.Contains(known, tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	_, _ = w.Write(b) // see above
}

func (s *Server) fail(w http.ResponseWriter, err error) {
	e := s.refusal(err)
	if e.RetryMillis > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt((int64(e.RetryMillis)+999)/1000, 10))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Code.HTTPStatus())
	_ = json.NewEncoder(w).Encode(e) // see sendJSON
}

// refusal is what a caller is told about an error. Only the log tells of faults of this node.
func (s *Server) refusal(err error) *protocol.Error {
	e := protocol.AsError(err)
	s.cfg.Refused(e.Code)
	if e.Code == protocol.CodeInternal {
		s.cfg.Logger.Error("a request failed", "error", err)
	}
	return e
}

func numberInPath(r *http.Request, name string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(r.PathValue(name), 10, bits)
	if err != nil {
		return 0, protocol.Refuse(protocol.CodeMalformed, "%s: want a number, got %q", name, r.PathValue(name))
	}
	return n, nil
}

func digestInPath(r *http.Request) (task.Digest, error) {
	d, err := task.ParseDigest(r.PathValue("digest"))
	if err != nil {
		return d, protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	return d, nil
}

// pageBounds reads from and limit of a query.
func pageBounds(r *http.Request) (from uint64, limit int, err error) {
	limit = protocol.MaxPage
	q := r.URL.Query()
	if t := q.Get("from"); t != "" {
		if from, err = strconv.ParseUint(t, 10, 64); err != nil {
			return 0, 0, protocol.Refuse(protocol.CodeMalformed, "from: want the number of a task, got %q", t)
		}
	}
	if t := q.Get("limit"); t != "" {
		if limit, err = strconv.Atoi(t); err != nil || limit < 1 || limit > protocol.MaxPage {
			return 0, 0, protocol.Refuse(protocol.CodeMalformed, "limit: want 1 to %d, got %q", protocol.MaxPage, t)
		}
	}
	return from, limit, nil
}

func (s *Server) reader(r *http.Request) task.Key {
	key, err := task.ParseKey(r.Header.Get(protocol.HeaderKey))
	if err != nil {
		return task.Key{}
	}
	at := protocol.ParseMillis(r.Header.Get(protocol.HeaderTime))
	now := s.cfg.Node.Now()
	fresh := at >= now-protocol.ReadWindow && at <= now+protocol.ReadWindow
	if !fresh || !protocol.VerifyRead(key, s.cfg.Cluster, r.URL.Path, at, protocol.DecodeSignature(r.Header.Get(protocol.HeaderSignature))) {
		return task.Key{}
	}
	return key
}

func later(millis uint32, format string, args ...any) *protocol.Error {
	return &protocol.Error{Code: protocol.CodeOverloaded, Text: fmt.Sprintf(format, args...), RetryMillis: millis}
}
