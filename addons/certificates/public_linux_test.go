package certificates_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/certificates"
	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/lab/certtest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// public is an authority that this process trusts.
var public = certtest.New()

var nextMonth = time.Now().AddDate(0, 1, 0)

func TestMain(m *testing.M) {
	roots := must(os.CreateTemp("", "roots-*.pem"))
	defer os.Remove(roots.Name())
	must(roots.Write(public.Root()))
	os.Setenv("SSL_CERT_FILE", roots.Name())
	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func save(t *testing.T, text []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func handshake(url string, config *tls.Config) ([]*x509.Certificate, error) {
	conn, err := tls.Dial("tcp", strings.TrimPrefix(url, "https://"), config)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates, nil
}

// checkCallers connects in every way. Callers without the cluster's fingerprint need a public certificate.
func checkCallers(t *testing.T, f *port, url string, isPublic bool) {
	t.Helper()
	for name, k := range map[string]struct {
		config *tls.Config
		works  bool
	}{
		"pinned":                    {protocol.Address{Base: one.Base, Pin: f.Fingerprint()}.TLS(time.Now), true},
		"fingerprint remembered":    {one.ClusterTLS(f.Fingerprint(), time.Now), true},
		"not pinned":                {one.TLS(time.Now), isPublic},
		"browser":                   {&tls.Config{ServerName: "one.example", NextProtos: []string{"h2", "http/1.1"}}, isPublic},
		"pinned to another cluster": {protocol.Address{Base: one.Base, Pin: task.Digest{1}}.TLS(time.Now), false},
	} {
		if _, err := handshake(url, k.config); (err == nil) != k.works {
			t.Errorf("%s, with a public certificate %t: %v", name, isPublic, err)
		}
	}
	if (f.URL() == one.Base) != isPublic {
		t.Errorf("with a public certificate %t, the node announces %s", isPublic, f.URL())
	}
}

func TestGoingPublicAndBack(t *testing.T) {
	first, next := authority(t), authority(t)
	for name, a := range map[string]*peers.Authority{"new": first, "restored": must(next.Endorsed(must(first.Endorse(next))))} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			f := open(t, front.Config{Kind: front.Own, Address: one, Dir: dir, Authority: a})
			url := serve(t, f)
			checkCallers(t, f, url, false)
			asWindowsSavesIt := slices.Concat([]byte("\ufeff"), bytes.ReplaceAll(public.Issue("*.example", nextMonth), []byte("\n"), []byte("\r\n")))
			for _, text := range [][]byte{public.Issue("one.example", nextMonth), asWindowsSavesIt} {
				path := save(t, text)
				must(certificates.Install(dir, path, path, "one.example", time.Now()))
				must(f.source.Reload())
				checkCallers(t, f, url, true)
			}
			if err := certificates.Uninstall(dir); err != nil {
				t.Fatal(err)
			}
			must(f.source.Reload())
			checkCallers(t, f, url, false)
		})
	}
}

func TestBadCertificatesChangeNothing(t *testing.T) {
	good := public.Issue("one.example", nextMonth)
	for cause, bad := range map[string][]byte{
		"expired":                          public.Issue("one.example", time.Now().Add(-time.Hour)),
		"not valid before":                 public.Issue("one.example", time.Now().AddDate(1, 0, 0)),
		"for two.example, not one.example": public.Issue("two.example", nextMonth),
		"does not trust":                   certtest.New().Issue("one.example", nextMonth),
		"no private key found":             good[:bytes.LastIndex(good, []byte("-----BEGIN"))],
		"does not belong to the first":     slices.Concat(public.Root(), good),
		"not a PEM file":                   {0x30, 0x82, 1, 0xff},
		"expected PEM text":                good[:len(good)-50],
	} {
		t.Run(cause, func(t *testing.T) {
			path := save(t, good)
			config := front.Config{Kind: front.Files, Address: one, Cert: path, Key: path, Previous: one}
			f := open(t, config)
			if err := os.WriteFile(path, bad, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := certificates.Install(t.TempDir(), path, path, "one.example", time.Now()); err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("Install: %v", err)
			}
			if _, err := f.source.Reload(); err == nil || !strings.Contains(f.Status().Warning, cause) || f.Status().Trouble != nil {
				t.Errorf("Reload: %v, with the warning %q", err, f.Status().Warning)
			}
			checkCallers(t, f, serve(t, f), true)
			restarted := open(t, config)
			checkCallers(t, restarted, serve(t, restarted), false)
			if !strings.Contains(restarted.Status().Warning, cause) {
				t.Errorf("after a restart, the warning is %q", restarted.Status().Warning)
			}
		})
	}
}

// Released versions accepted any name under a fingerprint.
func TestPinnedCertificateForAnotherNameSurvivesAnUpgrade(t *testing.T) {
	cert, key := save(t, nil), save(t, nil)
	two := protocol.Address{Base: "https://two.example"}
	previous := protocol.Address{Base: two.Base, Pin: write(t, cert, key, 1)}
	config := front.Config{Kind: front.Files, Address: two, Cert: cert, Dir: t.TempDir(), Authority: authority(t), Previous: previous}
	for _, config.Key = range []string{key, "missing", key} {
		f := open(t, config)
		if (f.URL() == previous.String()) != (config.Key == key) {
			t.Errorf("with the key %s, the node announces %s: %s", config.Key, f.URL(), f.Status().Warning)
		}
		config.Previous.Pin = f.Pin()
	}
}

func TestCertificateWithoutItsChainIsRefused(t *testing.T) {
	leaf, rest := pem.Decode(public.Issue("one.example", nextMonth))
	_, key := pem.Decode(rest)
	a := authority(t)
	previous := protocol.Address{Base: one.Base, Pin: a.Fingerprint()}
	f := open(t, front.Config{Kind: front.Files, Address: one, Cert: save(t, pem.EncodeToMemory(leaf)), Key: save(t, key), Authority: a, Previous: previous})
	checkCallers(t, f, serve(t, f), false)
	if !strings.Contains(f.Status().Warning, "full chain") {
		t.Errorf("the warning is %q", f.Status().Warning)
	}
}
