// Package addon defines how add-ons plug into a coordinator. A node hands them its Core and gets their Hooks back.
//
// A node without add-ons runs WebAssembly and native jobs, and serves the JSON API. It applies every log command like
// any other node, but refuses requests that only an add-on could check.
package addon

import (
	"log/slog"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Set is the add-ons of one node.
type Set interface {
	// CheckFront returns an error if an add-on cannot work with the node's address or certificate. It is called before
	// the node writes anything.
	CheckFront(front.Config) error

	// Certificates returns the source of external certificates for a node that speaks HTTPS.
	Certificates(*front.Front) (front.Source, error)

	// Attach builds the add-ons, before the node serves its first request. It must not start any goroutines.
	Attach(Core) Hooks
}

// Node is the replicated state machine.
type Node interface {
	requests.Node
	Status() consensus.Status
	Freeze() (index uint64, frozen *state.Frozen)
}

// Core holds the parts of a node that add-ons may use.
type Core struct {
	Cluster  task.ClusterID
	URL      string // where clients reach this node
	Dir      string // the data directory
	Node     Node
	Members  *members.Members
	Log      *ledgerlog.Log
	Public   blobs.Part
	Outputs  blobs.Part // includes results that have not been released
	Views    *views.Reader
	Forward  *forward.Forwarder
	Requests *requests.Server
	Uploads  *uploads.Server
	API      http.Handler // serves the core's routes and Hooks.Routes
	OpenAPI  []byte       // the document that describes those routes
	Refusal  answer.Refuser
	Logger   *slog.Logger
	Probes   Probes

	ServerPin    func() task.Digest                  // returns the fingerprint of this node's TLS key, or zero if clients need none
	Signer       func(*http.Request) task.Key        // returns the key that signed a GET request, or zero
	Visitor      func(*http.Request) task.Key        // is like Signer, but also knows browsers that have signed in; for the leader only
	SetSession   func(http.ResponseWriter, task.Key) // signs a browser in; the zero key deletes its cookie
	TaskLog      func(task.StageID, uint64) (protocol.TaskLog, bool)
	OperatorOnly func(*http.Request, protocol.Role) error // refuses a request unless an operator with that role signed it
	HoldBlobs    func(*http.Request)                      // keeps an operator from reclaiming space during a request, and shortly after
}

// Hooks are what add-ons contribute to a node. Every field is optional.
type Hooks struct {
	Routes  []answer.Routes                 // added to the API
	NoPage  answer.Handler                  // tells a browser that no route has the address
	Gateway http.Handler                    // receives the API's requests, including forwarded ones, and passes those that it does not serve to Core.API
	Wrap    func(http.Handler) http.Handler // wraps the handler of the clients' port, ahead of all routing
	Checks  requests.Checks
	Monitor Monitor
	Grids   func() []dispatch.Grid // returns each region's carbon intensity; it runs inside a view of the state
	Run     []pace.Loop            // run for as long as the node does; an error stops the node
	Lead    []pace.Loop            // run while the node is the leader
}
