// Package invite creates and reads the codes in invitation links, with which a browser tab computes for an existing
// account. A code never contains the account's secret.
package invite

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// New certifies a host whose key it draws.
func New(account ed25519.PrivateKey, random io.Reader) (identity.Invitation, error) {
	_, host, err := ed25519.GenerateKey(random)
	if err != nil {
		return identity.Invitation{}, err
	}
	return identity.Invite(account, host), nil
}

// Code is an invitation as text that fits into a link.
func Code(i identity.Invitation) string {
	return base64.RawURLEncoding.EncodeToString(slices.Concat(i.Account[:], i.Host.Seed(), i.Certificate))
}

// ErrCode is the error of Parse.
var ErrCode = errors.New("the link is incomplete or was modified; create a new one with: sheaf client invite")

// Parse reads a code.
func Parse(code string) (identity.Invitation, error) {
	const seed, certificate = len(task.Key{}), len(task.Key{}) + ed25519.SeedSize
	if len(code) != base64.RawURLEncoding.EncodedLen(certificate+ed25519.SignatureSize) {
		return identity.Invitation{}, ErrCode
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(code)
	if err != nil || len(b) != certificate+ed25519.SignatureSize {
		return identity.Invitation{}, ErrCode
	}
	i := identity.Invitation{Account: task.Key(b[:seed]), Host: ed25519.NewKeyFromSeed(b[seed:certificate]), Certificate: b[certificate:]}
	if !protocol.VerifyCertificate(i.Account, protocol.PublicKey(i.Host), i.Certificate) {
		return identity.Invitation{}, ErrCode
	}
	return i, nil
}
