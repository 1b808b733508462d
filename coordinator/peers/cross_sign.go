package peers

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"net"
	"strings"
)

// CrossSign returns a second chain for another authority's server certificate, so that callers who pin this authority
// accept it. Such callers ignore names. The chain therefore vouches for the issuer only for the certificate's own names,
// and only until the certificate expires. Coordinators accept no intermediates from each other.
func (a *Authority) CrossSign(leaf, issuer *x509.Certificate) ([][]byte, error) {
	if err := issuer.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature); err != nil {
		return nil, errors.New("the certificate's issuer is not in its chain")
	}
	t := &x509.Certificate{
		RawSubject: issuer.RawSubject, SubjectKeyId: issuer.SubjectKeyId, NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		// An empty list would permit every name of its kind.
		PermittedDNSDomainsCritical: true, PermittedDNSDomains: []string{"invalid"}, PermittedIPRanges: []*net.IPNet{onlyAddress(net.IPv4zero)},
		PermittedEmailAddresses: []string{"invalid"}, PermittedURIDomains: []string{"invalid"},
	}
	for _, name := range leaf.DNSNames {
		t.PermittedDNSDomains = append(t.PermittedDNSDomains, strings.TrimPrefix(name, "*"))
	}
	for _, ip := range leaf.IPAddresses {
		t.PermittedIPRanges = append(t.PermittedIPRanges, onlyAddress(ip))
	}
	der, err := x509.CreateCertificate(rand.Reader, t, a.certificate, issuer.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	return append([][]byte{der}, a.chain()...), nil
}

func onlyAddress(ip net.IP) *net.IPNet {
	if short := ip.To4(); short != nil {
		ip = short
	}
	return &net.IPNet{IP: ip, Mask: net.CIDRMask(8*len(ip), 8*len(ip))}
}
