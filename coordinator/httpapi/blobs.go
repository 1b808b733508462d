package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

func (s *Server) serveBlob(w http.ResponseWriter, r *http.Request) error {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return err
	}
	if answer.Personal(r) && s.hasSecrets() {
		if here, _ := s.Holds(r.Context(), digest); !here { // looking for a public copy would make all nodes fear a loss
			return s.Forward.Confirmed(s.privateBlobOr(s.servePublicBlob))(w, r)
		}
	}
	err = s.servePublicBlob(w, r)
	if protocol.HasCode(err, protocol.CodeNotFound) && s.hasSecrets() { // it may belong to a job that has been published
		return s.Forward.Confirmed(s.privateBlobOr(func(http.ResponseWriter, *http.Request) error { return err }))(w, r)
	}
	return err
}

func (s *Server) servePublicBlob(w http.ResponseWriter, r *http.Request) error {
	digest, _ := answer.PathDigest(r) // serveBlob has checked it
	b, err := s.Public.Open(r.Context(), digest)
	if err == nil && s.sendDirect(w, r, b, digest) {
		return b.Close()
	}
	w.Header().Set("Cache-Control", answer.Immutable)
	return answer.SendBlob(w, r, "blob", digest, b, err)
}

// privateBlobOr returns a handler for the files of private jobs. Anyone who may not have a file is passed on, as if it did not exist.
func (s *Server) privateBlobOr(next answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		digest, _ := answer.PathDigest(r) // serveBlob has checked it
		from, to := fixRange(r)
		reader := s.Visitor(r)
		allowed, err := s.Private.Needs(r.Context(), reader, digest, from, to)
		if err == nil && !allowed {
			allowed, err = s.Private.MayRead(r.Context(), reader, digest)
		}
		if err != nil {
			return answer.Unreadable("blob", digest, err)
		} else if !allowed {
			return next(w, r)
		}
		b, err := s.Outputs.Open(r.Context(), digest)
		w.Header().Set("Cache-Control", "no-store")
		return answer.SendBlob(w, r, "blob", digest, b, err)
	}
}

// fixRange returns the bytes from ≤ i < to that a request may get, and makes sure that it gets no others.
func fixRange(r *http.Request) (from, to int64) {
	var last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &from, &last); err != nil || from < 0 || last < from || last >= storage.MaxBlobSize {
		return 0, storage.MaxBlobSize
	}
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, last))
	r.Header.Del("If-Range")
	return from, last + 1
}

// servePart returns the handler for parts of public blobs, which is how volunteers download.
func (s *Server) servePart() answer.Handler {
	sender := parts.NewSender()
	return func(w http.ResponseWriter, r *http.Request) error {
		q, err := parts.Parse(r)
		if err != nil {
			return err
		}
		b, err := s.Public.Open(r.Context(), q.Blob)
		if errors.Is(err, storage.ErrNoSpace) { // nginx asks the next coordinator after a 429, but never after a 507
			return answer.Later(5000, "%v", answer.Unreadable("blob", q.Blob, err))
		}
		if err != nil {
			return answer.Unreadable("blob", q.Blob, err)
		}
		defer b.Close()
		if s.sendDirect(w, r, b, q.Blob) {
			return nil
		}
		return answer.Unreadable("blob", q.Blob, sender.Send(w, q, b))
	}
}

// sendDirect redirects a client that can follow to a public blob, and reports whether it did.
func (s *Server) sendDirect(w http.ResponseWriter, r *http.Request, b storage.Blob, digest task.Digest) bool {
	if s.DirectPublic == nil || r.Header.Get(protocol.HeaderDirect) != protocol.DirectWanted || b.Size() < uploads.MinDirect {
		return false
	}
	url, err := s.DirectPublic.DownloadURL(r.Context(), digest)
	if err != nil {
		return false // it is sent from here
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Location", url)
	w.WriteHeader(http.StatusTemporaryRedirect)
	return true
}

func (s *Server) held(r *http.Request) (any, error) {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return nil, err
	}
	held, err := s.Holds(r.Context(), digest)
	return protocol.HeldView{Held: held}, answer.Unreadable("blob", digest, err)
}
