package certificates

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// Installed returns the file in a data directory that holds an installed certificate, its chain and its key.
func Installed(dir string) string { return filepath.Join(dir, "public-certificate.pem") }

// Install checks a certificate like Trusted, and copies it into a data directory for that directory's owner. A running
// coordinator serves it within seconds.
func Install(dir, cert, key, host string, now time.Time) (*x509.Certificate, error) {
	text, leaf, err := readTrusted(&files{cert: cert, key: key}, host, now)
	if err != nil {
		return nil, err
	}
	return leaf, fsutil.WriteForDirOwner(Installed(dir), text, 0o600)
}

// Uninstall removes an installed certificate, if there is one.
func Uninstall(dir string) error {
	if err := fsutil.RemoveIfExists(Installed(dir)); err != nil {
		return err
	}
	return fsutil.SyncDir(dir)
}

// served returns the chain that a browser gets at an address, without verifying it. It asks until the chain satisfies
// want, or until a running coordinator must have noticed a change of its files.
func served(ctx context.Context, at protocol.Address, want func(chain []*x509.Certificate) bool) ([]*x509.Certificate, error) {
	u, err := url.Parse(at.Base)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: 5 * time.Second},
		Config:    &tls.Config{NextProtos: []string{"http/1.1"}, InsecureSkipVerify: true}, // nothing is sent
	}
	for deadline := time.Now().Add(4 * checkEvery); ; time.Sleep(checkEvery / 10) {
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
		if err != nil {
			return nil, err
		}
		chain := conn.(*tls.Conn).ConnectionState().PeerCertificates
		_ = conn.Close()
		if want(chain) || time.Now().After(deadline) {
			return chain, nil
		}
	}
}
