package uploads

import (
	"cmp"
	"errors"
	"io"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
)

// A gateway authenticates hosts by another system's protocol. Its uploads are subject to the same limits as signed ones.

// Moving returns the body of a request as a reader that fails if the sender stalls or is too slow.
func (s *Server) Moving(w http.ResponseWriter, r *http.Request) io.Reader {
	return newTimedBody(w, r.Body)
}

// Begun returns how many bytes of a file this node has already received.
func (s *Server) Begun(o partial.Owner) (int64, error) {
	if s.Partial == nil {
		return 0, nil
	}
	return s.Partial.Length(o)
}

// Continue receives the rest of a file, from an offset no higher than Begun, and passes the whole file to use. The
// received bytes are kept until use accepts or rejects them. The owner's Size is only an upper limit.
func (s *Server) Continue(r *http.Request, o partial.Owner, offset, size int64, rest io.Reader, use func(whole io.Reader) error) error {
	has, err := s.Begun(o)
	switch {
	case err != nil:
		return uploadRefusal(o.Digest, err)
	case offset > has:
		return protocol.Refuse(protocol.CodeMalformed, "only %d bytes of the file have been received; resume from there, or start over", has)
	case s.Partial == nil:
		return use(rest)
	}
	if has < size {
		var by untrusted
		s.Node.View(func(v *state.State) { by = s.untrustedOf(v, r, o.Key) })
		if _, err = io.CopyN(io.Discard, rest, has-offset); err == nil {
			_, err = s.appendWithinQuota(r.Context(), o, has, size-has, by, rest)
		}
		if _, refused := errors.AsType[*protocol.Error](err); refused {
			return err
		} else if err != nil {
			return uploadRefusal(o.Digest, err)
		}
	}
	var verdict error
	err = s.Partial.Finish(o, func(whole storage.Staged) error {
		verdict = use(whole.Reader)
		if protocol.HasCode(verdict, protocol.CodeMalformed) || protocol.HasCode(verdict, protocol.CodeInvalid) || protocol.HasCode(verdict, protocol.CodeTooLarge) {
			return storage.ErrMismatch
		}
		return verdict
	})
	return cmp.Or(verdict, uploadRefusal(o.Digest, err))
}

// PutOutput stores an attempt's output on a majority of nodes, within both quotas. If the attempt can no longer be
// reported, the content is left unread.
func (s *Server) PutOutput(r *http.Request, host task.Key, id task.AttemptID, f task.OutputFile, content io.Reader) (stored bool, err error) {
	var by untrusted
	wanted, now := false, s.Node.Now()
	s.Node.View(func(v *state.State) {
		hostID, h, known := v.HostByKey(host)
		a, ok := v.Attempt(id)
		wanted = ok && known && a.Host == hostID && mayReport(a) && v.Registry.HostBanned(h, now) == nil
		if wanted {
			by = s.untrustedOf(v, r, host)
			_, err = s.announceOutput(v, id, a, f.Digest, f.Size)
		}
	})
	if err != nil || !wanted {
		return false, err
	}
	err = s.putWhole(r.Context(), s.outputArea(id, f.Digest).Store, by, f.Digest, f.Size, content)
	return err == nil, err
}
