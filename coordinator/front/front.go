// Package front chooses the certificate that a coordinator shows to each client.
//
// A coordinator that speaks HTTPS always has the cluster's own certificate. It may also have an external certificate,
// which an add-on supplies. Callers that pin the cluster's fingerprint can connect in either case, so adding, renewing
// or removing an external certificate cuts none of them off.
package front

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Kind is where the external certificate comes from.
type Kind uint8

const (
	Plain Kind = iota // no certificate at all: plain HTTP
	Own               // none, unless the operator installs one
	Files             // files that the operator names
	ACME              // an authority like Let's Encrypt
)

// Config describes a coordinator's port for clients.
type Config struct {
	Kind      Kind
	Address   protocol.Address // where clients reach the coordinator
	Dir       string           // the coordinator's data directory
	Authority *peers.Authority

	Cert, Key string // Files: PEM, the certificate followed by its chain
	// Previous is the address that the node announced before this start, or zero for a new node. A new node does not
	// start with unusable files. An existing node falls back to the cluster's own certificate.
	Previous protocol.Address

	Domains    []string     // ACME: names to get certificates for
	Email      string       // ACME: the contact address; may be empty
	Directory  string       // ACME: the authority; "": Let's Encrypt
	Challenges net.Listener // ACME: another port on which the authority can check the names; may be nil

	Now    func() time.Time // wall clock
	Logger *slog.Logger
}

// Source supplies external certificates. Its methods are called concurrently, and only Run may block.
type Source interface {
	// For returns the certificate for a host name, or nil.
	For(host string) *Certificate
	// Status describes the certificate for the node's announced address.
	Status() Status
	// Run keeps the certificates up to date until ctx ends.
	Run(ctx context.Context) error
}

// Certificate is an external certificate, ready to be served.
type Certificate struct {
	*tls.Certificate
	Pin task.Digest // the fingerprint that new clients need; zero if the certificate is publicly trusted
}

// Status is the condition of an external certificate. It is zero if the operator has asked for none.
type Status struct {
	End     time.Time // when the certificate expires; zero if none is in use
	Due     bool      // its renewal is overdue
	Trouble error     // why browsers do not get a valid certificate
	Warning string    // any problem with its remedy, including one that browsers do not notice yet
}

// Front is the TLS side of a coordinator's port for clients. Its fields may be changed until it serves a connection.
type Front struct {
	Config
	TLS      *tls.Config // nil for plain HTTP
	External Source      // may be nil

	own *peers.Renewing
}

// Open returns a front that has only the cluster's own certificate.
func Open(cfg Config) (f *Front, err error) {
	f = &Front{Config: cfg}
	if cfg.Kind == Plain {
		return f, nil
	}
	f.own, err = peers.NewSite(cfg.Authority, []string{cfg.Address.Hostname(), "localhost", "127.0.0.1", "::1"}, cfg.Now)
	if err != nil {
		return nil, err
	}
	// HTTP/2 is left out: it would gain clients nothing, and has more that a stranger can try.
	f.TLS = &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}, Time: cfg.Now, GetCertificate: f.choose,
		DynamicRecordSizingDisabled: true, // package uplink recognises a download by the size of its first write
	}
	return f, nil
}

// externalFor returns the external certificate for a host name, or nil.
func (f *Front) externalFor(host string) *Certificate {
	if f.External == nil {
		return nil
	}
	return f.External.For(host)
}

// announced returns the external certificate for the node's announced address, or nil.
func (f *Front) announced() *Certificate {
	if f == nil {
		return nil
	}
	return f.externalFor(f.Address.Hostname())
}

// choose returns the certificate for one handshake.
func (f *Front) choose(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	c := f.externalFor(cmp.Or(hello.ServerName, f.Address.Hostname()))
	if c == nil || slices.Contains(hello.SupportedProtos, protocol.PinProtocol(f.Fingerprint())) {
		return f.own.Certificate(hello)
	}
	return c.Certificate, nil
}

// Listener adds TLS to a port.
func (f *Front) Listener(l net.Listener) net.Listener {
	if f.TLS == nil {
		return l
	}
	return tls.NewListener(redirectingListener{l, f.Address.Base}, f.TLS)
}

// Fingerprint returns the fingerprint of the cluster's own authority, or zero for plain HTTP.
func (f *Front) Fingerprint() task.Digest {
	if f == nil || f.TLS == nil {
		return task.Digest{}
	}
	return f.Authority.Fingerprint()
}

// Pin returns the fingerprint that a new client needs. It is zero for plain HTTP and for a valid public certificate.
func (f *Front) Pin() task.Digest {
	if c := f.announced(); c != nil && !f.Now().After(c.Leaf.NotAfter) {
		return c.Pin
	}
	return f.Fingerprint()
}

// ServerPin is the fingerprint of the key that the coordinator shows now, for programs that cannot pin an authority. It is
// zero where Pin is.
func (f *Front) ServerPin() task.Digest {
	if f.Pin().IsZero() {
		return task.Digest{}
	}
	if c := f.announced(); c != nil {
		return protocol.Fingerprint(c.Leaf)
	}
	c, err := f.own.Certificate(nil)
	if err != nil {
		return task.Digest{} // then no handshake succeeds either
	}
	return protocol.Fingerprint(c.Leaf)
}

// URL returns the address to announce, with a fingerprint if clients need one. It changes with the certificate.
func (f *Front) URL() string {
	a := f.Address
	if a.Pin.IsZero() && a.Encrypted() {
		a.Pin = f.Pin()
	}
	return a.String()
}

// Status describes the external certificate.
func (f *Front) Status() Status {
	if f == nil || f.External == nil {
		return Status{}
	}
	return f.External.Status()
}

// Run keeps any external certificate up to date until ctx ends.
func (f *Front) Run(ctx context.Context) error {
	if f.External == nil {
		return nil
	}
	return f.External.Run(ctx)
}
