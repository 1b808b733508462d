package identity

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Invitation is all that a machine needs to compute for an account. The account's secret is no part of it: whoever has
// one can earn credit for the account, and nothing else.
type Invitation struct {
	Account     task.Key
	Host        ed25519.PrivateKey
	Certificate []byte // by which the account says that the host is one of its machines
}

// Invite certifies a host.
func Invite(account, host ed25519.PrivateKey) Invitation {
	return Invitation{protocol.PublicKey(account), host, protocol.Certify(account, protocol.PublicKey(host))}
}

// InviteNew certifies a host whose key it draws.
func InviteNew(account ed25519.PrivateKey, random io.Reader) (Invitation, error) {
	_, host, err := ed25519.GenerateKey(random)
	if err != nil {
		return Invitation{}, err
	}
	return Invite(account, host), nil
}

// Code is an invitation as text that fits into a link.
func (i *Invitation) Code() string {
	return base64.RawURLEncoding.EncodeToString(slices.Concat(i.Account[:], i.Host.Seed(), i.Certificate))
}

// ErrCode is the error of ParseInvitation.
var ErrCode = errors.New("the link is incomplete or was modified; create a new one with: sheaf client invite")

// ParseInvitation reads a code.
func ParseInvitation(code string) (Invitation, error) {
	const seed, certificate = len(task.Key{}), len(task.Key{}) + ed25519.SeedSize
	if len(code) != base64.RawURLEncoding.EncodedLen(certificate+ed25519.SignatureSize) {
		return Invitation{}, ErrCode
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(code)
	if err != nil || len(b) != certificate+ed25519.SignatureSize {
		return Invitation{}, ErrCode
	}
	i := Invitation{task.Key(b[:seed]), ed25519.NewKeyFromSeed(b[seed:certificate]), b[certificate:]}
	if !protocol.VerifyCertificate(i.Account, protocol.PublicKey(i.Host), i.Certificate) {
		return Invitation{}, ErrCode
	}
	return i, nil
}
