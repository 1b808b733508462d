// Package operate holds what the subcommands of sheaf operator share, whether they belong to the core or to an add-on.
// It is separate from package cli so that the commands for volunteers do not depend on the coordinator.
package operate

import (
	"fmt"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// Flags say which cluster to administer, and with which key.
type Flags struct{ cli.ServerFlags }

// Operator connects to the cluster with an operator key. It never creates a key, because a new key would have no role.
func (f *Flags) Operator(a *terminal.Terminal) (*admin.Client, error) {
	s, err := f.Observer(a)
	if err == nil && s.Key == nil {
		return nil, fmt.Errorf("there is no key in %s; specify an operator key with --account or SHEAF_ACCOUNT. The initial key is operator.key in the data directory of the cluster's first node", f.Account)
	}
	return s, err
}

// ProvideSession is called by kong for commands whose Run method takes an admin.Client. Commands that must check their flags
// before they connect call Operator themselves.
func (f *Flags) ProvideSession(a *terminal.Terminal) (*admin.Client, error) { return f.Operator(a) }

// Observer connects to the cluster for a command that needs no key.
func (f *Flags) Observer(a *terminal.Terminal) (*admin.Client, error) {
	s, err := f.Reader(a)
	if err != nil {
		return nil, err
	}
	return admin.New(s.Account), nil
}

// AlreadyOrNow returns "already" if a request changed nothing, and "now" otherwise.
func AlreadyOrNow(done *protocol.Done) string {
	if done.Existed {
		return "already"
	}
	return "now"
}
