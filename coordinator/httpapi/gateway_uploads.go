package httpapi

import (
	"errors"
	"io"
	"net/http"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
)

// Begun is how many bytes this node has of a file that a host sends to a gateway.
func (s *Server) Begun(o partial.Owner) (int64, error) {
	if s.cfg.Partial == nil {
		return 0, nil
	}
	return s.cfg.Partial.Length(o)
}

// Continue takes the rest of such a file, from an offset that is no higher than Begun, and hands the whole to use. What
// has come stays until use has taken it, or has found fault with it. The owner's Size is only a bound.
func (s *Server) Continue(r *http.Request, o partial.Owner, offset, size int64, rest io.Reader, use func(whole io.Reader) error) error {
	has, err := s.Begun(o)
	switch {
	case err != nil:
		return uploadRefusal(o.Digest, err)
	case offset > has:
		return protocol.Refuse(protocol.CodeMalformed, "only %d bytes of the file are here; send it from the beginning, or from there", has)
	case s.cfg.Partial == nil:
		return use(rest)
	}
	if has < size {
		var by stranger
		s.view(func(v view) { by = s.strangerOf(v, r, o.Key) })
		if _, err = io.CopyN(io.Discard, rest, has-offset); err == nil {
			_, err = s.appendRationed(r.Context(), o, has, size-has, by, rest)
		}
		if _, refused := errors.AsType[*protocol.Error](err); refused {
			return err
		} else if err != nil {
			return uploadRefusal(o.Digest, err)
		}
	}
	var verdict error
	err = s.cfg.Partial.Finish(o, func(whole io.Reader) error {
		verdict = use(whole)
		if protocol.HasCode(verdict, protocol.CodeMalformed) || protocol.HasCode(verdict, protocol.CodeInvalid) || protocol.HasCode(verdict, protocol.CodeTooLarge) {
			return storage.ErrMismatch
		}
		return verdict
	})
	if verdict != nil {
		return verdict
	}
	return uploadRefusal(o.Digest, err)
}
