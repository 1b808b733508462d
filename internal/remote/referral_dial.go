//go:build !js

package remote

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

// dialer returns a dialer for one address, which asks admit before each connection.
func (g *referral) dialer(a protocol.Address, proxy func(*http.Request) (*url.URL, error)) *net.Dialer {
	return &net.Dialer{Timeout: 10 * time.Second, ControlContext: func(ctx context.Context, _, address string, _ syscall.RawConn) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Base, nil)
		if err != nil {
			return err
		}
		through, _ := proxy(req) // the transport has reported any error
		if through != nil {
			return g.admit(a, g.behindProxy(ctx, a.Hostname()))
		}
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		return g.admit(a, networkOf(at.Addr(), net.InterfaceAddrs))
	}}
}

// behindProxy guesses where a proxy will connect to. Networks with a proxy often resolve only their own names, so an
// unknown name is taken to be on the Internet.
func (g *referral) behindProxy(ctx context.Context, host string) Network {
	if g.referrer == 0 {
		return Internet // a guess is not good enough to allow this cluster's referrals anything more
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	nearest := Internet
	for _, ip := range ips {
		nearest = max(nearest, networkOf(ip, net.InterfaceAddrs))
	}
	return nearest
}

var (
	nat64 = netip.MustParsePrefix("64:ff9b::/96")

	// alsoPrivate lists what netip.Addr.IsPrivate leaves out: carrier-grade NAT and VPNs, and local IPv6 ranges.
	alsoPrivate = []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
		netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("fec0::/10"),
	}
)

// networkOf classifies an IP address. Devices at home have public IPv6 addresses, so it also consults the subnets of
// this machine's interfaces.
func networkOf(ip netip.Addr, interfaces func() ([]net.Addr, error)) Network {
	ip = ip.Unmap().WithZone("")
	if nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	switch {
	case ip.IsLoopback(), ip.IsUnspecified():
		return ThisMachine
	case !ip.IsGlobalUnicast():
		return noServer
	case ip.IsPrivate(), slices.ContainsFunc(alsoPrivate, func(p netip.Prefix) bool { return p.Contains(ip) }):
		return LocalNetwork
	}
	own, _ := interfaces() // a sandboxed service may not list them
	for _, a := range own {
		subnet, err := netip.ParsePrefix(a.String())
		if err == nil && (subnet.Addr() == ip || ip.Is6() && subnet.Contains(ip)) {
			return LocalNetwork
		}
	}
	return Internet
}

// Fetch reads a file of at most limit bytes from any web server, without following redirects. It also returns where the
// server is, for use as the Referrer of the clusters that the file names.
func Fetch(ctx context.Context, at protocol.Address, limit int64) ([]byte, Network, error) {
	r := &Remote{}
	defer r.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at.Base, nil)
	if err != nil {
		return nil, 0, err
	}
	resp, err := r.lines.client(at).Do(req)
	if err != nil {
		return nil, 0, unreachable(at.Base, err)
	}
	defer drain(resp.Body)
	if to := resp.Header.Get("Location"); to != "" {
		return nil, 0, fmt.Errorf("%s redirects to %.200q; use that address instead", at.Base, to)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, 0, fmt.Errorf("%s returned HTTP status %d; check the address", at.Base, resp.StatusCode)
	}
	r.lines.referral.heard(at)
	b, err := readAll(at.Base, resp, limit)
	return b, r.Network(), err
}
