// Package forward decides which coordinator answers a request, and passes requests on to the leader.
//
// A request is forwarded at most once, because two nodes may disagree about who leads. A slow leader is waited for as
// long as it leads.
package forward

import (
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	headerForwarded = "Sheaf-Forwarded" // marks a request that a coordinator has forwarded
	headerFrom      = "Sheaf-From"      // tells the leader which network a forwarded request came from
	headerGuard     = "Sheaf-Guard"     // asks the leader only whether the named Guard allows the request
	headerStale     = "Sheaf-Stale"     // marks a response that may lack the latest changes
)

// Node knows which coordinator leads.
type Node interface {
	Serving() bool
	Verify(ctx context.Context) error // returns nil if the node led at some moment during the call
	Leader() task.NodeID
}

// Config holds the dependencies of a Forwarder.
type Config struct {
	Name     task.NodeID
	Node     Node
	NotYet   func() error   // returns an error while a node that has just started has nothing to show
	Client   *http.Client   // reaches the other coordinators by name (peers.URL)
	Shared   []netip.Prefix // networks that unrelated hosts share
	Patience time.Duration  // how long a request may wait for a connection to the leader
}

// Forwarder passes requests on to the leader.
type Forwarder struct {
	Config
	exchanges, commands chan struct{} // semaphores for the requests in flight
}

// maxInFlight limits the forwarded exchanges, and separately the commands, to the number of idle connections that are
// kept. Opening a connection for each request used all CPU when many hosts called at once.
const maxInFlight = 32

// New returns a Forwarder.
func New(cfg Config) *Forwarder {
	return &Forwarder{cfg, make(chan struct{}, maxInFlight), make(chan struct{}, maxInFlight)}
}

// Fresh wraps a GET handler so that a confirmed leader answers, and publishers see their own writes. Without a leader
// the request is rejected, unless the client accepts old data (?stale=1).
func (f *Forwarder) Fresh(serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if answer.Query(r, "stale") == "1" {
			f.MarkStale(w)
			return f.Local(serve)(w, r)
		}
		return f.Confirmed(serve)(w, r)
	}
}

// Confirmed is like Fresh, but never accepts old data.
func (f *Forwarder) Confirmed(serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		return f.atLeader(w, r, serve, copyTo(w))
	}
}

// atLeader calls serve if this node is the confirmed leader. Otherwise it forwards the request, and receive gets the response.
func (f *Forwarder) atLeader(w http.ResponseWriter, r *http.Request, serve answer.Handler, receive receiver) error {
	for range 2 { // the leader may change meanwhile
		if planted.Is(planted.StaleRead) || f.Node.Serving() && f.Node.Verify(r.Context()) == nil {
			return serve(w, r)
		}
		leader := f.leaderURL()
		if f.toLeader(r, leader, nil, receive) == nil {
			return nil
		}
		if leader == "" || !f.awaitLeader(r, leader) {
			break
		}
	}
	return cmp.Or[error](f.NotYet(), consensus.ErrNotLeader)
}

// Guard decides who may make a GET request. Its functions run on the leader.
type Guard struct {
	Name      string // tells the guards of one request apart
	Allows    func(*http.Request) (bool, error)
	Otherwise answer.Handler
}

// Guarded wraps a handler that any node may run, once a confirmed leader has allowed the request. A follower's own state
// plays no part in that, since it may lack a withdrawal, or an attempt that has just begun.
func (f *Forwarder) Guarded(g Guard, serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		decide := func(http.ResponseWriter, *http.Request) error {
			switch allowed, err := g.Allows(r); {
			case err != nil:
				return err
			case !allowed:
				return g.Otherwise(w, r)
			case r.Header.Get(headerGuard) != g.Name:
				return serve(w, r)
			}
			w.Header().Set("Cache-Control", "no-store")
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
		question := r.Clone(r.Context())
		question.Header.Set(headerGuard, g.Name)
		permitted := false
		err := f.atLeader(w, question, decide, func(res *http.Response, in io.Reader) error {
			permitted = res.StatusCode == http.StatusNoContent
			if permitted {
				return nil
			}
			return copyTo(w)(res, in)
		})
		if permitted {
			return serve(w, r)
		}
		return err
	}
}

// Local wraps a handler that answers from this node's own state. A node that has just started rejects the request,
// because readers would take its empty state for the truth.
func (f *Forwarder) Local(serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := f.NotYet(); err != nil {
			return err
		}
		return serve(w, r)
	}
}

// MarkStale reports whether this node's data may be old, and if so marks the response with a header.
func (f *Forwarder) MarkStale(w http.ResponseWriter) bool {
	if f.Node.Serving() {
		return false
	}
	w.Header().Set(headerStale, "true")
	return true
}

// PassOn forwards a GET request and streams the response back. If it returns false, it has written nothing.
func (f *Forwarder) PassOn(w http.ResponseWriter, r *http.Request) bool {
	return f.toLeader(r, f.leaderURL(), nil, copyTo(w)) == nil
}

// receiver takes the leader's response, and its body.
type receiver = func(res *http.Response, in io.Reader) error

func copyTo(w http.ResponseWriter) receiver {
	return func(res *http.Response, in io.Reader) error {
		maps.Copy(w.Header(), res.Header)
		w.WriteHeader(res.StatusCode)
		if _, err := io.Copy(w, in); err != nil {
			panic(http.ErrAbortHandler) // the client must notice that the response is truncated
		}
		return nil
	}
}

// Signed forwards a verified signed request and writes the leader's reply. After an error it has written nothing.
func (f *Forwarder) Signed(w http.ResponseWriter, r *http.Request, purpose protocol.Purpose, body []byte) error {
	slots := f.commands
	if purpose == protocol.PurposeExchange {
		slots = f.exchanges
	}
	res, reply, err := f.ask(r, f.leaderURL(), slots, body, protocol.MaxReply)
	switch {
	case err == errBusy && r.Context().Err() != nil: // the client has disconnected
	case err == errBusy:
		return answer.Later(1000, "%v; try another coordinator, or try again later", err)
	case err != nil || res.Header.Get("Content-Type") != protocol.ContentType:
		return consensus.ErrNotLeader
	default:
		answer.SendFrame(w, res.StatusCode, reply)
	}
	return nil
}

const maxRelayed = 64 << 20 // bytes of a gateway's response; other protocols are more verbose than a Reply

// Relay forwards a gateway's request and writes the leader's response. If this node leads, Relay writes nothing and
// returns true. After an error it has written nothing either.
func (f *Forwarder) Relay(w http.ResponseWriter, r *http.Request, body []byte) (leads bool, err error) {
	for range 2 { // the leader may change meanwhile
		if f.Node.Serving() {
			return true, nil
		}
		leader := f.leaderURL()
		switch res, reply, err := f.ask(r, leader, f.exchanges, body, maxRelayed); err {
		case errBusy:
			return false, answer.Later(1000, "%v", err)
		case nil:
			maps.Copy(w.Header(), res.Header)
			w.WriteHeader(res.StatusCode)
			_, _ = w.Write(reply) // a client that has disconnected will retry
			return false, nil
		}
		if !f.awaitLeader(r, leader) {
			break
		}
	}
	return false, consensus.ErrNotLeader
}

// carrierNAT is the range in which carriers put thousands of customers behind one address (RFC 6598).
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// Network returns the IPv4 /24 or IPv6 /48 that a request came from, even if it was forwarded. It returns the zero
// value for private and shared networks.
func (f *Forwarder) Network(r *http.Request) (network netip.Prefix) {
	if _, ok := peers.CallerOf(r.Context()); ok {
		network, _ = netip.ParsePrefix(r.Header.Get(headerFrom)) // the header is absent if the network is unknown
		return network
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return network
	}
	addr := from.Addr().Unmap().WithZone("")
	if !addr.IsGlobalUnicast() || addr.IsPrivate() || carrierNAT.Contains(addr) {
		return network
	}
	for _, p := range f.Shared {
		if p.Contains(addr) {
			return network
		}
	}
	bits := 48
	if addr.Is4() {
		bits = 24
	}
	network, _ = addr.Prefix(bits)
	return network
}
