package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/protocol"
)

// prepare makes an external certificate ready to be served.
func (s *Source) prepare(c *tls.Certificate) *front.Certificate {
	out := &front.Certificate{Certificate: c}
	chain, err := verify(c, s.front.Address.Hostname(), s.front.Now())
	if err != nil && s.acme == nil {
		out.Pin = protocol.Fingerprint(chain[len(chain)-1]) // the last certificate in the file changes least often
	}
	return out
}

// verify checks a certificate against this machine's authorities. It returns the verified chain, or with an error the
// chain as it was given.
func verify(c *tls.Certificate, host string, now time.Time) ([]*x509.Certificate, error) {
	given, intermediates := []*x509.Certificate{c.Leaf}, x509.NewCertPool()
	for _, der := range c.Certificate[1:] {
		if parsed, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(parsed)
			given = append(given, parsed)
		}
	}
	chains, err := c.Leaf.Verify(x509.VerifyOptions{DNSName: host, Intermediates: intermediates, CurrentTime: now})
	if err != nil {
		return given, err
	}
	return chains[0], nil
}

// hasIssuer reports whether a certificate is self-signed, or followed by its issuer.
func hasIssuer(c *tls.Certificate) bool {
	issuer, err := x509.ParseCertificate(c.Certificate[min(1, len(c.Certificate)-1)])
	return err == nil && issuer.CheckSignature(c.Leaf.SignatureAlgorithm, c.Leaf.RawTBSCertificate, c.Leaf.Signature) == nil
}

func checkDates(c *x509.Certificate, now time.Time) error {
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate expired on %s; renew it", date(c.NotAfter))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s; check this machine's clock", date(c.NotBefore))
	}
	return nil
}

func checkName(c *x509.Certificate, host string) error {
	if c.VerifyHostname(host) == nil {
		return nil
	}
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return fmt.Errorf("the certificate has no subject alternative name; get a certificate for %s", host)
	}
	return fmt.Errorf("the certificate is for %.200s, not %s; get a certificate for that name, or change --advertise", strings.Join(names, ", "), host)
}
