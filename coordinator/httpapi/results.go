package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// pageBounds reads from and limit of a query.
func pageBounds(r *http.Request) (from uint64, limit int, err error) {
	limit = protocol.MaxPage
	q := r.URL.Query()
	if t := q.Get("from"); t != "" {
		if from, err = strconv.ParseUint(t, 10, 64); err != nil {
			return 0, 0, protocol.Refuse(protocol.CodeMalformed, "from: expected a task number, got %q", t)
		}
	}
	if t := q.Get("limit"); t != "" {
		if limit, err = strconv.Atoi(t); err != nil || limit < 1 || limit > protocol.MaxPage {
			return 0, 0, protocol.Refuse(protocol.CodeMalformed, "limit: expected 1 to %d, got %q", protocol.MaxPage, t)
		}
	}
	return from, limit, nil
}

// level finds the level in a request's path. With accepted=1, the job's publisher also sees results that are not final.
func (s *Server) level(r *http.Request) (l views.Level, err error) {
	number, err := answer.PathNumber(r, "level", 8)
	if err != nil {
		return l, err
	}
	l, err = s.Views.Level(r.PathValue("job"), number, s.Visitor(r))
	l.Provisional = l.Provisional && isSet(r, "accepted")
	return l, err
}

// task is like level, for a path that names a task.
func (s *Server) task(r *http.Request) (l views.Level, index uint64, err error) {
	if index, err = answer.PathNumber(r, "index", 64); err == nil {
		l, err = s.level(r)
	}
	return l, index, err
}

// pageOf adapts a function that returns a page of a level.
func pageOf[T any](s *Server, read func(context.Context, views.Level) (T, error)) answer.Reading {
	return func(r *http.Request) (any, error) {
		from, limit, err := pageBounds(r)
		if err != nil {
			return nil, err
		}
		l, err := s.level(r)
		if err != nil {
			return nil, err
		}
		l.From, l.Limit, l.Inline, l.Brief = from, limit, isSet(r, "inline"), isSet(r, "brief")
		if known := answer.Query(r, "known"); known != "" {
			if l.Known, err = task.ParseDigest(known); err != nil {
				return nil, protocol.Refuse(protocol.CodeMalformed, "known: expected a page tag: %v", err)
			}
		}
		return read(r.Context(), l)
	}
}

// attempts lists a level's attempts. Of a private job, it tells a host only what became of its own work.
func (s *Server) attempts(r *http.Request) (any, error) {
	page, err := pageOf(s, s.Views.Attempts)(r)
	if !protocol.HasCode(err, protocol.CodeNotAllowed) {
		return page, err
	}
	level, _ := answer.PathNumber(r, "level", 8) // pageOf has checked both
	index, _, _ := pageBounds(r)
	if own, ok := s.Views.Fate(r.Context(), r.PathValue("job"), level, index, s.Signer(r)); ok {
		return own, nil
	}
	return nil, err
}

func (s *Server) serveOutput(w http.ResponseWriter, r *http.Request) error {
	file, err := answer.PathNumber(r, "file", 16)
	if err != nil {
		return err
	}
	l, index, err := s.task(r)
	if err != nil {
		return err
	}
	var t *sheaves.Task
	l.From, l.Limit = index, 1
	if _, _, err := s.Views.Decided(r.Context(), l, func(_ uint64, chunk *sheaves.Sheaf, _ bool) { t = chunk.Task(index) }); err != nil {
		return err
	}
	want := "released"
	if l.Provisional {
		want = "accepted"
	}
	if l.Provisional || answer.Personal(r) {
		w.Header().Set("Cache-Control", "no-store")
	}
	if t == nil || t.Fail != 0 {
		return protocol.Refuse(protocol.CodeNotFound, "task %d has no %s result", index, want)
	}
	list, err := s.Views.OutputList(r.Context(), l.Stage, index, t.Result.Output)
	if err != nil {
		return err
	}
	if file >= uint64(len(list)) {
		return protocol.Refuse(protocol.CodeNotFound, "task %d has %d files, so the file number is out of range", index, len(list))
	}
	b, err := s.Views.Archive.OpenOutput(r.Context(), l.Stage, index, list[file].Digest)
	return answer.SendBlob(w, r, "output", list[file].Digest, b, err)
}

var errNotPublisher = protocol.Refuse(protocol.CodeNotAllowed, "only the job's publisher may read the logs of its tasks; sign the request with the publisher's key")

// stopped lists the undecided tasks whose attempts were stopped lately, for the job's publisher only (T3).
func (s *Server) stopped(r *http.Request) (any, error) {
	l, err := s.level(r)
	if err != nil {
		return nil, err
	}
	if !l.Owner {
		return nil, errNotPublisher
	}
	list := []protocol.ResultView{}
	for _, stop := range s.Dispatch.Stops(l.Stage) {
		decided := false
		l.From, l.Limit, l.Provisional = stop.Index, 1, true
		if _, _, err := s.Views.Decided(r.Context(), l, func(uint64, *sheaves.Sheaf, bool) { decided = true }); err != nil {
			return nil, err
		}
		ended := "stopped without a result"
		if stop.TimedOut {
			ended = "stopped at the wall-clock time limit"
		}
		if !decided {
			list = append(list, protocol.ResultView{Index: stop.Index, Exit: task.ExitFailed, Ended: ended, Provisional: true})
		}
	}
	return list, nil
}

// taskLog refuses everyone but the job's publisher, and does not tell others whether there is a log (T3).
func (s *Server) taskLog(r *http.Request) (any, error) {
	l, index, err := s.task(r)
	if err != nil {
		return nil, err
	}
	if !l.Owner {
		return nil, errNotPublisher
	}
	if log, ok := s.Dispatch.TaskLog(l.Stage, index); ok {
		return log, nil
	}
	return nil, protocol.Refuse(protocol.CodeNotFound, "the cluster has no log of task %d: its result has all that it printed, no volunteer sent a log, or the log was lost to a restart, a change of leader or newer logs", index)
}

func (s *Server) errata(r *http.Request) (any, error) {
	from, limit, err := pageBounds(r)
	if err != nil {
		return nil, err
	}
	return s.Views.Errata(r.Context(), r.PathValue("job"), s.Visitor(r), from, limit)
}

func (s *Server) disagreement(r *http.Request) (any, error) {
	return s.Views.Disagreement(r.Context(), r.PathValue("job"), s.Visitor(r))
}
