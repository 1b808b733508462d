// Package peers is how the coordinators of a cluster meet: one port for all that they say to each other, encrypted,
// where both sides prove by certificate who they are.
//
// It promises:
//   - A certificate names a node, not an address. Whoever calls means a node by
//     its name, and gets that node or an error: an empty node at the address of
//     a dead one is never taken for it.
//   - Certificates come from the cluster's own authority. A node of another
//     cluster is turned away with an error that says so, on its side and here.
//   - A valid certificate alone makes nobody a member: Config.Vouch is asked,
//     again and again while a connection lasts, so that a node that was removed
//     is shut out though its certificate has not ended.
//   - Certificates live for 30 days and are made anew 10 days before, by the
//     node itself, without a restart and without closing a connection.
//
// The port carries raft's stream and HTTP side by side, told apart by what the caller asks for in the handshake (ALPN).
// A caller without a certificate may speak HTTP only, and it is for the handler to see to it (CallerOf) that such a
// caller can do no more than ask to join.
//
// Goroutines: Port.Run accepts, and starts one for each handshake, which ends within 5 s. It keeps nothing on disk.
package peers

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/coordinator/uplink"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// What a caller may want to speak, as the handshake names it.
const (
	speakRaft = "sheaf-raft/1"
	speakHTTP = "http/1.1"
)

// handshakeTimeout is how long a stranger may take to prove who it is.
const handshakeTimeout = 5 * time.Second

// How many callers there may be, in all and of one address, without a certificate of the cluster.
const (
	maxStrangers        = 4096
	maxStrangersPerHost = 64
)

// Config is what a Port is made of.
type Config struct {
	Node      task.NodeID
	Authority *Authority
	Key       *ecdsa.PrivateKey // the node's own, for as long as it has its name

	// Vouch says why a node that proved its name may not take part, or nil. It is asked for each connection, and each
	// second while one is used. Its errors should wrap ErrNotVouched.
	Vouch func(context.Context, Peer) error

	// Address is where members are, as the state says; "": it does not.
	Address func(task.NodeID) string

	Link *uplink.Link // carries all connections of the port; nil: a link of its own

	Now    func() time.Time // wall clock, which certificates are compared with
	Logger *slog.Logger
}

// Port is where a node's peers reach it, and through which it reaches them.
type Port struct {
	Places *Places // where it looks for nodes first

	cfg      Config
	own      *Renewing // the certificate that the node shows to its peers
	listener net.Listener
	server   *tls.Config

	gate       *gate.Gate // counts those who have not proved to be of the cluster
	raft, http *entrance
	client     *http.Client
	complaints pace.Seldom // who means harm could fill the log
}

// Listen opens the port. Nobody is let in before Run.
func Listen(cfg Config, bind string) (*Port, error) {
	if cfg.Link == nil {
		cfg.Link = uplink.New(cfg.Logger)
	}
	p := &Port{Places: &Places{}, cfg: cfg, complaints: pace.Seldom{Pause: 10 * time.Second}}
	p.raft, p.http = newEntrance(p), newEntrance(p)
	passOn := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // a redirect is for the browser
	p.client = &http.Client{CheckRedirect: passOn, Transport: p.transport(func(ctx context.Context, node task.NodeID) (net.Conn, error) {
		return p.find(ctx, node, cfg.Address(node), speakHTTP)
	})}
	p.own = &Renewing{now: cfg.Now, make: func(now time.Time) (*tls.Certificate, error) {
		return cfg.Authority.node(cfg.Node, cfg.Key, now)
	}}
	if _, err := p.own.Certificate(nil); err != nil {
		return nil, err
	}
	p.server = &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{speakRaft, speakHTTP}, Time: cfg.Now,
		GetCertificate: p.own.Certificate,
		ClientAuth:     tls.RequestClientCert, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		VerifyConnection: p.verifyCaller,
	}
	var err error
	if p.listener, err = net.Listen("tcp", bind); err != nil {
		return nil, fmt.Errorf("listening for other coordinators on %s: %w", bind, err)
	}
	p.gate = gate.New(cfg.Link.PeerListener(p.listener), gate.Config{Limit: gate.Strangers(maxStrangers), PerHost: maxStrangersPerHost, Logger: cfg.Logger})
	return p, nil
}

// verifyCaller checks the certificate of who calls. Without one it may go on to ask to join, over HTTP.
func (p *Port) verifyCaller(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		if s.NegotiatedProtocol == speakRaft {
			return errors.New("the peer presented no certificate")
		}
		return nil
	}
	_, err := p.cfg.Authority.identify(s.PeerCertificates, p.cfg.Now())
	return err
}

// Run lets peers in until ctx or the port ends.
func (p *Port) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = p.listener.Close() })
	defer stop()
	var handshakes sync.WaitGroup
	defer handshakes.Wait()
	for {
		conn, err := p.gate.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case err != nil:
			if p.complaints.Due(time.Now()) {
				p.cfg.Logger.Warn("could not accept a peer connection", "error", err)
			}
			pace.Sleep(ctx, 50*time.Millisecond)
			continue
		}
		handshakes.Go(func() { p.welcome(ctx, conn) })
	}
}

// welcome shakes hands with who calls, and hands the connection to who serves it.
func (p *Port) welcome(ctx context.Context, raw net.Conn) {
	line := &line{Conn: raw}
	conn := tls.Server(line, p.server)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		p.turnAway(raw, err)
		return
	}
	state := conn.ConnectionState()
	proven := &Conn{Conn: conn, line: line, port: p, raft: state.NegotiatedProtocol == speakRaft}
	if len(state.PeerCertificates) > 0 {
		proven.peer = peerOf(state.PeerCertificates[0])
		line.known()
	}
	to := p.http
	if proven.raft {
		to = p.raft
		uplink.Exempt(line.NetConn())
		if err := proven.vouch(ctx); err != nil {
			if p.complaints.Due(time.Now()) {
				p.cfg.Logger.Warn("rejected a connection from a node", "node", proven.peer.Node, "from", raw.RemoteAddr(), "why", err)
			}
			_ = conn.Close()
			return
		}
	}
	select {
	case to.in <- proven:
	case <-to.closed:
		_ = conn.Close()
	case <-ctx.Done():
		_ = conn.Close() // nobody serves it in time
	}
}

// plainAnswer is for who takes this port for that of clients.
const plainAnswer = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +

	"This port is for traffic between coordinators. Clients and --join use the client port, which is 1000 lower unless --raft was set.\n"

// turnAway tells somebody who speaks plain HTTP what this port is, and the log about others.
func (p *Port) turnAway(raw net.Conn, err error) {
	var record tls.RecordHeaderError
	if errors.As(err, &record) && record.Conn != nil && looksLikeHTTP(record.RecordHeader) {
		_ = raw.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = raw.Write([]byte(plainAnswer)) // it is a courtesy
	}
	p.cfg.Logger.Debug("rejected a connection on the Raft port", "from", raw.RemoteAddr(), "why", err)
	if errors.Is(err, ErrOtherCluster) && p.complaints.Due(time.Now()) {
		p.cfg.Logger.Warn("a coordinator from another cluster tried to connect", "from", raw.RemoteAddr(), "why", err)
	}
	_ = raw.Close()
}

func looksLikeHTTP(header [5]byte) bool {
	switch strings.TrimSpace(string(header[:])) {
	case "GET /", "HEAD", "POST", "PUT /", "OPTIO", "PATCH", "DELET":
		return true
	}
	return false
}

// Attach sets up the server of Port.HTTP: CallerOf works, and callers without a certificate are bounded in number.
func (p *Port) Attach(s *http.Server) {
	s.ConnContext = connContext
	p.gate.Attach(s)
}

// Addr is the address that is listened on.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// Close closes the port. Connections that were handed out stay with their owners.
func (p *Port) Close() error {
	err := p.listener.Close()
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return errors.Join(err, p.raft.Close(), p.http.Close())
}

// Raft is where peers that speak raft come in.
func (p *Port) Raft() net.Listener { return p.raft }

// HTTP is where callers that speak HTTP come in, with a certificate (CallerOf says whose) or without.
func (p *Port) HTTP() net.Listener { return p.http }

// entrance is one of a port's two.
type entrance struct {
	port    *Port
	in      chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func newEntrance(p *Port) *entrance {
	return &entrance{port: p, in: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept waits for a caller that has proved who it is.
func (e *entrance) Accept() (net.Conn, error) {
	select {
	case c := <-e.in:
		return c, nil
	case <-e.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the entrance; the port stays open for the other one.
func (e *entrance) Close() error {
	e.closing.Do(func() { close(e.closed) })
	return nil
}

// Addr is the address that is listened on.
func (e *entrance) Addr() net.Addr { return e.port.Addr() }

// Places are where nodes were met lately. If all nodes have moved, they find each other by these before there is a
// cluster again. A nil one knows nobody.
type Places struct {
	mu sync.Mutex
	at map[task.NodeID]string
}

// Note says that a node is at an address. Who is there has to prove it, each time.
func (p *Places) Note(node task.NodeID, address string) {
	if p == nil || node == "" || address == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at == nil {
		p.at = map[task.NodeID]string{}
	}
	p.at[node] = address
}

// Of is where a node was met; "" if it was not.
func (p *Places) Of(node task.NodeID) string {
	if p == nil {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at[node]
}

// All are all of them.
func (p *Places) All() map[task.NodeID]string {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.at)
}

// forget takes back that a node is at an address.
func (p *Places) forget(node task.NodeID, address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at[node] == address {
		delete(p.at, node)
	}
}
