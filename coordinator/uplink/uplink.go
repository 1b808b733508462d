// Package uplink counts the bytes that a coordinator exchanges with clients and with its peers.
package uplink

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/metrics"
)

// Link is a coordinator's connection to the network.
type Link struct {
	log            *slog.Logger
	clients, peers traffic
}

// New returns a link without connections.
func New(log *slog.Logger) *Link { return &Link{log: log} }

// Run blocks until ctx ends.
func (l *Link) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// WriteMetrics writes the link's counters.
func (l *Link) WriteMetrics(m *metrics.Writer) {
	m.Counter("sheaf_client_sent_bytes_total", "Bytes sent to clients, including HTTP and TLS overhead.", float64(l.clients.sent.Load()))
	m.Counter("sheaf_client_received_bytes_total", "Bytes received from clients.", float64(l.clients.received.Load()))
	m.Counter("sheaf_peer_sent_bytes_total", "Bytes sent to other coordinators: Raft, blobs and forwarded requests.", float64(l.peers.sent.Load()))
	m.Counter("sheaf_peer_received_bytes_total", "Bytes received from other coordinators.", float64(l.peers.received.Load()))
}

// traffic counts the bytes of a group of connections, including HTTP headers and TLS records.
type traffic struct {
	sent, received atomic.Uint64
}

// ClientListener returns a listener whose connections count as clients'.
func (l *Link) ClientListener(inner net.Listener) net.Listener {
	return &listener{inner, l, &l.clients}
}

// PeerListener returns a listener whose connections count as peers'.
func (l *Link) PeerListener(inner net.Listener) net.Listener { return &listener{inner, l, &l.peers} }

// Dialed wraps a connection that this node opened to a peer.
func (l *Link) Dialed(c net.Conn) net.Conn { return &conn{Conn: c, traffic: &l.peers} }

type listener struct {
	net.Listener
	link    *Link
	traffic *traffic
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, traffic: l.traffic}, nil
}

type conn struct {
	net.Conn
	traffic *traffic
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.traffic.received.Add(uint64(n))
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.traffic.sent.Add(uint64(n))
	return n, err
}

// CloseWrite half-closes the connection, which net/http does so that an early response is not lost.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// SyscallConn gives access to the socket's options.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
