package front_test

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/peers"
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

// serve starts a server behind a front with the cluster's own certificate.
func serve(t *testing.T, a *peers.Authority) (f *front.Front, url string) {
	t.Helper()
	f, err := front.Open(front.Config{Kind: front.Own, Address: one, Authority: a, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Listener, s.Config.ErrorLog = f.Listener(s.Listener), slog.NewLogLogger(slog.DiscardHandler, 0)
	s.Start()
	t.Cleanup(s.Close)
	return f, "https://" + s.Listener.Addr().String()
}

// get sends one request, as a client that knows a fingerprint.
func get(url string, pin task.Digest) error {
	c := http.Client{Transport: &http.Transport{TLSClientConfig: protocol.Address{Base: url, Pin: pin}.TLS(time.Now), DisableKeepAlives: true}}
	res, err := c.Get(url)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// A coordinator's own certificate is known by the cluster's fingerprint, which
// is the same on each and outlives restarts.
func TestOwnCertificate(t *testing.T) {
	a := authority(t)
	for range 2 {
		f, url := serve(t, a)
		if f.Pin() != a.Fingerprint() {
			t.Fatalf("its fingerprint is %s, want the authority's, %s", f.Pin(), a.Fingerprint())
		}
		if err := get(url, a.Fingerprint()); err != nil {
			t.Errorf("with the fingerprint: %v", err)
		}
		if err := get(url, authority(t).Fingerprint()); !errors.Is(err, protocol.ErrFingerprint) {
			t.Errorf("with that of another cluster: got %v, want ErrFingerprint", err)
		}
		if err := get(url, task.Digest{}); !errors.Is(err, protocol.ErrUntrusted) {
			t.Errorf("without: got %v, want ErrUntrusted", err)
		}
		if text := f.URL(); text != "https://one.example:1/#sha256="+a.Fingerprint().String() {
			t.Errorf("the address for clients is %q", text)
		}
	}
}

// The authority of a restored cluster is known by the fingerprint of the one that vouches for it.
func TestEndorsedCertificate(t *testing.T) {
	first, next := authority(t), authority(t)
	e, err := first.Endorse(next)
	if err != nil {
		t.Fatal(err)
	}
	seen, err := next.Endorsed(e)
	if err != nil {
		t.Fatal(err)
	}
	f, url := serve(t, seen)
	if err := get(url, first.Fingerprint()); err != nil || f.Pin() != first.Fingerprint() {
		t.Errorf("with the first fingerprint: %v; it tells of %s", err, f.Pin())
	}
	other, err := authority(t).Endorse(next)
	if err != nil {
		t.Fatal(err)
	}
	for name, bad := range map[string]peers.Endorsement{
		"half of it": e[:1], "turned round": {e[1], e[0]}, "cut": {e[0][:99], e[1]}, "signed by another": {other[0], e[1]}, "for another": {e[1], e[1]},
	} {
		if _, err := next.Endorsed(bad); err == nil {
			t.Errorf("an endorsement is taken: %s", name)
		}
	}
}

func TestPlainHTTPIsRedirected(t *testing.T) {
	_, url := serve(t, authority(t))
	url = strings.Replace(url, "https:", "http:", 1)
	c := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for path, redirected := range map[string]bool{"/give?project=a": true, "//other.example/%0d%0a": true, "/v1/cluster": false, "/lookup_account.php": false} {
		res, err := c.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if to := res.Header.Get("Location"); (to == one.Base+path) != redirected {
			t.Errorf("%s: %s, to %q", path, res.Status, to)
		}
	}
}
