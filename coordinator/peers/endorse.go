package peers

import (
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"

	"github.com/sheafgrid/sheaf/protocol"
)

// Endorsement is how the authority that clients know vouches for the one of a restored cluster: two certificates (DER),
// the second authority's as the first one signed it, and the first one's own. It holds no secret. Coordinators do not
// heed it among each other, so those from before the restore stay out.
type Endorsement [][]byte

// Endorse vouches for another authority.
func (a *Authority) Endorse(next *Authority) (Endorsement, error) {
	c := next.certificate
	signed, err := issue(&x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(next.fingerprint[:16]), Subject: c.Subject, SubjectKeyId: c.SubjectKeyId,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: c.KeyUsage, NotBefore: c.NotBefore, NotAfter: c.NotAfter,
		MaxPathLenZero: true,
	}, a.certificate, next.key, a.key)
	if err != nil {
		return nil, err
	}
	return Endorsement{signed.Raw, a.certificate.Raw}, nil
}

// Endorsed is the authority as clients see it: under the fingerprint of the one that vouches for it, if one does.
func (a *Authority) Endorsed(e Endorsement) (*Authority, error) {
	if len(e) == 0 {
		return a, nil
	}
	if len(e) != 2 {
		return nil, fmt.Errorf("endorsement: got %d certificates, expected 2", len(e))
	}
	signed, err := x509.ParseCertificate(e[0])
	if err != nil {
		return nil, fmt.Errorf("endorsement: %w", err)
	}
	first, err := x509.ParseCertificate(e[1])
	if err == nil {
		err = signed.CheckSignatureFrom(first)
	}
	if err != nil {
		return nil, fmt.Errorf("endorsement: %w", err)
	}
	if protocol.Fingerprint(signed) != a.fingerprint {
		return nil, errors.New("endorsement: it is for another authority")
	}
	seen := *a
	seen.endorsement, seen.fingerprint = e, protocol.Fingerprint(first)
	return &seen, nil
}

// chain is what is shown behind a certificate of the authority's.
func (a *Authority) chain() [][]byte {
	if len(a.endorsement) > 0 {
		return a.endorsement
	}
	return [][]byte{a.certificate.Raw}
}
