package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Any status but 2xx and 5xx makes the client give up a download, and every job that needs the file. So whatever may be
// different later, or at another coordinator, gets 503.

func notNow(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "60")
	http.Error(w, "this coordinator cannot send the file right now; try another coordinator, or try again later", http.StatusServiceUnavailable)
}

// ProgramPath returns the path at which coordinators serve a signed program.
func ProgramPath(f *formats.Signed) string {
	if f.IsSheaf() {
		return "/" + pathApplication + f.File
	}
	return fmt.Sprintf("/%s%s/0/%d", pathBlob, f.SHA256, f.Size)
}

// serveApplication sends one of the signed programs.
func (s *Server) serveApplication(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	if digest, ok := s.publishedProgram(name); ok {
		b, err := s.Public.Open(r.Context(), digest)
		if err != nil {
			notNow(w)
			return
		}
		defer b.Close()
		sendFile(w, r, io.NewSectionReader(b, 0, b.Size()))
		return
	}
	a := s.folderApplication()
	if a == nil {
		notNow(w)
		return
	}
	f, err := a.Open(name)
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
	sendFile(w, r, io.NewSectionReader(f, 0, info.Size()))
}

// serveBlob sends a module, or the part of a blob that is an input.
func (s *Server) serveBlob(w http.ResponseWriter, r *http.Request) {
	digest, err1 := task.ParseDigest(r.PathValue("digest"))
	offset, err2 := strconv.ParseUint(r.PathValue("offset"), 10, 62)
	length, err3 := strconv.ParseUint(r.PathValue("length"), 10, 62)
	if errors.Join(err1, err2, err3) != nil {
		http.NotFound(w, r)
		return
	}
	if s.Members.NotYet() != nil { // the cluster may be for members
		notNow(w)
		return
	}
	a, ok := s.accessOf(r, formats.File{Blob: digest, Offset: int64(offset), Length: int64(length)})
	if !ok {
		http.NotFound(w, r)
		return
	}
	if a.private {
		w.Header().Set("Cache-Control", "no-store")
	}
	b, err := s.store(a).Open(r.Context(), digest)
	switch {
	case errors.Is(err, storage.ErrNotFound) && !errors.Is(err, storage.ErrUnavailable) && s.Node.Serving():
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
	sendFile(w, r, io.NewSectionReader(b, int64(offset), int64(length)))
}

// sendFile sends bytes that never change, and that a browser must not show.
func sendFile(w http.ResponseWriter, r *http.Request, content *io.SectionReader) {
	var from int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil && from >= content.Size() {
		r.Header.Del("Range") // 416 would be the end of the job
	}
	w.Header().Set("Cache-Control", cmp.Or(w.Header().Get("Cache-Control"), answer.Immutable))
	answer.SendFile(w, r, content)
}

// module is what a client checks a downloaded module by.
type module struct {
	size int64
	md5  formats.MD5
}

// measure returns a file's size and MD5.
func (s *Server) measure(ctx context.Context, f formats.File, a access) (module, error) {
	m, ok := s.modules.Get(f.Digest)
	if ok {
		return m, nil
	}
	b, err := s.store(a).Open(ctx, f.Blob)
	if err != nil {
		return m, fmt.Errorf("blob %s: %w", f.Blob.Short(), err)
	}
	defer b.Close()
	if m.size = f.Length; f.Length == formats.WholeBlob {
		m.size = b.Size()
	}
	if m.md5, err = formats.SumMD5(io.NewSectionReader(b, f.Offset, m.size)); err != nil {
		return m, fmt.Errorf("blob %s: %w", f.Blob.Short(), err)
	}
	s.modules.Put(f.Digest, m, 1)
	return m, nil
}
