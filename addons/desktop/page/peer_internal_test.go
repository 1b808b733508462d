package page

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"testing"
)

func listen(t *testing.T, address string) (net.Listener, netip.AddrPort) {
	t.Helper()
	l, err := Listen(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, netip.MustParseAddrPort(l.Addr().String())
}

func TestSecondUserGetsAnotherPort(t *testing.T) {
	_, first := listen(t, "127.0.0.1:0")
	_, second := listen(t, first.String())
	if second == first || second.Addr() != first.Addr() {
		t.Errorf("the pages are at %s and %s", first, second)
	}
}

func TestPeerIsIdentified(t *testing.T) {
	_, here := listen(t, "127.0.0.1:0")
	c, err := net.Dial("tcp", here.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	there := netip.MustParseAddrPort(c.LocalAddr().String())
	if got, want := peerUser(t.Context(), here, there), max(os.Getuid(), 0); got != want {
		t.Errorf("our own connection belongs to %d, want %d", got, want)
	}
	if got := peerUser(t.Context(), here, here); got != anybody {
		t.Errorf("a connection that does not exist belongs to %d", got)
	}
}

func TestCookieIsUselessToOtherUsers(t *testing.T) {
	const owner = 1000
	p, err := New(Config{Secret: "secret", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for user, want := range map[int]int{owner: http.StatusOK, owner + 1: http.StatusForbidden, anybody: http.StatusForbidden} {
		ctx := context.WithValue(t.Context(), peerKey{}, func() int { return user })
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/own/live.js", nil), httptest.NewRecorder()
		r.AddCookie(&http.Cookie{Name: cookieName(r), Value: p.pass(owner)})
		p.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("user %d: status %d, want %d", user, w.Code, want)
		}
	}
}

// Other users can read a code on the browser's command line. They must be unable to use it, or to use it up.
func TestLoginCodeIsUselessToOtherUsers(t *testing.T) {
	const owner = 1000
	p, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	code := p.Login(owner)
	for _, user := range []int{owner + 1, anybody, owner} {
		if got := p.logins.use(code, user); got != (user == owner) {
			t.Errorf("user %d logged in: %t", user, got)
		}
	}
	if !p.logins.use(p.Login(anybody), anybody) {
		t.Error("nobody can log in on a system that does not identify users")
	}
}
