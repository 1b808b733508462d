package remote

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/protocol"
)

// Network says where a server is, as seen from this machine. A lower value is farther away.
type Network uint8

// The networks.
const (
	Internet     Network = iota + 1
	LocalNetwork         // a private address
	ThisMachine          // a loopback address
	noServer             // an address at which no cluster can be, such as the link-local ones of cloud metadata services
)

// ErrLocalAddress is wrapped when a connection is refused because of Config.Referrer.
var ErrLocalAddress = errors.New("points inside this machine's own network")

// referral keeps a stranger's list of clusters from steering requests to routers, printers or local services. It judges
// the IP address of each connection, so DNS cannot be used to get around it. The zero value allows everything.
type referral struct {
	referrer Network            // Config.Referrer
	foundIn  Network            // Config.FoundIn
	given    []protocol.Address // the addresses that the referrer named

	mu       sync.Mutex
	dialed   map[string]Network // by base URL: the farthest network that it has led to
	answered Network            // the farthest network from which a coordinator has answered
}

// admit reports whether to connect to an address that has resolved to a network. Apart from the Internet, a referrer
// may point only into its own network. The same applies to the members, mirrors and buckets that the cluster names.
func (g *referral) admit(a protocol.Address, network Network) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	namedFrom := cmp.Or(g.answered, g.foundIn)
	if slices.ContainsFunc(g.given, func(given protocol.Address) bool { return given.Base == a.Base }) {
		namedFrom = g.referrer
	}
	if g.referrer != 0 && network != Internet && (network != namedFrom || network == noServer) {
		return &refusedReferral{a.Base}
	}
	if g.dialed == nil || len(g.dialed) > 4*maxMembers {
		g.dialed = map[string]Network{}
	}
	g.dialed[a.Base] = farther(g.dialed[a.Base], network)
	return nil
}

// heard records that the coordinator at an address has answered.
func (g *referral) heard(a protocol.Address) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.answered = farther(g.answered, max(g.dialed[a.Base], Internet))
}

// farther ignores a network that is zero.
func farther(known, next Network) Network {
	if known == 0 {
		return next
	}
	return min(known, next)
}

// Network returns where the cluster is, for use as the Referrer of the clusters that it names. Until a coordinator has
// answered, it returns Internet, which allows the least.
func (r *Remote) Network() Network {
	g := &r.lines.referral
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.answered, Internet)
}

type refusedReferral struct{ base string }

func (e *refusedReferral) Unwrap() error { return ErrLocalAddress }

func (e *refusedReferral) Error() string {
	return fmt.Sprintf("%s %v, but was named by a server outside it; if you trust this address, enter it yourself", e.base, ErrLocalAddress)
}
