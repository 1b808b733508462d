package protocol_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

type signer struct {
	certificate *x509.Certificate
	key         ed25519.PrivateKey
}

// issue signs a certificate for a new key. A zero signer has it sign itself.
func (s signer) issue(t *testing.T, name string, template *x509.Certificate) signer {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(nil)
	template.Subject = pkix.Name{CommonName: name}
	template.NotAfter = time.Now().Add(time.Hour)
	template.BasicConstraintsValid = true
	if s.key == nil {
		s = signer{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, s.certificate, public, s.key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return signer{certificate, key}
}

// Anyone can copy a cross-signed certificate, and anyone can get a certificate from the same issuer.
func TestCrossSignatureCoversNoOtherName(t *testing.T) {
	root := signer{}.issue(t, "cluster", &x509.Certificate{IsCA: true})
	issuer := root.issue(t, "issuer", &x509.Certificate{IsCA: true, PermittedDNSDomains: []string{"one.example"}})
	for _, c := range []struct {
		names []string
		want  error
	}{
		{[]string{"one.example"}, nil},
		{[]string{"other.example"}, protocol.ErrUntrusted},
		{nil, protocol.ErrUntrusted},
	} {
		leaf := issuer.issue(t, "server", &x509.Certificate{DNSNames: c.names})
		chain := []*x509.Certificate{leaf.certificate, issuer.certificate, root.certificate}
		if err := protocol.VerifyPin(protocol.Fingerprint(root.certificate), chain, time.Now()); !errors.Is(err, c.want) {
			t.Errorf("%q: got %v, want %v", c.names, err, c.want)
		}
	}
}
