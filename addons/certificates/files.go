package certificates

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/task"
)

// ErrFiles is wrapped where a certificate and its key cannot be used.
var ErrFiles = errors.New("cannot use the certificate")

const (
	maxPEM      = 1 << 20 // bytes
	readTimeout = 10 * time.Second
)

// files is a certificate and its key in two files, or in one.
type files struct {
	cert, key string
	optional  bool // without the files, the cluster's own certificate is meant

	mu    sync.Mutex
	inUse []byte // the contents that are being served
}

func (f *files) refuse(err error) error { return fmt.Errorf("%w in %s: %w", ErrFiles, f.cert, err) }

// read returns the contents of both files as one PEM text.
func (f *files) read() (text []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	for _, path := range slices.Compact([]string{f.cert, f.key}) {
		b, err := fsutil.ReadSmall(ctx, path, maxPEM)
		if errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("this user may not read %s; install the files with: sudo sheaf operator certificate CERT KEY", path)
		}
		if err != nil {
			return nil, f.refuse(err)
		}
		b, err = textfile.Decode(b)
		if err != nil || !bytes.Contains(b, []byte("-----BEGIN ")) {
			return nil, f.refuse(fmt.Errorf("%s is not a PEM file; convert it with 'openssl x509 -inform DER' or 'openssl pkcs12 -nodes'", path))
		}
		text = append(append(text, b...), '\n')
	}
	return text, nil
}

func (f *files) parse(text []byte) (*tls.Certificate, error) {
	c, err := tls.X509KeyPair(text, text)
	switch {
	case err == nil:
		return &c, nil
	case bytes.Contains(text, []byte("ENCRYPTED")):
		return nil, f.refuse(fmt.Errorf("its key has a passphrase; to remove the passphrase, run: openssl pkey -in %s -out plain.key", f.key))
	case !bytes.Contains(text, []byte("PRIVATE KEY-----")):
		return nil, f.refuse(errors.New("no private key found; specify the key file too"))
	case strings.Contains(err.Error(), "does not match"):
		return nil, f.refuse(fmt.Errorf("the key in %s does not belong to the first certificate; specify the correct key, and put the server's certificate before its chain", f.key))
	}
	return nil, f.refuse(fmt.Errorf("%w; expected PEM text with the server's certificate first, and its key in %s", err, f.key))
}

// Reload reads the certificate's files again. After an error, the previous certificate stays in use.
func (s *Source) Reload() (changed bool, err error) {
	if s.files == nil {
		return false, nil
	}
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	changed, err = s.reload()
	if !fsutil.IsOutOfDescriptors(err) { // which says nothing about the files
		s.failure.Store(&err)
	}
	return changed, err
}

func (s *Source) reload() (changed bool, err error) {
	text, err := s.files.read()
	if s.files.optional && errors.Is(err, fs.ErrNotExist) {
		changed, s.files.inUse = s.files.inUse != nil, nil
		s.use()
		return changed, nil
	}
	if err != nil || bytes.Equal(text, s.files.inUse) {
		return false, err
	}
	parsed, err := s.files.parse(text)
	if err != nil {
		return false, err
	}
	c := s.prepare(parsed)
	if err := s.check(c); err != nil {
		return false, s.files.refuse(err)
	}
	s.files.inUse = text
	s.use(c)
	return true, nil
}

// check refuses a certificate that would lock out callers who can connect now.
func (s *Source) check(c *front.Certificate) error {
	err := checkDates(c.Leaf, s.front.Now())
	if !c.Pin.IsZero() && (c.Pin == s.privatePin || c.Pin == s.front.Address.Pin) {
		return err // clients know this fingerprint, and then names do not count
	}
	err = cmp.Or(err, checkName(c.Leaf, s.front.Address.Hostname()))
	if err == nil && s.needsTrust(c) {
		return checkTrust(c.Certificate, s.front.Address.Hostname(), s.front.Now())
	}
	return err
}

// needsTrust reports whether callers depend on a certificate being publicly trusted. That is so if it replaces a trusted
// one, or if its issuer is missing, which suggests a public certificate without its chain.
func (s *Source) needsTrust(c *front.Certificate) bool {
	if current := s.announced(); current != nil {
		return current.Pin.IsZero()
	}
	previous := s.front.Previous
	return s.front.Kind == front.Own || previous.Encrypted() && (previous.Pin.IsZero() || s.privatePin.IsZero() && !hasIssuer(c.Certificate))
}

// loadPrivatePin finds the fingerprint of the last privately issued certificate that the node announced. It is kept in
// a file, so that a start with unusable files does not forget it.
func (s *Source) loadPrivatePin() error {
	path := filepath.Join(s.front.Dir, "certificate-pin")
	if pin := s.front.Previous.Pin; !pin.IsZero() && pin != s.front.Fingerprint() {
		s.privatePin = pin
		return fsutil.WriteFileAtomic(path, []byte(pin.String()), 0o644)
	}
	text, _ := os.ReadFile(path) // most nodes have none
	s.privatePin, _ = task.ParseDigest(string(text))
	return nil
}

func checkTrust(c *tls.Certificate, host string, now time.Time) error {
	if key, ok := c.Leaf.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < 2048 {
		return fmt.Errorf("its RSA key has only %d bits, which many clients refuse; get a certificate for a key of 2048 bits or more", key.N.BitLen())
	}
	if _, err := verify(c, host, now); err != nil {
		return fmt.Errorf("this machine does not trust the certificate's issuer %q (%w); use the file with the full chain, or add your own CA to the system's trust store",
			c.Leaf.Issuer.CommonName, err)
	}
	return nil
}

// Trusted returns why a browser on this machine would refuse the certificate in two files for a host, or nil.
func Trusted(cert, key, host string, now time.Time) error {
	_, _, err := readTrusted(&files{cert: cert, key: key}, host, now)
	return err
}

func readTrusted(f *files, host string, now time.Time) (text []byte, leaf *x509.Certificate, err error) {
	text, err = f.read()
	if err != nil {
		return nil, nil, err
	}
	c, err := f.parse(text)
	if err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(checkDates(c.Leaf, now), checkName(c.Leaf, host), checkTrust(c, host, now)); err != nil {
		return nil, nil, f.refuse(err)
	}
	return text, c.Leaf, nil
}
