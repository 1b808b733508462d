package forward

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/peers"
)

// Strangers cannot say where they come from; coordinators that pass a request on can.
func TestNetworkOf(t *testing.T) {
	s := &Forwarder{Config: Config{Shared: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}
	for _, c := range []struct {
		from, header string
		peer         bool
		want         string
	}{
		{from: "203.0.113.77:4711", want: "203.0.113.0/24"},
		{from: "[2001:db8:7:8::1]:4711", want: "2001:db8:7::/48"},
		{from: "[::ffff:203.0.113.77]:4711", want: "203.0.113.0/24"},
		{from: "127.0.0.1:4711"},
		{from: "[::1]:4711"},
		{from: "[fe80::1%eth0]:4711"},
		{from: "192.168.1.7:4711"},
		{from: "100.65.1.7:4711"},
		{from: "198.51.100.7:4711"},
		{from: "pipe"},
		{from: "203.0.113.77:4711", header: "192.0.2.0/24", want: "203.0.113.0/24"},
		{from: "10.0.0.1:4711", header: "192.0.2.0/24", peer: true, want: "192.0.2.0/24"},
		{from: "203.0.113.77:4711", peer: true},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", http.NoBody)
		r.RemoteAddr = c.from
		r.Header.Set(headerFrom, c.header)
		if c.peer {
			r = r.WithContext(peers.WithCaller(r.Context(), peers.Peer{Node: "n2"}))
		}
		got := ""
		if p := s.Network(r); p.IsValid() {
			got = p.String()
		}
		if got != c.want {
			t.Errorf("from %s, header %q, a coordinator: %v: got %q, want %q", c.from, c.header, c.peer, got, c.want)
		}
	}
}
