//go:build !js

// A browser checks certificates itself, and their packages would make its client a quarter larger.

package protocol

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// What can be wrong with a server's certificate. The errors' texts say what a person can do.
var (
	ErrFingerprint = errors.New("the certificate's fingerprint differs from the one in the address")
	ErrUntrusted   = errors.New("the certificate is not signed by an authority that this machine trusts")
	ErrOutOfDate   = errors.New("the certificate has expired or is not yet valid")
)

// Fingerprint is the SHA-256 of a certificate's SubjectPublicKeyInfo. Renewed for the same key, it stays.
func Fingerprint(c *x509.Certificate) task.Digest { return sha256.Sum256(c.RawSubjectPublicKeyInfo) }

// PinProtocol is the ALPN name by which a caller asks a coordinator for a certificate of the authority with a
// fingerprint. The coordinator never selects it: the connection speaks HTTP/1.1.
func PinProtocol(pin task.Digest) string { return "sheaf-pin/" + pin.Short() }

// TLS is the configuration to connect with. now is the wall clock for certificates.
func (a Address) TLS(now func() time.Time) *tls.Config { return a.ClusterTLS(task.Digest{}, now) }

// ClusterTLS is like TLS, but also accepts the cluster's own certificate, unless fingerprint is zero. The fingerprint
// must come from a ClusterView that arrived over a verified connection.
func (a Address) ClusterTLS(fingerprint task.Digest, now func() time.Time) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS12, Time: now, ServerName: a.Hostname(), NextProtos: []string{"http/1.1"},
		InsecureSkipVerify: true, // VerifyConnection does it, with or without a fingerprint
		VerifyConnection: func(s tls.ConnectionState) error {
			if !fingerprint.IsZero() && (Address{Pin: fingerprint}).verify(s.PeerCertificates, now()) == nil {
				return nil
			}
			return a.verify(s.PeerCertificates, now())
		},
	}
	for _, pin := range slices.Compact([]task.Digest{a.Pin, fingerprint}) {
		if !pin.IsZero() {
			c.NextProtos = append(c.NextProtos, PinProtocol(pin))
		}
	}
	return c
}

func (a Address) verify(shown []*x509.Certificate, now time.Time) error {
	if len(shown) == 0 {
		return fmt.Errorf("%w: no certificate was presented", ErrUntrusted)
	}
	if !a.Pin.IsZero() {
		return VerifyPin(a.Pin, shown, now)
	}
	between := x509.NewCertPool()
	for _, c := range shown[1:] {
		between.AddCert(c)
	}
	_, err := shown[0].Verify(x509.VerifyOptions{DNSName: a.Hostname(), Intermediates: between, CurrentTime: now})
	switch {
	case err == nil:
		return nil
	case outOfDate(err):
		return DateError(shown[0], now)
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("%w: it is not valid for %s", ErrUntrusted, a.Hostname())
	}
	return fmt.Errorf("%w; if it is self-signed, add the fingerprint that the coordinator prints at startup to the address, like %s/#%s…", ErrUntrusted, a.Base, pinPrefix)
}

// VerifyPin checks that the first of the certificates that a server showed is for the key with a fingerprint, or that
// one with that fingerprint vouches for it, and that both are valid now. Names do not count: whoever has the key is
// meant, at whatever address.
func VerifyPin(pin task.Digest, shown []*x509.Certificate, now time.Time) error {
	leaf := shown[0]
	if Fingerprint(leaf) == pin {
		if now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
			return DateError(leaf, now)
		}
		return nil
	}
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	found := false
	for _, c := range shown[1:] {
		if Fingerprint(c) == pin {
			roots.AddCert(c)
			found = true
		} else {
			between.AddCert(c)
		}
	}
	if !found {
		return fmt.Errorf("%w: got %s, expected %s; ask the operator for the coordinator's current address. If it has not changed, do not continue: someone may be intercepting the connection", ErrFingerprint, Fingerprint(shown[len(shown)-1]), pin)
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now})
	// Coordinators of cluster version 4 cross-sign the issuer of their public certificate, for that certificate's names.
	limitsNames := func(c *x509.Certificate) bool { return len(c.PermittedDNSDomains) > 0 }
	switch {
	case err == nil && len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 && slices.ContainsFunc(chains[0], limitsNames):
		return fmt.Errorf("%w: its issuer is trusted only for certain names, but the certificate lists no name", ErrUntrusted)
	case err == nil:
		return nil
	case outOfDate(err):
		return DateError(leaf, now)
	}
	return fmt.Errorf("%w: %w", ErrUntrusted, err)
}

func outOfDate(err error) bool {
	var invalid x509.CertificateInvalidError
	return errors.As(err, &invalid) && invalid.Reason == x509.Expired
}

// DateError says that a certificate is not good now, wrapping ErrOutOfDate.
func DateError(c *x509.Certificate, now time.Time) error {
	return fmt.Errorf("%w: it is valid from %s to %s, but this machine's clock says %s; check the clocks on both machines", ErrOutOfDate,
		c.NotBefore.UTC().Format(time.RFC3339), c.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
}

// ConnectError turns the error of a connection that failed for the certificate, or because one side spoke TLS and the
// other did not, into one that says what to do. Nil: it failed for another reason.
func ConnectError(err error) error {
	for _, known := range []error{ErrFingerprint, ErrUntrusted, ErrOutOfDate} {
		if errors.Is(err, known) {
			var u *url.Error
			if errors.As(err, &u) {
				return u.Err
			}
			return err
		}
	}
	// net/http compares this text, too: there is no error for it.
	if err != nil && strings.Contains(err.Error(), "server gave HTTP response to HTTPS client") {
		return ErrPlain
	}
	return nil
}

// ErrPlain is what calling a server over HTTPS comes to that speaks plain HTTP.
var ErrPlain = errors.New("it speaks plain HTTP: use http:// instead of https://")

func (p *ReplaceOperator) sum(cluster task.ClusterID, sender task.Key) []byte {
	b := slices.Concat([]byte("sheaf replace operator 1\n"), cluster[:], sender[:], p.Lost[:])
	sum := task.Sum(binary.BigEndian.AppendUint64(b, uint64(p.At)))
	return sum[:]
}

// Sign fills in a coordinator's key and its signature.
func (p *ReplaceOperator) Sign(random io.Reader, node *ecdsa.PrivateKey, cluster task.ClusterID, sender task.Key) (err error) {
	if p.NodeKey, err = x509.MarshalPKIXPublicKey(&node.PublicKey); err != nil {
		return err
	}
	p.Signature, err = ecdsa.SignASN1(random, node, p.sum(cluster, sender))
	return err
}

// Verify reports whether NodeKey has signed it. Whose key that is, the caller finds out first.
func (p *ReplaceOperator) Verify(cluster task.ClusterID, sender task.Key) bool {
	parsed, err := x509.ParsePKIXPublicKey(p.NodeKey)
	key, ok := parsed.(*ecdsa.PublicKey)
	return err == nil && ok && ecdsa.VerifyASN1(key, p.sum(cluster, sender), p.Signature)
}
