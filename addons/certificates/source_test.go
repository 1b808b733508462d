package certificates_test

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/certificates"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var one = protocol.Address{Base: "https://one.example:1"}

func authority(t *testing.T) *peers.Authority {
	t.Helper()
	key, err := peers.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	a, err := peers.NewAuthority(key)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// write puts a new self-made certificate, with its key, into two files, and
// returns the fingerprint.
func write(t *testing.T, cert, key string, serial int64) task.Digest {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: "one.example"}, DNSNames: []string{"one.example"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, k.Public(), k)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	for path, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "PRIVATE KEY", Bytes: keyDER}} {
		if path == "" {
			continue
		}
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
		at := time.Unix(1_900_000_000+serial, 0) // file systems count in seconds, some of them
		if err := os.Chtimes(path, at, at); err != nil {
			t.Fatal(err)
		}
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return protocol.Fingerprint(c)
}

// serve answers on a port of its own, behind a front.
func serve(t *testing.T, f *port) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) }), ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
	go func() { _ = s.Serve(f.Listener(l)) }()
	t.Cleanup(func() { _ = s.Close() })
	return "https://" + l.Addr().String()
}

// client speaks with a front by a fingerprint.
func client(t *testing.T, url string, pin task.Digest) *http.Client {
	t.Helper()
	a := protocol.Address{Base: url, Pin: pin}
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: a.TLS(time.Now)}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// get returns from where the front saw the client come, and its certificate's
// number.
func get(c *http.Client, url string) (from string, serial *big.Int, err error) {
	res, err := c.Get(url)
	if err != nil {
		return "", nil, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return string(b), res.TLS.PeerCertificates[0].SerialNumber, err
}

// port is a front with its source of certificates.
type port struct {
	*front.Front
	source *certificates.Source
}

func openPort(c front.Config) (*port, error) {
	f, err := front.Open(c)
	if err != nil {
		return nil, err
	}
	source, err := certificates.Open(f)
	f.External = source
	return &port{f, source}, err
}

func open(t *testing.T, c front.Config) *port {
	t.Helper()
	c.Now, c.Logger = time.Now, slog.New(slog.DiscardHandler)
	c.Dir, c.Authority = cmp.Or(c.Dir, t.TempDir()), cmp.Or(c.Authority, authority(t))
	f, err := openPort(c)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// A certificate that is replaced is shown to whoever connects next; connections
// live on; a half-written one changes nothing.
func TestFilesAreReplacedWhileClientsAreConnected(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	first := write(t, cert, key, 1)
	f := open(t, front.Config{Kind: front.Files, Address: one, Cert: cert, Key: key})
	if f.Pin() != first {
		t.Errorf("a certificate that nobody trusts: its fingerprint is %s, want %s", f.Pin(), first)
	}
	url := serve(t, f)
	connected := client(t, url, first)
	from, _, err := get(connected, url)
	if err != nil {
		t.Fatal(err)
	}
	reload := func(wantChanged bool, wantErr error) {
		t.Helper()
		if changed, err := f.source.Reload(); changed != wantChanged || !errors.Is(err, wantErr) {
			t.Errorf("reloading: %t, %v; want %t, %v", changed, err, wantChanged, wantErr)
		}
	}
	reload(false, nil)
	write(t, cert, "", 2) // its key is still the old one
	reload(false, certificates.ErrFiles)
	second := write(t, cert, key, 3)
	reload(true, nil)
	if again, serial, err := get(connected, url); err != nil || again != from || serial.Int64() != 1 {
		t.Errorf("who was connected from %s comes from %s and sees number %v, %v; want the same connection", from, again, serial, err)
	}
	if _, serial, err := get(client(t, url, second), url); err != nil || serial.Int64() != 3 {
		t.Errorf("who connects now sees number %v, %v; want 3", serial, err)
	}
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	reload(false, certificates.ErrFiles)
	if _, serial, err := get(client(t, url, second), url); err != nil || serial.Int64() != 3 {
		t.Errorf("without the key's file: number %v, %v; want 3 still", serial, err)
	}
}

func TestFilesThatAreNone(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	c := front.Config{Kind: front.Files, Address: one, Cert: cert, Key: key, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}
	if _, err := openPort(c); !errors.Is(err, certificates.ErrFiles) || !strings.Contains(err.Error(), "cert.pem") {
		t.Errorf("no files: got %v, want ErrFiles with the name", err)
	}
	write(t, cert, key, 1)
	write(t, cert, "", 2)
	if _, err := openPort(c); !errors.Is(err, certificates.ErrFiles) {
		t.Errorf("a key of another certificate: got %v, want ErrFiles", err)
	}
}

// TestCertificateEnds: whoever runs a coordinator hears before the certificate ends, when it has
// ended, and every day, until it is renewed.
func TestCertificateEnds(t *testing.T) {
	slow.Test(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		cert, key, log := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), &lines{}
		write(t, cert, key, 1) // for an hour
		f, err := openPort(front.Config{Kind: front.Files, Address: one, Cert: cert, Key: key, Authority: authority(t), Now: time.Now, Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- f.Run(ctx) }()
		at := time.Now()
		for _, k := range []struct {
			after     time.Duration
			told      int
			due, over bool
		}{{0, 0, false, false}, {50 * time.Minute, 1, true, false}, {2 * time.Hour, 2, true, true}, {25 * time.Hour, 2, true, true}, {26 * time.Hour, 3, true, true}} {
			if testing.Short() && k.after > 2*time.Hour {
				break // a day of checking the files takes minutes under Wine
			}
			time.Sleep(time.Until(at.Add(k.after)))
			synctest.Wait()
			end, due := f.Status().End, f.Status().Due
			if err := f.Status().Trouble; !end.Equal(at.Add(time.Hour)) || due != k.due || (err != nil) != k.over {
				t.Errorf("after %s: it ends at %s, due %t, %v", k.after, end, due, err)
			}
			if log.count() != k.told {
				t.Errorf("after %s it was told %d times, want %d", k.after, log.count(), k.told)
			}
		}
		write(t, cert, key, 2)
		time.Sleep(time.Minute)
		if due := f.Status().Due; due || f.Status().Trouble != nil {
			t.Errorf("renewed: due %t, %v", due, f.Status().Trouble)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// lines counts the lines that are logged.
type lines struct {
	mu sync.Mutex
	n  int
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n++
	return len(b), nil
}

func (l *lines) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.n
}

func TestACMEWithoutAnAuthority(t *testing.T) {
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	f := open(t, front.Config{Kind: front.ACME, Address: one, Domains: []string{"one.example"}, Directory: down.URL})
	run(t, f)
	await(t, "a warning", func() bool { return strings.Contains(f.Status().Warning, "cannot get a certificate for one.example") })
	url := serve(t, f)
	if _, _, err := get(client(t, url, f.Fingerprint()), url); err != nil || f.Pin() != f.Fingerprint() {
		t.Errorf("the node announces %s, and a pinned client gets %v", f.URL(), err)
	}
}

// run runs a front until the test ends.
func run(t *testing.T, f *port) {
	ended := make(chan error, 1)
	go func() { ended <- f.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for", what)
		}
	}
}
