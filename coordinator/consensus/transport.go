package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/task"
)

// NewTransport talks to peers over a stream layer.
func NewTransport(stream raft.StreamLayer, log *slog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream, MaxPool: 3, Timeout: 10 * time.Second, Logger: hclogTo(log),
	})
}

// network is raft's transport with a pipeline that cannot deadlock.
type network struct{ *raft.NetworkTransport }

// AppendEntriesPipeline opens a pipeline to a follower.
func (t network) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, answers: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go p.forward()
	return p, nil
}

// pipeline closes itself at the first request that fails.
//
// hashicorp/raft 1.8.0 stops reading a pipeline's answers after a failure, but its sender may not notice before it has
// sent more. The next answer then blocks the transport's reader, and the request after that blocks the sender, forever:
// the follower gets heartbeats but no entries, and Shutdown never returns. Closing the pipeline releases the sender,
// and raft falls back to single requests. Turning pipelining off would work too, but then an entry waits for the
// round trip of the request before it.
type pipeline struct {
	raft.AppendPipeline
	answers chan raft.AppendFuture
	closed  chan struct{}
	closing sync.Once
}

// forward passes answers on to raft, up to the last one that raft will read.
func (p *pipeline) forward() {
	defer p.Close()
	for {
		var answer raft.AppendFuture
		select {
		case answer = <-p.AppendPipeline.Consumer():
		case <-p.closed:
			return
		}
		failed := !answer.Response().Success || answer.Response().Term > answer.Request().Term
		select {
		case p.answers <- answer:
		case <-p.closed:
			return
		}
		if failed {
			return
		}
	}
}

// Consumer returns the answers, in order.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close closes the connection, and fails any request that is being sent.
func (p *pipeline) Close() error {
	p.closing.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

// peerAddress is a named address as a net.Addr.
type peerAddress raft.ServerAddress

// Network is that of raft's connections.
func (peerAddress) Network() string { return "tcp" }

// String is the address as raft's configuration has it.
func (a peerAddress) String() string { return string(a) }

// Port lets raft's peers in, and reaches them. Both sides have proved who they are before a byte of raft's is read: a
// node of another cluster, a stranger, and one that takes this node for the one that was at its address before are
// turned away.
type Port interface {
	// Raft is where peers come in.
	Raft() net.Listener
	// DialRaft connects to the node of a name, or to nobody.
	DialRaft(ctx context.Context, node task.NodeID, hostPort string) (net.Conn, error)
}

// Stream carries raft's messages over a Port. Closing it also closes its connections and ends its dials, which raft
// would leave open: a snapshot on its way to or from a silent peer must not hold up a shutdown.
type Stream struct {
	net.Listener
	port    Port
	address peerAddress
	open    context.Context // ends with Close
	close   context.CancelFunc
}

// NewStream makes a stream of a node's port. advertise is the address at which its peers reach it.
func NewStream(node task.NodeID, advertise string, port Port) (*Stream, error) {
	if _, err := net.ResolveTCPAddr("tcp", advertise); err != nil {
		return nil, fmt.Errorf("address for other coordinators %q: %w", advertise, err)
	}
	s := &Stream{Listener: port.Raft(), port: port, address: peerAddress(namedAddress(node, advertise))}
	s.open, s.close = context.WithCancel(context.Background())
	return s, nil
}

// Accept waits for a peer to connect.
func (s *Stream) Accept() (net.Conn, error) { return s.own(s.Listener.Accept()) }

// Dial connects to the node that an address names.
func (s *Stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, hostPort, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(s.open, timeout)
	defer cancel()
	return s.own(s.port.DialRaft(ctx, node, hostPort))
}

// Addr is where peers reach this node, with its name.
func (s *Stream) Addr() net.Addr { return s.address }

// Close closes the listener and all connections.
func (s *Stream) Close() error {
	s.close()
	return s.Listener.Close()
}

// own arranges for a new connection to be closed with the stream.
func (s *Stream) own(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &streamConn{conn, context.AfterFunc(s.open, func() { _ = conn.Close() })}, nil
}

type streamConn struct {
	net.Conn
	disown func() bool
}

// Close closes the connection.
func (c *streamConn) Close() error {
	c.disown()
	return c.Conn.Close()
}
