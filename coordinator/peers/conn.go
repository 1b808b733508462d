package peers

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/coordinator/uplink"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// vouchEvery is how often a connection asks whether its peer is still a member.
const vouchEvery = time.Second

// Conn is an encrypted connection with a peer. One goroutine reads at a time, and one writes. Where raft is spoken,
// Read fails once the peer is no member.
type Conn struct {
	*tls.Conn
	line *line
	port *Port
	peer Peer // zero: it showed no certificate
	raft bool // raft is spoken; for HTTP, each request is looked at by who serves it

	vouched time.Time // when it was asked about last; used by who reads
}

// Peer is who is at the other end; zero if it showed no certificate.
func (c *Conn) Peer() Peer { return c.peer }

// Read reads what the peer says, as long as it is a member.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.raft && err == nil && time.Since(c.vouched) >= vouchEvery {
		if err := c.vouch(context.Background()); err != nil {
			return 0, errors.Join(err, c.Close())
		}
	}
	return n, err
}

// Write sends a message.
func (c *Conn) Write(b []byte) (int, error) {
	if len(b) <= oneRecord {
		return c.Conn.Write(b)
	}
	c.line.gather()
	n, err := c.Conn.Write(b)
	err = cmp.Or(err, c.line.release())
	return n, err
}

// copyBuffers holds the memory through which ReadFrom copies.
var copyBuffers = sync.Pool{New: func() any { return new([gatherAtMost]byte) }}

// ReadFrom sends the body of an HTTP request in large pieces. With io.Copy's own 32 KiB, a batch of blobs would wake
// the peer many times. A sender that watches its reader for stalls sees progress only once for each piece.
func (c *Conn) ReadFrom(r io.Reader) (int64, error) {
	buffer := copyBuffers.Get().(*[gatherAtMost]byte)
	defer copyBuffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c}, r, buffer[:])
}

// vouch asks whether the peer may take part.
func (c *Conn) vouch(ctx context.Context) error {
	defer func() { c.vouched = time.Now() }()
	return c.port.cfg.Vouch(ctx, c.peer)
}

func peerOf(leaf *x509.Certificate) Peer {
	return Peer{Node: task.NodeID(leaf.Subject.CommonName), Key: protocol.Fingerprint(leaf)}
}

// DialRaft connects to a node, by its name, at an address, or where it was met lately, to speak raft.
func (p *Port) DialRaft(ctx context.Context, node task.NodeID, address string) (net.Conn, error) {
	return p.find(ctx, node, address, speakRaft)
}

// find connects to a node where it was met lately, or else at an address, if one is known.
func (p *Port) find(ctx context.Context, node task.NodeID, address, speak string) (net.Conn, error) {
	if met := p.Places.Of(node); met != "" && met != address {
		conn, err := p.dial(ctx, node, met, speak)
		if err == nil {
			return conn, nil
		}
		p.Places.forget(node, met) // it says where it is once more, if it is there
	}
	if address == "" {
		return nil, fmt.Errorf("the address of node %s is not known here", node)
	}
	return p.dial(ctx, node, address, speak)
}

// dial connects to a node, and makes sure that it is the one that is meant and that it is a member.
func (p *Port) dial(ctx context.Context, node task.NodeID, address, speak string) (net.Conn, error) {
	var dialer net.Dialer
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	var peer Peer
	raw = p.cfg.Link.Dialed(raw)
	if speak == speakRaft {
		uplink.Exempt(raw)
	}
	line := &line{Conn: raw}
	line.known()
	conn := tls.Client(line, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{speak}, Time: p.cfg.Now, ServerName: string(node),
		DynamicRecordSizingDisabled: true,
		GetClientCertificate:        func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.own.Certificate(nil) },
		InsecureSkipVerify:          true, // VerifyConnection does it: names here are those of nodes
		VerifyConnection: func(s tls.ConnectionState) (err error) {
			if peer, err = p.cfg.Authority.identify(s.PeerCertificates, p.cfg.Now()); err != nil {
				return err
			}
			if peer.Node != node {
				return fmt.Errorf("%w: found %s, expected %s", ErrOtherNode, peer.Node, node)
			}
			return p.cfg.Vouch(ctx, peer)
		},
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("node %s at %s: %w", node, address, errors.Join(plainTLS(err), raw.Close()))
	}
	return &Conn{Conn: conn, line: line, port: p, peer: peer, raft: speak == speakRaft, vouched: time.Now()}, nil
}

// plainTLS says in words what a handshake with something that speaks no TLS comes to.
func plainTLS(err error) error {
	var record tls.RecordHeaderError
	if errors.As(err, &record) {
		return errors.New("this is not a coordinator's Raft port; check that the address matches that node's --raft")
	}
	return err
}

// Sizes in bytes of what is read at a time, what is gathered at most, and what TLS puts into one record.
const (
	readAtOnce   = 64 << 10
	gatherAtMost = 256 << 10
	oneRecord    = 16 << 10
)

// line is the bytes under TLS. It sends a message's records of 16 KiB together: each alone would wake up the peer.
type line struct {
	net.Conn
	in *bufio.Reader // nil: whoever calls is a stranger, and gets no memory

	mu  sync.Mutex
	out *bytes.Buffer // the records that were gathered; nil: records are passed on
}

// gatherBuffers lends memory to a line while it sends a message, so that idle connections hold none.
var gatherBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// known says that the peer is of the cluster, and not counted among strangers. Nobody may be reading or writing.
func (l *line) known() {
	l.Conn = gate.Release(l.Conn)
	l.in = bufio.NewReaderSize(l.Conn, readAtOnce)
}

// NetConn is the connection below.
func (l *line) NetConn() net.Conn { return l.Conn }

// Read reads what has come.
func (l *line) Read(b []byte) (int, error) {
	if l.in == nil {
		return l.Conn.Read(b)
	}
	return l.in.Read(b)
}

// Write passes records on, or gathers them.
func (l *line) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out == nil {
		return l.Conn.Write(b)
	}
	l.out.Write(b)
	if l.out.Len() < gatherAtMost {
		return len(b), nil
	}
	return len(b), l.pass()
}

// gather begins a message.
func (l *line) gather() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = gatherBuffers.Get().(*bytes.Buffer)
}

// release passes on what was gathered.
func (l *line) release() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.pass()
	gatherBuffers.Put(l.out)
	l.out = nil
	return err
}

// pass gives what was gathered to the system; l.mu is held.
func (l *line) pass() error {
	if l.out.Len() == 0 {
		return nil
	}
	_, err := l.Conn.Write(l.out.Bytes())
	l.out.Reset()
	return err
}
