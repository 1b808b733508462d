package gateway

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/sheafgrid/sheaf/addons/certificates"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrCertificate says that a coordinator has no certificate that BOINC clients trust.
var ErrCertificate = errors.New("BOINC clients need a publicly trusted certificate; install one with 'sheaf operator certificate', " +
	"get one with --acme DOMAIN, or put a proxy in front (--tls off --advertise https://DOMAIN)")

// CheckAddress returns why BOINC clients cannot use a coordinator's address, or not safely: they send their account's key
// with every request.
func CheckAddress(url string) error {
	a, err := protocol.ParseAddress(url)
	switch {
	case err != nil:
		return err
	case !strings.Contains(a.Hostname(), "."):
		return fmt.Errorf("BOINC clients refuse %s, because the name has no dot; use 127.0.0.1 or a fully qualified domain name in --listen or --advertise", a.Base)
	case !a.Pin.IsZero():
		return ErrCertificate
	}
	if ip, _ := netip.ParseAddr(a.Hostname()); !a.Encrypted() && !ip.IsLoopback() {
		return fmt.Errorf("account keys sent to %s could be read in transit. %w", a.Base, ErrCertificate)
	}
	return nil
}

// CheckMembers is CheckAddress for all coordinators of a cluster.
func CheckMembers(members []protocol.Member) error {
	for _, m := range members {
		if err := CheckAddress(m.URL); err != nil {
			return fmt.Errorf("coordinator %s: %w", m.Node, err)
		}
	}
	return nil
}

// CheckFront refuses an address or a certificate that BOINC clients could not use safely.
func CheckFront(c front.Config) error {
	if c.Kind == front.Own {
		installed := certificates.Installed(c.Dir)
		if !fsutil.Exists(installed) {
			return ErrCertificate
		}
		c.Kind, c.Cert, c.Key = front.Files, installed, installed
	}
	host := c.Address.Hostname()
	if members.Loopback(net.JoinHostPort(host, "1")) {
		c.Address.Pin = task.Digest{}
		return CheckAddress(c.Address.String())
	}
	if err := CheckAddress(c.Address.String()); err != nil || c.Kind != front.Files {
		return err
	}
	if err := certificates.Trusted(c.Cert, c.Key, host, c.Now()); err != nil {
		return fmt.Errorf("%w. %w", err, ErrCertificate)
	}
	return nil
}
