package addon

import (
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/uplink"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Monitor measures a node. Refused and Answered are called concurrently while clients wait, so they must not block.
type Monitor interface {
	// ServeHTTP answers GET /metrics on the clients' port. The request is never forwarded to another node.
	http.Handler
	// Refused is called for every request that the node refuses.
	Refused(protocol.Code)
	// Answered is called for every exchange that the node handles as the leader. The reply is nil after a refusal.
	Answered(since time.Time, reply *protocol.ExchangeReply)
}

// Probes are the parts of a node that a Monitor reads. It must not change them.
type Probes struct {
	Identity        *members.Identity
	Program         string // the version of the program
	Node            *consensus.Node
	Public, Outputs storage.Blobs // this node's own stores
	HasBucket       bool
	Backlog         func() map[task.NodeID]int    // counts the blobs that each peer still lacks
	Collected       func() (collect.Report, bool) // reports on the deletion of unused blobs, if the node deletes any

	// These are nil in a node without ports.
	Front       *front.Front
	Link        *uplink.Link
	Connections func() gate.Counts
}
