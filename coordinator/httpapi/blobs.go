package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

// download is a request for the bytes from ≤ i < to of a blob.
type download struct {
	digest   task.Digest
	from, to int64
	send     func(b storage.Blob, err error) error // gets the result of opening the blob, and closes it
}

func (s *Server) serveBlob(w http.ResponseWriter, r *http.Request) error {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return err
	}
	from, to := fixRange(r)
	return s.serveDownload(w, r, download{digest, from, to, func(b storage.Blob, err error) error {
		return answer.SendBlob(w, r, "blob", digest, b, err)
	}})
}

// servePart returns the handler for parts of blobs, which is how volunteers download.
func (s *Server) servePart() answer.Handler {
	sender := parts.NewSender()
	return func(w http.ResponseWriter, r *http.Request) error {
		q, err := parts.Parse(r)
		if err != nil {
			return err
		}
		from, to := q.Range()
		return s.serveDownload(w, r, download{q.Blob, from, to, func(b storage.Blob, err error) error {
			if errors.Is(err, storage.ErrNoSpace) { // nginx asks the next coordinator after a 429, but never after a 507
				return answer.Later(5000, "%v", answer.Unreadable("blob", q.Blob, err))
			}
			if err == nil {
				defer b.Close()
				err = sender.Send(w, q, b)
			}
			return answer.Unreadable("blob", q.Blob, err)
		}})
	}
}

// serveDownload sends a public blob, or a private job's file. To anyone who may not have that file, it does not exist.
func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request, d download) error {
	public := func(http.ResponseWriter, *http.Request) error {
		b, err := s.Public.Open(r.Context(), d.digest)
		if err == nil && s.sendDirect(w, r, b, d.digest) {
			return b.Close()
		}
		w.Header().Set("Cache-Control", answer.Immutable)
		if err = d.send(b, err); err != nil {
			w.Header().Del("Cache-Control")
		}
		return err
	}
	if answer.Personal(r) && s.hasSecrets() {
		if here, _ := s.Holds(r.Context(), d.digest); !here { // looking for a public copy would make all nodes fear a loss
			return s.privateOr(d, public)(w, r)
		}
	}
	err := public(w, r)
	if protocol.HasCode(err, protocol.CodeNotFound) && s.hasSecrets() { // it may belong to a job that has been published
		return s.privateOr(d, func(http.ResponseWriter, *http.Request) error { return err })(w, r)
	}
	return err
}

func (s *Server) privateOr(d download, otherwise answer.Handler) answer.Handler {
	allows := func(r *http.Request) (bool, error) {
		reader := s.Visitor(r)
		allowed, err := s.Private.Needs(r.Context(), reader, d.digest, d.from, d.to)
		if err == nil && !allowed {
			allowed, err = s.Private.MayRead(r.Context(), reader, d.digest)
		}
		return allowed, answer.Unreadable("blob", d.digest, err)
	}
	return s.Forward.Guarded(forward.Guard{Name: "file", Allows: allows, Otherwise: otherwise}, func(w http.ResponseWriter, r *http.Request) error {
		parts.ForbidCaching(w.Header())
		return d.send(s.Outputs.Open(r.Context(), d.digest))
	})
}

// fixRange returns the bytes from ≤ i < to that a request may get, and makes sure that it gets no others. Only a host's
// permission depends on the range, so an anonymous request is left as it is.
func fixRange(r *http.Request) (from, to int64) {
	var last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &from, &last); !answer.Personal(r) || err != nil || from < 0 || last < from || last >= storage.MaxBlobSize {
		return 0, storage.MaxBlobSize
	}
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, last))
	r.Header.Del("If-Range")
	return from, last + 1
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

// heldPrivately tells the signer whether it can put a file into a private job without uploading it.
func (s *Server) heldPrivately(r *http.Request) (any, error) {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return nil, err
	}
	b, err := s.Private.Of(s.Visitor(r)).Open(r.Context(), digest)
	if err == nil {
		return protocol.HeldView{Held: true}, b.Close()
	}
	if storage.IsMissingOrDamaged(err) {
		err = nil
	}
	return protocol.HeldView{}, answer.Unreadable("blob", digest, err)
}
