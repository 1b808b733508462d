package remote_test

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// restoredSite serves a coordinator's real TLS front, with the chain of three that a restored cluster shows. It closes
// each connection after one request, and notes whether that connection resumed a session.
func restoredSite(t testing.TB) (protocol.Address, *atomic.Bool) {
	first, next := must(peers.NewAuthority(must(peers.NewKey()))), must(peers.NewAuthority(must(peers.NewKey())))
	f := must(front.Open(front.Config{Kind: front.Own, Address: protocol.Address{Base: "https://127.0.0.1"}, Dir: t.TempDir(), Authority: must(next.Endorsed(must(first.Endorse(next)))), Now: time.Now}))
	resumed := new(atomic.Bool)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		resumed.Store(r.TLS.DidResume)
		w.Header().Set("Connection", "close")
		clusterView(t)(w, r)
	}))
	s.Listener, s.Config.ErrorLog = f.Listener(s.Listener), slog.NewLogLogger(slog.DiscardHandler, 0)
	s.Start()
	t.Cleanup(s.Close)
	return protocol.Address{Base: "https://" + s.Listener.Addr().String(), Pin: first.Fingerprint()}, resumed
}

func TestTLSSessionsAreResumed(t *testing.T) {
	one, resumedOne := restoredSite(t)
	two, resumedTwo := restoredSite(t) // another cluster on the same host
	r := must(openReal(t, nil, one.String()))
	call := func(a protocol.Address) error {
		return r.GetJSONAt(t.Context(), a.String(), protocol.PathCluster, new(protocol.ClusterView))
	}
	for i, want := range []bool{false, true, true} {
		if i == 2 {
			r.Woke()
		}
		before := r.Moved()
		if err := errors.Join(call(one), call(two)); err != nil || resumedOne.Load() != want || resumedTwo.Load() != want {
			t.Errorf("connection %d: resumed %t and %t, want %t (%v)", i+1, resumedOne.Load(), resumedTwo.Load(), want, err)
		}
		t.Logf("connection %d: %d bytes", i+1, (r.Moved()-before)/2)
	}
	for _, pin := range []task.Digest{two.Pin, {}} {
		if err := call(protocol.Address{Base: one.Base, Pin: pin}); !errors.Is(err, remote.ErrNotTrusted) {
			t.Errorf("with the fingerprint %s and a session under another: %v", pin.Short(), err)
		}
	}
}

// A ticket does not stand in for verification, even where a cache hands it to the wrong connection.
func TestResumedSessionsAreVerified(t *testing.T) {
	site, resumed := restoredSite(t)
	cache := tls.NewLRUClientSessionCache(1)
	call := func(a protocol.Address) error {
		config := a.TLS(time.Now)
		config.ClientSessionCache = cache
		resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config}}).Get(a.Base)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
	if err := errors.Join(call(site), call(site)); err != nil || !resumed.Load() {
		t.Fatalf("resumed %t, %v", resumed.Load(), err)
	}
	if err := call(protocol.Address{Base: site.Base, Pin: task.Sum(nil)}); !errors.Is(err, protocol.ErrFingerprint) {
		t.Errorf("a resumed session with another fingerprint: %v", err)
	}
}

func BenchmarkConnection(b *testing.B) {
	for _, name := range []string{"new", "resumed"} {
		b.Run(name, func(b *testing.B) {
			site, _ := restoredSite(b)
			r, moved := must(openReal(b, nil, site.String())), uint64(0)
			for b.Loop() {
				if name == "new" {
					r = must(openReal(b, nil, site.String()))
				}
				before := r.Moved()
				must(r.Cluster(b.Context()))
				moved += r.Moved() - before
			}
			b.ReportMetric(float64(moved)/float64(b.N), "wire-B/op")
		})
	}
}
