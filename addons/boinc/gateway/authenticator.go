package gateway

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Authenticator is the secret by which a BOINC client proves its account. The keys of that account and of its hosts
// follow from it, so the state need not keep it. They do not depend on the cluster's id, which a restore may change.
type Authenticator [16]byte

// ParseAuthenticator reads the 32 hex digits that BOINC calls an account key.
func ParseAuthenticator(text string) (Authenticator, bool) {
	hash, ok := parseHash(text)
	return Authenticator(hash), ok
}

// Text is the authenticator as BOINC has it. It is not called String, so that no log prints it so by accident.
func (a Authenticator) Text() string { return hex.EncodeToString(a[:]) }

// AccountKey is the key of its account.
func (a Authenticator) AccountKey() ed25519.PrivateKey { return a.key("account", 0) }

// HostKey is the key of the account's host with a number.
func (a Authenticator) HostKey(number uint64) ed25519.PrivateKey { return a.key("host", number) }

// ImportedHostKey is the public key of the account's host that had an ID on the old server.
func (a Authenticator) ImportedHostKey(id uint32) task.Key {
	return protocol.PublicKey(a.key("imported host", uint64(id)))
}

func (a Authenticator) key(purpose string, number uint64) ed25519.PrivateKey {
	seed := a.Derive(purpose, number)
	return ed25519.NewKeyFromSeed(seed[:])
}

// Derive is a secret for one purpose, from which neither the authenticator nor any other such secret follows.
func (a Authenticator) Derive(purpose string, number uint64) [sha256.Size]byte {
	text := append([]byte("sheaf boinc "+purpose+"\x00"), a[:]...)
	return sha256.Sum256(binary.BigEndian.AppendUint64(text, number))
}
