package boinc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Any status but 2xx and 5xx makes the client give up a download, and every job that needs the file. So whatever may be
// different later, or at another coordinator, gets 503.

func notNow(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "60")
	http.Error(w, "this coordinator cannot send the file now; try another one, or again later", http.StatusServiceUnavailable)
}

// signedFolder follows the folder of the application, so that a new version or key needs no restart.
type signedFolder struct {
	newest atomic.Pointer[boinc.Application] // nil: that of the start
	due    atomic.Int64                      // the next look, in Unix seconds

	looking sync.Mutex
	listed  time.Time // when the list of newest was written
}

const lookEvery = 15 // seconds

// application is what is served now. One request at a time waits while a changed folder is checked.
func (s *Server) application() *boinc.Application {
	f := &s.signed
	if s.cfg.Folder != "" && time.Now().Unix() >= f.due.Load() && f.looking.TryLock() {
		defer f.looking.Unlock()
		if err := f.look(s.cfg.Folder); err != nil {
			s.cfg.Logger.Warn("the folder of BOINC's application cannot be used now; the earlier version stays", "error", err)
		}
		f.due.Store(time.Now().Unix() + lookEvery)
	}
	return cmp.Or(f.newest.Load(), s.cfg.Application)
}

func (f *signedFolder) look(dir string) error {
	info, err := os.Stat(filepath.Join(dir, boinc.ListName))
	if err != nil || info.ModTime().Equal(f.listed) {
		return err
	}
	a, err := boinc.OpenApplication(context.Background(), dir) // it is read for all requests, whichever ends
	if err == nil {
		f.newest.Store(a)
		f.listed = info.ModTime()
	}
	return err
}

// serveApplication sends one of the signed programs.
func (s *Server) serveApplication(w http.ResponseWriter, r *http.Request) {
	a := s.application()
	if a == nil {
		notNow(w)
		return
	}
	f, err := a.Open(r.PathValue("name"))
	if err != nil {
		notNow(w) // another coordinator may have a newer folder
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		notNow(w)
		return
	}
	sendFile(w, r, f, info.Size())
}

// serveBlob sends a module, or the part of a public blob that is an input.
func (s *Server) serveBlob(w http.ResponseWriter, r *http.Request) {
	digest, err1 := task.ParseDigest(r.PathValue("digest"))
	offset, err2 := strconv.ParseUint(r.PathValue("offset"), 10, 62)
	length, err3 := strconv.ParseUint(r.PathValue("length"), 10, 62)
	if errors.Join(err1, err2, err3) != nil {
		http.NotFound(w, r)
		return
	}
	b, err := s.cfg.Public.Open(r.Context(), digest)
	switch {
	case errors.Is(err, storage.ErrNotFound) && !errors.Is(err, storage.ErrUnavailable) && s.cfg.Node.Serving():
		http.NotFound(w, r) // the leader knows all coordinators, and has asked them
		return
	case err != nil:
		notNow(w)
		return
	}
	defer b.Close()
	if int64(offset+length) > b.Size() {
		http.NotFound(w, r)
		return
	}
	sendFile(w, r, io.NewSectionReader(b, int64(offset), int64(length)), int64(length))
}

// sendFile sends bytes that never change, and that a browser must not show.
func sendFile(w http.ResponseWriter, r *http.Request, content io.ReadSeeker, size int64) {
	var from int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil && from >= size {
		r.Header.Del("Range") // 416 would be the end of the job
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", "attachment")
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	http.ServeContent(w, r, "", time.Time{}, content)
}

// module is what a client checks a downloaded module by.
type module struct {
	size int64
	md5  boinc.MD5
}

func (s *Server) moduleOf(ctx context.Context, digest task.Digest) (module, error) {
	m, ok := s.modules.get(digest)
	if ok {
		return m, nil
	}
	b, err := s.cfg.Public.Open(ctx, digest)
	if err != nil {
		return m, fmt.Errorf("module %s: %w", digest.Short(), err)
	}
	defer b.Close()
	m.size = b.Size()
	if m.md5, err = boinc.SumMD5(io.NewSectionReader(b, 0, m.size)); err != nil {
		return m, fmt.Errorf("module %s: %w", digest.Short(), err)
	}
	s.modules.put(digest, m)
	return m, nil
}
