//go:build !js

package remote

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestNetworkOf(t *testing.T) {
	interfaces := func() ([]net.Addr, error) {
		return []net.Addr{
			&net.IPNet{IP: net.ParseIP("2001:db8:1::5"), Mask: net.CIDRMask(64, 128)},
			&net.IPNet{IP: net.IP{203, 0, 113, 5}, Mask: net.CIDRMask(24, 32)},
		}, nil
	}
	for want, addresses := range map[Network]string{
		Internet:     "203.0.113.9 2001:db8:2::1 64:ff9b::203.0.113.9",
		LocalNetwork: "10.0.0.1 172.16.0.1 ::ffff:192.168.1.1 100.64.0.1 fd00::1 64:ff9b::10.0.0.1 2001:db8:1::1 203.0.113.5",
		ThisMachine:  "127.0.0.2 ::1 0.0.0.0 :: ::ffff:127.0.0.1",
		noServer:     "169.254.1.1 fe80::1%eth0 224.0.0.1 255.255.255.255",
	} {
		for address := range strings.FieldsSeq(addresses) {
			if got := networkOf(netip.MustParseAddr(address), interfaces); got != want {
				t.Errorf("%s is in network %d, want %d", address, got, want)
			}
		}
	}
}

// countingServer answers like a coordinator, and counts its connections.
func countingServer(t *testing.T) (address string, connections *atomic.Int32) {
	connections = new(atomic.Int32)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Write([]byte(`{"protocol":1,"cluster":"01000000000000000000000000000000"}`))
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, connections
}

func TestReferrerMayPointOnlyIntoItsOwnNetwork(t *testing.T) {
	for referrer, allowed := range map[Network]bool{0: true, ThisMachine: true, LocalNetwork: false, Internet: false} {
		address, connections := countingServer(t)
		r, err := Open(Config{
			URLs: []string{strings.Replace(address, "127.0.0.1", "localhost", 1)}, Referrer: referrer,
			Random: rand.New(rand.NewPCG(1, 1)), Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = r.Cluster(t.Context())
		r.Close()
		if allowed && (err != nil || r.Network() != ThisMachine) || !allowed && (!errors.Is(err, ErrLocalAddress) || connections.Load() != 0) {
			t.Errorf("referrer %d: error %v, network %d, %d connections", referrer, err, r.Network(), connections.Load())
		}
	}
}

func TestReferredClusterMayPointOnlyIntoItsOwnNetwork(t *testing.T) {
	partner, mirror := protocol.Address{Base: "https://partner.example"}, protocol.Address{Base: "https://mirror.example"}
	for where, allowed := range map[Network]bool{LocalNetwork: true, Internet: false} {
		g := referral{referrer: LocalNetwork, given: []protocol.Address{partner}}
		err := g.admit(partner, where)
		if err != nil {
			t.Fatal(err)
		}
		g.heard(partner)
		err = g.admit(mirror, LocalNetwork)
		if (err == nil) != allowed {
			t.Errorf("a partner in network %d names a private mirror: error %v", where, err)
		}
	}
}

func TestLocalMembersAreReachableWhileTheReferredAddressIsDown(t *testing.T) {
	down := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer down.Close()
	member, _ := countingServer(t)
	for foundIn, allowed := range map[Network]bool{ThisMachine: true, Internet: false, 0: false} {
		r, err := Open(Config{
			URLs: []string{down.URL}, Members: []protocol.Member{{Node: "n2", URL: member}}, Referrer: ThisMachine, FoundIn: foundIn,
			Random: NewRandom(), Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = r.Cluster(t.Context())
		r.Close()
		if (err == nil) != allowed {
			t.Errorf("found in network %d: error %v", foundIn, err)
		}
	}
}

func TestReferralJudgesTheTargetNotTheProxy(t *testing.T) {
	address, _ := countingServer(t)
	proxy, _ := url.Parse(address)
	for target, want := range map[string]error{"https://203.0.113.9": nil, "https://10.0.0.1": ErrLocalAddress} {
		g := referral{referrer: Internet}
		conn, err := g.dialer(protocol.Address{Base: target}, http.ProxyURL(proxy)).DialContext(t.Context(), "tcp", proxy.Host)
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: got error %v, want %v", target, err, want)
		}
	}
}
