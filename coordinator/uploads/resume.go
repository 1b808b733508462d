package uploads

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/storage/reserve"
)

// resume receives a part of a large upload, and stores the blob once it is complete. After a broken connection, the
// sender first asks for the offset at which to resume.
func (s *Server) resume(u *upload) (err error) {
	r, o := u.r, &u.file
	if o.Size, err = strconv.ParseInt(r.Header.Get(protocol.HeaderSize), 10, 64); err != nil || o.Size < 0 {
		return protocol.Refuse(protocol.CodeMalformed, "a resumable upload needs the header %s", protocol.HeaderSize)
	}
	if err := u.checkSize(o.Size); err != nil {
		return err
	}
	from := r.Header.Get(protocol.HeaderOffset)
	if from == protocol.OffsetUnknown {
		n, err := s.Partial.Length(u.file)
		if err == nil {
			err = s.quota.allows(u.by, o.Size-n) // before it is sent, here or elsewhere
		}
		if n == 0 && err == nil {
			u.offerDirect()
		}
		return resumeAt(u.w, n, err)
	}
	offset, err := strconv.ParseInt(from, 10, 64)
	if err != nil || offset < 0 || offset > o.Size {
		return protocol.Refuse(protocol.CodeMalformed, "header %s is %q; expected an offset within the blob, or %s", protocol.HeaderOffset, from, protocol.OffsetUnknown)
	}
	if r.Header.Get(protocol.HeaderDirect) == protocol.DirectSent {
		return s.storing(u.w, r, func() error {
			return s.quota.spend(u.by, o.Size, u.acceptDirect)
		})
	}
	var refused *protocol.Error
	length, err := s.appendPart(u, offset)
	switch {
	case errors.Is(err, partial.ErrOffset), errors.Is(err, partial.ErrTakenOver):
		return answer.Later(100, "%v; the upload can continue from the current offset", err)
	case errors.As(err, &refused):
		return refused
	case err != nil:
		return uploadRefusal(o.Digest, err)
	case length < o.Size:
		return resumeAt(u.w, length, nil)
	}
	return s.storing(u.w, r, func() error {
		err := s.Partial.Finish(u.file, func(all io.Reader) error { return u.to.Store.Put(r.Context(), o.Digest, o.Size, all) })
		if errors.Is(err, storage.ErrMismatch) && offset > 0 {
			// An earlier part may have been damaged, for example by a power cut.
			return protocol.Refuse(protocol.CodeMalformed, "blob %s did not arrive intact (%v); restart the upload from the beginning", o.Digest.Short(), err)
		}
		return uploadRefusal(o.Digest, err)
	})
}

// resumeAt tells the sender how many bytes of the blob this node has, and returns err.
func resumeAt(w http.ResponseWriter, offset int64, err error) error {
	w.Header().Set(protocol.HeaderOffset, strconv.FormatInt(offset, 10))
	return finish(w, http.StatusAccepted, err)
}

const aliveEvery = 15 * time.Second // interval of keep-alive bytes; proxies give up after a minute

// storing runs store and answers the request. If that takes long, a sender that supports it receives spaces as
// keep-alives, followed by the outcome.
func (s *Server) storing(w http.ResponseWriter, r *http.Request, store func() error) error {
	if r.Header.Get(protocol.HeaderAlive) != protocol.AliveWanted {
		return finish(w, http.StatusNoContent, store())
	}
	done := make(chan error, 1)
	go func() { done <- store() }()
	tick := time.NewTicker(aliveEvery)
	defer tick.Stop()
	for answered := false; ; answered = true {
		select {
		case err := <-done:
			if !answered {
				return finish(w, http.StatusNoContent, err)
			}
			outcome := &protocol.Error{}
			if err != nil {
				outcome = s.Refusal(err)
			}
			_ = json.NewEncoder(w).Encode(outcome) // a client that has disconnected will retry
			return nil
		case <-tick.C:
			if !answered {
				w.Header().Set("Content-Type", "application/json")
				w.Header().Set(protocol.HeaderAlive, protocol.AliveWanted)
				w.Header().Set("X-Accel-Buffering", "no") // a reverse proxy must not buffer the spaces
				w.WriteHeader(http.StatusAccepted)
			}
			_, _ = w.Write([]byte(" "))
			_ = http.NewResponseController(w).Flush()
		}
	}
}

func (s *Server) appendPart(u *upload, offset int64) (length int64, err error) {
	if offset == u.file.Size { // the blob is complete, and only needs to be stored
		return s.Partial.Length(u.file)
	}
	_, body, done, err := s.uploadBody(u)
	if err != nil {
		return 0, err
	}
	defer done()
	return s.appendWithinQuota(u.r.Context(), u.file, offset, u.file.Size-offset, u.by, body)
}

// appendWithinQuota appends up to most bytes to an incomplete upload, if the quota and the disk space allow it.
func (s *Server) appendWithinQuota(ctx context.Context, o partial.Owner, offset, most int64, by untrusted, body io.Reader) (length int64, err error) {
	settle, err := s.quota.take(by, most)
	if err != nil {
		return 0, err
	}
	defer func() {
		if errors.Is(err, partial.ErrOffset) { // length counts only earlier parts
			settle(0)
		} else {
			settle(max(0, length-offset))
		}
	}()
	if s.Room == nil {
		return s.Partial.Append(ctx, o, offset, body)
	}
	room, err := reserve.NewBody(s.Room, most, body)
	if err != nil {
		return 0, err
	}
	defer room.Release()
	length, err = s.Partial.Append(ctx, o, offset, room)
	return length, cmp.Or(room.Refused(), err)
}

// offerDirect gives the sender a URL for uploading straight to the bucket, if that is possible and worthwhile.
func (u *upload) offerDirect() {
	d, o := u.to.Direct, u.file
	if d == nil || u.r.Header.Get(protocol.HeaderDirect) != protocol.DirectWanted || o.Size < MinDirect || o.Size > d.MaxDirect() {
		return
	}
	if url, err := d.UploadURL(u.r.Context(), o.ID()); err == nil {
		u.w.Header().Set(protocol.HeaderUploadURL, url)
	}
}

func (u *upload) acceptDirect() error {
	d, o := u.to.Direct, u.file
	if d == nil {
		return protocol.Refuse(protocol.CodeMalformed, "blob %s must be uploaded to the coordinator, not directly to storage", o.Digest.Short())
	}
	err := d.Accept(u.r.Context(), o.ID(), o.Digest, o.Size)
	if errors.Is(err, storage.ErrNotFound) || errors.Is(err, storage.ErrMismatch) {
		return protocol.Refuse(protocol.CodeMalformed, "blob %s did not arrive intact in the bucket: %v", o.Digest.Short(), err)
	}
	return uploadRefusal(o.Digest, err)
}
