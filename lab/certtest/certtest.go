// Package certtest is a certificate authority for tests. Like a public one, it signs with an intermediate certificate.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"slices"
	"strings"
	"time"
)

// Authority issues server certificates. Its methods panic on errors, which only a bug can cause.
type Authority struct{ root, intermediate signer }

type signer struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// New returns an authority with new keys.
func New() *Authority {
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
			NotBefore: time.Unix(0, 0), NotAfter: time.Now().AddDate(10, 0, 0),
		}
	}
	root := signer{}.sign(template("Test root"))
	return &Authority{root, root.sign(template("Test intermediate"))}
}

// Root returns the root certificate as PEM, for SSL_CERT_FILE.
func (a *Authority) Root() []byte { return a.root.pem() }

// Issue returns one PEM text with a certificate for a host name or IP address, its chain and its key. The certificate
// is valid for the 90 days before it expires.
func (a *Authority) Issue(host string, expires time.Time) []byte {
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: host}, DNSNames: strings.Fields(host), NotBefore: expires.AddDate(0, 0, -90), NotAfter: expires,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		t.DNSNames, t.IPAddresses = nil, []net.IP{ip}
	}
	leaf := a.intermediate.sign(t)
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(leaf.key))})
	return slices.Concat(leaf.pem(), a.intermediate.pem(), key)
}

// sign certifies a new key. The zero signer makes a self-signed certificate.
func (s signer) sign(template *x509.Certificate) signer {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if s.key == nil {
		s = signer{template, key}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, s.certificate, key.Public(), s.key))
	return signer{must(x509.ParseCertificate(der)), key}
}

func (s signer) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.certificate.Raw})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
