package members

import (
	"crypto/hmac"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A join token holds the fingerprint of the cluster's authority, so that a new node talks to nobody else. Its number
// and time can only come from somebody with the cluster's secret. The log notes the number, so that it lets in one
// node.
type joinToken struct {
	Expires   int64  // by the wall clock, in seconds since 1970
	Number    uint64 // at random; never 0
	Authority task.Digest
	Proof     [16]byte // covers the fields before it
}

const (
	tokenPrefix = "sheaf-join-"
	tokenBytes  = 8 + 8 + len(task.Digest{}) + 16
)

// errToken is wrapped where a text is no join token.
var errToken = errors.New("not a join token")

// sealToken completes a token.
func sealToken(secret []byte, t joinToken) joinToken {
	copy(t.Proof[:], keyedHash(secret, "sheaf join token 2\n", t.encode()[:tokenBytes-len(t.Proof)]))
	return t
}

// encode returns the token's fields, in the order of their declaration.
func (t *joinToken) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, t) // all fields have a fixed size
	return b
}

// String is the token as a person passes it on.
func (t *joinToken) String() string {
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(t.encode())
}

// parseToken reads what String wrote. Whether it is genuine only the cluster can tell.
func parseToken(text string) (t joinToken, err error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok || len(encoded) > 2*tokenBytes {
		return t, fmt.Errorf("%w: a token begins with %q and is %d characters long; to create one, run: sheaf operator token", errToken, tokenPrefix, len(tokenPrefix)+base64.RawURLEncoding.EncodedLen(tokenBytes))
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) != tokenBytes {
		return t, fmt.Errorf("%w: it is incomplete or was altered; copy the whole token", errToken)
	}
	_, _ = binary.Decode(b, binary.BigEndian, &t) // the length is right
	if t.Number == 0 {
		return t, fmt.Errorf("%w: its number is 0", errToken)
	}
	return t, nil
}

// genuine reports whether a holder of the secret made the token.
func (t joinToken) genuine(secret []byte) bool {
	want := sealToken(secret, t)
	return hmac.Equal(want.Proof[:], t.Proof[:])
}

// Invite makes a token that lets one more node join.
func (id *Identity) Invite(now time.Time, life time.Duration) (protocol.JoinTokenView, error) {
	authority, err := id.CertificateAuthority()
	if err != nil {
		return protocol.JoinTokenView{}, err
	}
	t := joinToken{Expires: now.Add(life).Unix(), Authority: authority.Fingerprint()}
	for t.Number == 0 {
		t.Number = binary.BigEndian.Uint64(random(8))
	}
	t = sealToken(id.Secret, t)
	return protocol.JoinTokenView{Token: t.String(), Join: id.URL, Cluster: id.Cluster, Until: now.Add(life).UTC().Truncate(time.Second)}, nil
}

// Invite makes such a token from a member's data folder. The member may be running.
func Invite(dir string, now time.Time, life time.Duration) (protocol.JoinTokenView, error) {
	id, err := ReadIdentity(dir)
	if err != nil {
		return protocol.JoinTokenView{}, fmt.Errorf("not a coordinator's data directory: %w", err)
	}
	return id.Invite(now, life)
}
