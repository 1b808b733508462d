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
	arrived, err := s.Partial.Length(u.file)
	if at, ok := s.stored.Get(u.name()); ok && arrived == 0 && from == strconv.FormatInt(o.Size, 10) && time.Since(at) < outcomeKept {
		return finish(u.w, http.StatusNoContent, nil) // the sender has missed the outcome
	}
	if err == nil && arrived < o.Size {
		err = s.checkRoom(u, arrived)
	}
	if err != nil {
		return err
	}
	if from == protocol.OffsetUnknown {
		err := s.quota.allows(u.by, o.Size-arrived) // before it is sent, here or elsewhere
		if arrived == 0 && err == nil {
			u.offerDirect()
		}
		return resumeAt(u.w, arrived, err)
	}
	offset, err := strconv.ParseInt(from, 10, 64)
	if err != nil || offset < 0 || offset > o.Size {
		return protocol.Refuse(protocol.CodeMalformed, "header %s is %q; expected an offset within the blob, or %s", protocol.HeaderOffset, from, protocol.OffsetUnknown)
	}
	if r.Header.Get(protocol.HeaderDirect) == protocol.DirectSent {
		return s.storing(u, func() error {
			return s.quota.spend(u.by, o.Size, func() error { return u.acceptDirect(s.Lifetime) })
		})
	}
	var refused *protocol.Error
	length, err := s.appendPart(u, offset)
	switch {
	case errors.Is(err, partial.ErrOffset), errors.Is(err, partial.ErrTakenOver):
		return resumeAt(u.w, length, answer.Later(100, "%v; the upload can continue from the current offset", err))
	case errors.As(err, &refused):
		return refused
	case err != nil:
		return uploadRefusal(o.Digest, err)
	case length < o.Size:
		return resumeAt(u.w, length, nil)
	}
	return s.storing(u, func() error {
		err := s.Partial.Finish(u.file, func(all storage.Staged) error { return s.putStaged(u, all) })
		if errors.Is(err, storage.ErrMismatch) && offset > 0 {
			// An earlier part may have been damaged, for example by a power cut.
			return protocol.Refuse(protocol.CodeMalformed, "blob %s did not arrive intact (%v); restart the upload from the beginning", o.Digest.Short(), err)
		}
		return uploadRefusal(o.Digest, err)
	})
}

// putStaged stores a complete upload. Its file becomes the blob, so it needs no further space. The exception is an upload
// that was worth compressing: if there is plenty of room, the store makes a compressed copy.
func (s *Server) putStaged(u *upload, all storage.Staged) error {
	var content io.Reader = all
	if u.r.Header.Get("Content-Encoding") != "" && s.Spare != nil {
		if spare, _ := s.Spare(); spare > 2*u.file.Size {
			content = all.Reader
		}
	}
	err := u.to.Store.Put(s.Lifetime, u.file.Digest, u.file.Size, content)
	if err == nil {
		s.stored.Put(u.name(), time.Now(), 1)
	}
	return err
}

// name identifies an upload. It includes the path, because each attempt needs a receipt of its own.
func (u *upload) name() string { return u.r.URL.Path + u.file.ID() }

// resumeAt tells the sender how many bytes of the blob this node has, and returns err.
func resumeAt(w http.ResponseWriter, offset int64, err error) error {
	w.Header().Set(protocol.HeaderOffset, strconv.FormatInt(offset, 10))
	return finish(w, http.StatusAccepted, err)
}

const (
	aliveEvery  = 15 * time.Second // interval of keep-alive bytes; proxies give up after a minute
	outcomeKept = 10 * time.Minute // for a sender whose connection broke while its upload was being stored
)

// storing runs store and answers the request. If that takes long, a sender that supports it receives spaces as
// keep-alives, followed by the outcome. The work continues if the connection breaks, and a repeated request waits for it.
func (s *Server) storing(u *upload, store func() error) error {
	w, done := u.w, s.finishing.DoChan(u.name(), func() (any, error) { return nil, store() })
	var tick <-chan time.Time
	if u.r.Header.Get(protocol.HeaderAlive) == protocol.AliveWanted {
		tick = time.Tick(aliveEvery)
	}
	for answered := false; ; answered = true {
		select {
		case <-u.r.Context().Done():
			panic(http.ErrAbortHandler) // an empty response would mean success
		case result := <-done:
			if !answered {
				return finish(w, http.StatusNoContent, result.Err)
			}
			outcome := &protocol.Error{}
			if result.Err != nil {
				outcome = s.Refusal(result.Err)
			}
			_ = json.NewEncoder(w).Encode(outcome) // a client that has disconnected will retry
			return nil
		case <-tick:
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

func (u *upload) acceptDirect(ctx context.Context) error {
	d, o := u.to.Direct, u.file
	if d == nil {
		return protocol.Refuse(protocol.CodeMalformed, "blob %s must be uploaded to the coordinator, not directly to storage", o.Digest.Short())
	}
	err := d.Accept(ctx, o.ID(), o.Digest, o.Size)
	if errors.Is(err, storage.ErrNotFound) || errors.Is(err, storage.ErrMismatch) {
		return protocol.Refuse(protocol.CodeMalformed, "blob %s did not arrive intact in the bucket: %v", o.Digest.Short(), err)
	}
	return uploadRefusal(o.Digest, err)
}
