package gateway

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// weakKey lets a machine compute for an account, but not log in or change it. It is the account's signature over the
// login's salt, so nothing has to be stored, and a new password revokes it. BOINC recognizes weak keys by the underscore.
type weakKey struct {
	account   task.AccountID
	signature [ed25519.SignatureSize]byte
}

func newWeakKey(o owner) weakKey {
	signature := ed25519.Sign(o.authenticator.AccountKey(), weakKeyMessage(o.Login))
	return weakKey{o.Account, [ed25519.SignatureSize]byte(signature)}
}

func weakKeyMessage(login state.BoincLogin) []byte {
	return slices.Concat([]byte("sheaf boinc weak key 1\n"), login.Salt[:])
}

func (k weakKey) text() string {
	return fmt.Sprintf("%d_%s", k.account, protocol.EncodeSignature(k.signature[:]))
}

// isWeakKey reports whether a text has the form of one of Sheaf's weak keys, or of one from a BOINC server.
func isWeakKey(text string) bool {
	_, own := parseWeakKey(text)
	return own || oldWeakKeyOwner(text) != 0
}

func parseWeakKey(text string) (_ weakKey, ok bool) {
	number, encoded, _ := strings.Cut(text, "_")
	signature := protocol.DecodeSignature(encoded)
	if len(signature) != ed25519.SignatureSize {
		return weakKey{}, false
	}
	account, err := strconv.ParseUint(number, 10, 32)
	return weakKey{task.AccountID(account), [ed25519.SignatureSize]byte(signature)}, err == nil
}

// verifyWeakKey returns the public key of a weak key's account, and false if the weak key is forged or revoked.
func (s *Server) verifyWeakKey(text string) (account task.Key, ok bool) {
	k, ok := parseWeakKey(text)
	if !ok {
		return s.verifyOldWeakKey(text)
	}
	var message []byte
	s.Node.View(func(st *state.State) {
		if b, open := st.Boinc.ByID(k.account); open {
			account, message = st.Account(k.account).Key, weakKeyMessage(b.Login)
		}
	})
	return account, message != nil && ed25519.Verify(account[:], message, k.signature[:])
}

// hostToken is the secret by which a machine with a weak key proves which host it is. Account managers give the same weak
// key to strangers, and host IDs are easy to guess; without a token, a liar could pose as a host with a good record.
//
// BOINC has no field for such a secret, but a client sends back the cross_project_id that it was given with an email_hash.
// So each host gets its token as that ID, with an email hash of its own, which keeps the token from other projects.
//
// The upload ticket is a hash of the token, and the host's public key is a hash of the ticket. The state therefore holds
// neither secret, and nobody has a private key with which to use Sheaf's own protocol as this host.
type hostToken state.BoincHash

// enrolWeak always creates a new host. It ignores the host_cpid, which other projects know and strangers could guess.
func (s *Server) enrolWeak(r *http.Request, c *contact) error {
	err := takeBoth(&s.limits.weakHostsFrom, s.Forward.Network(r), &s.limits.weakHosts)
	if err != nil {
		return errTooManyHosts
	}
	c.token = random16()
	return s.enrol(r.Context(), c, c.token.hostKey())
}

func (t hostToken) ticket() string {
	sum := weakHash("ticket", t[:])
	return hex.EncodeToString(sum[:])
}

func (t hostToken) emailHash() state.BoincHash {
	sum := weakHash("email", t[:])
	return state.BoincHash(sum[:])
}

func (t hostToken) hostKey() task.Key { return weakHostKey(t.ticket()) }

func weakHostKey(ticket string) task.Key { return weakHash("host", []byte(ticket)) }

func weakHash(purpose string, b []byte) [sha256.Size]byte {
	return sha256.Sum256(append([]byte("sheaf boinc weak "+purpose+"\x00"), b...))
}
