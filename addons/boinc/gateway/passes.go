package gateway

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// A pass stands for a log-in on the account's page: the account's key, a time, and that key's signature. It travels in
// the page's forms and there is no cookie, so another site has nothing with which to forge a request, and any
// coordinator can check it. A new password ends all passes.

const (
	passLasts task.Millis = 60 * 60 * 1000
	passHead              = len(task.Key{}) + 8
)

func passText(head []byte, o owner) []byte {
	return slices.Concat([]byte("sheaf boinc pass 1\n"), head, o.Login.Salt[:])
}

func (s *Server) newPass(o owner) string {
	head := binary.BigEndian.AppendUint64(o.key[:], uint64(s.Node.Now()+passLasts))
	return base64.RawURLEncoding.EncodeToString(append(head, ed25519.Sign(o.authenticator.AccountKey(), passText(head, o))...))
}

func (s *Server) holderOf(pass string) (owner, error) {
	if b, err := base64.RawURLEncoding.DecodeString(pass); err == nil && len(b) == passHead+ed25519.SignatureSize {
		o, known := s.ownerByKey(task.Key(b))
		ends := task.Millis(binary.BigEndian.Uint64(b[len(o.key):]))
		if known && s.Node.Now() < ends && ed25519.Verify(o.key[:], passText(b[:passHead], o), b[passHead:]) {
			return o, nil
		}
	}
	return owner{}, deny(errorPassword, "Your session has expired, and nothing was changed. Log in again.")
}
