//go:build !js

package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote/proxy"
	"github.com/sheafgrid/sheaf/protocol"
)

// direct: blobs may go to and come from the servers that a coordinator names.
const direct = true

// errRefusedOnWindows is WSAECONNREFUSED, which Windows describes in a long sentence.
const errRefusedOnWindows = syscall.Errno(10061)

// connect gives a line its way to an address.
func (l *lines) connect(c *line, a protocol.Address) {
	c.Transport = l.fixed
	if l.fixed == nil {
		t := newTransport(a, &l.referral, &l.moved, &c.last)
		t.TLSClientConfig = a.ClusterTLS(l.fingerprint, time.Now)
		t.TLSClientConfig.ClientSessionCache = l.sessions.of(a)
		c.Transport = t
	}
	// A redirect would send signed requests wherever an answer says.
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
}

// sessions keeps the tickets with which TLS sessions are resumed. A resumed handshake sends no certificates; the ticket
// remembers them, and Address.TLS verifies them again.
type sessions struct {
	cache  tls.ClientSessionCache
	prefix string
}

// of returns the part of the cache for one address. crypto/tls looks tickets up by host name alone, which coordinators
// on different ports, or with different fingerprints, may share.
func (s *sessions) of(a protocol.Address) tls.ClientSessionCache {
	if s.cache == nil {
		s.cache = tls.NewLRUClientSessionCache(2 * maxMembers)
	}
	return sessions{s.cache, a.String() + " "}
}

func (s sessions) Get(host string) (*tls.ClientSessionState, bool) {
	return s.cache.Get(s.prefix + host)
}

func (s sessions) Put(host string, ticket *tls.ClientSessionState) {
	s.cache.Put(s.prefix+host, ticket)
}

func newTransport(a protocol.Address, guard *referral, moved *atomic.Uint64, last *atomic.Int64) *http.Transport {
	proxyFor := proxy.FromEnvironment("").Func()
	dialer := guard.dialer(a, proxyFor)
	return &http.Transport{
		Proxy: proxyFor,
		OnProxyConnectResponse: func(_ context.Context, through *url.URL, _ *http.Request, answer *http.Response) error {
			if answer.StatusCode == http.StatusOK {
				return nil
			}
			return refusedByProxy(a.Base, "at "+through.Host, answer.StatusCode, answer.Status)
		},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return counted{c, moved, last}, nil
		},
		TLSHandshakeTimeout:    10 * time.Second,
		IdleConnTimeout:        90 * time.Second,
		MaxIdleConnsPerHost:    8,
		MaxResponseHeaderBytes: 64 << 10,
		DisableCompression:     true,
	}
}

type counted struct {
	net.Conn
	moved *atomic.Uint64
	last  *atomic.Int64 // when some came
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.moved.Add(uint64(n))
	if n > 0 {
		c.last.Store(int64(time.Since(started)))
	}
	return n, err
}

func (c counted) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.moved.Add(uint64(n))
	return n, err
}

func unreachable(base string, err error) error {
	if why := protocol.ConnectError(err); why != nil {
		return fmt.Errorf("%s %w: %w", base, ErrNotTrusted, why)
	}
	var way *blocked
	var refused *refusedReferral
	var addr *net.OpError
	switch {
	case errors.As(err, &refused):
		return refused
	case errors.As(err, &way):
		return way
	case errors.Is(err, proxy.ErrInvalid):
		return &blocked{proxy.ErrInvalid.Error(), ErrBlocked}
	case errors.As(err, &addr) && addr.Op == "proxyconnect":
		return byProxy(base, proxyAt(addr.Err), "cannot be reached ("+plain(addr.Err)+")")
	}
	// net/http has no errors to compare with for other protocols. One that speaks first, as SSH does, causes the last.
	for _, text := range []string{"malformed HTTP", "readLoopPeekFail"} {
		if strings.Contains(err.Error(), text) {
			return fmt.Errorf("%s %w (the server uses a different protocol); check the scheme (http or https), the address and the port", base, ErrNotCoordinator)
		}
	}
	return fmt.Errorf("%w at %s (%s); check the address, and that a coordinator is running there", ErrUnreachable, base, plain(err))
}

func proxyAt(err error) string {
	var addr *net.OpError
	if errors.As(err, &addr) && addr.Addr != nil {
		return "at " + addr.Addr.String()
	}
	return "that is configured"
}

func plain(err error) string {
	var dns *net.DNSError
	var addr *net.OpError
	switch {
	case errors.Is(err, errSilent):
		return errSilent.Error()
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, stall.Err):
		return "timed out"
	case errors.As(err, &dns) && dns.IsNotFound:
		return "no such host"
	case errors.Is(err, errRefusedOnWindows):
		return "connection refused"
	case errors.As(err, &addr) && addr.Err != nil:
		err = addr.Err
	default:
		err = WithoutURL(err)
	}
	text := err.Error()
	if i := strings.LastIndex(text, ": "); i >= 0 && errors.As(err, &addr) {
		text = text[i+2:]
	}
	return clip(strings.TrimPrefix(strings.TrimPrefix(text, "connect: "), "connectex: "))
}
