package identity

import (
	"crypto/ed25519"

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
