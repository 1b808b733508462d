// Package front is what a coordinator's port for clients shows of itself: nothing (plain HTTP), a certificate from
// files, one from an ACME authority, or one that it makes itself.
//
// A changed certificate is shown to whoever connects next. Files that do not fit together, as while they are being
// replaced, change nothing. The log says in time that a certificate must be renewed.
package front

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Kind is where a certificate comes from.
type Kind uint8

const (
	Plain Kind = iota // none: what is said is not encrypted
	Own               // the cluster's authority makes it
	Files             // somebody else puts it into files
	ACME              // an authority like Let's Encrypt gives it
)

type Config struct {
	Kind Kind
	Host string // under which clients reach the coordinator

	Cert, Key string // Files: PEM, the certificate first and then what vouches for it

	Domains   []string // ACME: names to get certificates for
	Email     string   // ACME: where the authority writes to; "": nowhere
	Directory string   // ACME: the authority; "": Let's Encrypt
	Cache     string   // ACME: folder for keys and certificates

	Authority *peers.Authority // Own

	Now    func() time.Time // wall clock
	Logger *slog.Logger
}

type Front struct {
	cfg   Config
	tls   *tls.Config // nil: plain
	pin   task.Digest
	files *files
	given atomic.Pointer[x509.Certificate] // by ACME, the latest
	said  reminder                         // Run's alone
}

// Open gets the certificate ready, as far as that needs nobody else.
func Open(cfg Config) (*Front, error) {
	f := &Front{cfg: cfg}
	var err error
	switch cfg.Kind {
	case Plain:
	case Own:
		err = f.openOwn()
	case Files:
		err = f.openFiles()
	case ACME:
		f.openACME()
	default:
		err = fmt.Errorf("front: no kind %d", cfg.Kind)
	}
	return f, err
}

func (f *Front) openOwn() error {
	site, err := peers.NewSite(f.cfg.Authority, []string{f.cfg.Host, "localhost", "127.0.0.1", "::1"}, f.cfg.Now)
	if err != nil {
		return err
	}
	f.serve(site.Certificate)
	f.pin = f.cfg.Authority.Fingerprint()
	return nil
}

func (f *Front) openFiles() error {
	f.files = &files{cert: f.cfg.Cert, key: f.cfg.Key}
	if _, err := f.files.reload(); err != nil {
		return err
	}
	f.pin = f.files.pin(f.cfg.Host, f.cfg.Now())
	f.serve(func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.files.current.Load(), nil })
	return nil
}

// serve shows certificates to clients. HTTP/2 is left out: it would gain them nothing, and has more that a stranger can
// try.
func (f *Front) serve(get func(*tls.ClientHelloInfo) (*tls.Certificate, error)) {
	f.tls = &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}, Time: f.cfg.Now, GetCertificate: get,
		DynamicRecordSizingDisabled: true, // package uplink recognises a download by the size of its first write
	}
}

// Listener is a port with the certificate before it.
func (f *Front) Listener(l net.Listener) net.Listener {
	if f.tls == nil {
		return l
	}
	return tls.NewListener(l, f.tls)
}

// Pin is the fingerprint by which clients know the coordinator; zero where they need none, because there is no
// certificate, or any machine trusts it.
func (f *Front) Pin() task.Digest { return f.pin }

// ServerPin is the fingerprint of the key that the coordinator shows now, for programs that cannot pin an authority. It is
// zero where Pin is.
func (f *Front) ServerPin() task.Digest {
	if f == nil || f.pin.IsZero() {
		return task.Digest{}
	}
	c, err := f.tls.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		return task.Digest{} // then no handshake succeeds either
	}
	return protocol.Fingerprint(c.Leaf)
}

const lookEvery = 15 * time.Second // how often the files are looked at

// Run takes notice of files that change, and says when a certificate must be renewed, until ctx ends.
func (f *Front) Run(ctx context.Context) error {
	f.remind()
	return pace.Every(ctx, lookEvery, func() error {
		f.look()
		f.remind()
		return nil
	})
}

func (f *Front) look() {
	changed, err := f.Reload()
	switch {
	case err != nil:
		f.cfg.Logger.Error("the certificate for clients changed and cannot be used; the old one stays", "error", err)
	case changed:
		f.cfg.Logger.Info("the certificate for clients was reloaded", "file", f.cfg.Cert, "good_until", f.shown().NotAfter)
		if f.files.pin(f.cfg.Host, f.cfg.Now()) != f.pin {
			f.cfg.Logger.Warn("its fingerprint is another one than clients know; start this node again, so that the cluster tells them", "file", f.cfg.Cert)
		}
	}
}

// Reload reads the files again if they changed since. After an error what was there before is shown on.
func (f *Front) Reload() (changed bool, err error) {
	if f.files == nil {
		return false, nil
	}
	return f.files.reload()
}

// ErrFiles is wrapped where a certificate and its key cannot be used.
var ErrFiles = errors.New("the certificate for clients")

func clearPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// Address is a URL for clients with what they need to know beside it.
func (f *Front) Address(url string) (string, error) {
	a, err := protocol.ParseAddress(url)
	if err != nil {
		return "", err
	}
	if a.Pin.IsZero() && a.Encrypted() {
		a.Pin = f.pin
	}
	return a.String(), nil
}

// openACME gets and renews certificates when clients ask for them. The authority checks the name at its port 443
// (TLS-ALPN-01), which must lead here.
func (f *Front) openACME() {
	m := &autocert.Manager{
		Prompt: autocert.AcceptTOS, Cache: autocert.DirCache(f.cfg.Cache), Email: f.cfg.Email,
		HostPolicy: autocert.HostWhitelist(f.cfg.Domains...),
	}
	if f.cfg.Directory != "" {
		m.Client = &acme.Client{DirectoryURL: f.cfg.Directory}
	}
	complaints := pace.Seldom{Pause: time.Minute}
	f.serve(func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		c, err := m.GetCertificate(hello)
		ours := slices.Contains(f.cfg.Domains, strings.ToLower(hello.ServerName)) // strangers ask for anything
		if err != nil && ours && complaints.Due(f.cfg.Now()) {
			f.cfg.Logger.Error("no certificate for clients; see that port 443 of the name leads to --listen, from everywhere", "name", hello.ServerName, "error", err)
		}
		if err == nil && ours && !slices.Contains(hello.SupportedProtos, acme.ALPNProto) {
			f.given.Store(c.Leaf)
		}
		return c, err
	})
	f.tls.NextProtos = append(f.tls.NextProtos, acme.ALPNProto)
}

// End is when the certificate ends that clients see, and whether it should have been renewed by now. The time is zero
// where there is none, none yet, or the coordinator makes it itself.
func (f *Front) End() (end time.Time, due bool) {
	c := f.shown()
	if c == nil {
		return end, false
	}
	// Whoever renews certificates does so when a third of their time is left, or a month.
	early := min(c.NotAfter.Sub(c.NotBefore)/6, 14*24*time.Hour)
	return c.NotAfter, f.cfg.Now().After(c.NotAfter.Add(-early))
}

// Trouble is why clients refuse the certificate at this time, if they do.
func (f *Front) Trouble() error {
	c := f.shown()
	if c == nil {
		return nil
	}
	switch now := f.cfg.Now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate for clients ended at %s, and they refuse it; renew it%s", c.NotAfter.UTC().Format(time.DateTime), f.where())
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate for clients is good from %s on, and they refuse it before; see whether this machine's clock is right", c.NotBefore.UTC().Format(time.DateTime))
	}
	return nil
}

func (f *Front) where() string {
	if f.files == nil {
		return ": see that port 443 of the name leads to --listen, from everywhere"
	}
	return " in " + clearPath(f.cfg.Cert)
}

// shown is the certificate of somebody else's that clients see.
func (f *Front) shown() *x509.Certificate {
	switch {
	case f == nil:
		return nil
	case f.files != nil:
		return f.files.current.Load().Leaf
	}
	return f.given.Load()
}

const remindEvery = 24 * time.Hour // how often it is said again that a certificate must be renewed

type reminder struct {
	text string
	at   time.Time
}

// remind says that the certificate must be renewed: when that is so, when it has ended, and every day.
func (f *Front) remind() {
	text := ""
	if err := f.Trouble(); err != nil {
		text = err.Error()
	} else if end, due := f.End(); due {
		text = fmt.Sprintf("the certificate for clients ends at %s; renew it%s", end.UTC().Format(time.DateTime), f.where())
	}
	now := f.cfg.Now()
	if text == f.said.text && now.Sub(f.said.at) < remindEvery {
		return
	}
	f.said = reminder{text, now}
	if text != "" {
		f.cfg.Logger.Warn(text)
	}
}

// files is a certificate that somebody else keeps in two files and renews.
type files struct {
	cert, key string
	current   atomic.Pointer[tls.Certificate]

	mu   sync.Mutex
	seen [2]stamp // of what was read last, be it good or not
}

// stamp tells whether a file is another one than before.
type stamp struct {
	modified time.Time
	size     int64
}

// reload reads the files if they changed. A file that is missing for a moment, while another takes its place, is no
// error before it stays so.
func (f *files) reload() (changed bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var seen [2]stamp
	for i, path := range []string{f.cert, f.key} {
		info, err := os.Stat(path)
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrFiles, err)
		}
		seen[i] = stamp{info.ModTime(), info.Size()}
	}
	if seen == f.seen {
		return false, nil
	}
	f.seen = seen
	c, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return false, fmt.Errorf("%w: %s with %s: %w", ErrFiles, clearPath(f.cert), clearPath(f.key), err)
	}
	f.current.Store(&c)
	return true, nil
}

// pin is what clients must know of the certificate: nothing if machines trust it, else the fingerprint of the last one
// in the file, which stays the longest.
func (f *files) pin(host string, now time.Time) task.Digest {
	last, err := verify(f.current.Load(), host, now)
	if err == nil {
		return task.Digest{}
	}
	return protocol.Fingerprint(last)
}

// Trusted says why this machine would refuse the certificate in two files for a host, or nil. An error that wraps
// ErrFiles is about the files themselves.
func Trusted(cert, key, host string, now time.Time) error {
	f := &files{cert: cert, key: key}
	if _, err := f.reload(); err != nil {
		return err
	}
	_, err := verify(f.current.Load(), host, now)
	return err
}

// verify holds a chain against this machine's authorities, and returns its last certificate in any case.
func verify(c *tls.Certificate, host string, now time.Time) (last *x509.Certificate, err error) {
	between := x509.NewCertPool()
	last = c.Leaf
	for _, der := range c.Certificate[1:] {
		if p, err := x509.ParseCertificate(der); err == nil {
			between.AddCert(p)
			last = p
		}
	}
	_, err = c.Leaf.Verify(x509.VerifyOptions{DNSName: host, Intermediates: between, CurrentTime: now})
	return last, err
}
