package page

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"sync"
)

// A browser sends its cookies to every port of a host, so another user of this machine can collect the page's cookie
// with a server of their own. Cookies are therefore tied to the user at the other end of the connection.

const anybody = -1 // a user whom the system does not identify

type peerKey struct{}

// withPeer lets userOf identify a connection's user. The lookup happens once, and only if it is needed.
func withPeer(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, peerKey{}, sync.OnceValue(func() int {
		here, err1 := netip.ParseAddrPort(c.LocalAddr().String())
		there, err2 := netip.ParseAddrPort(c.RemoteAddr().String())
		if err1 != nil || err2 != nil {
			return anybody
		}
		return peerUser(ctx, here, there)
	}))
}

// userOf returns the user whose program sent a request.
func userOf(r *http.Request) int {
	if lookup, ok := r.Context().Value(peerKey{}).(func() int); ok {
		return lookup()
	}
	return anybody
}

// LoginUser returns the user to request a login code for, and reports whether only that user can redeem the code. If
// not, the code must stay off command lines that other users can read. Only Linux names the user of every connection.
func LoginUser(uid int) (user int, exclusive bool) {
	wsl := os.Getenv("WSL_DISTRO_NAME") != "" // the browser may run on Windows, where Linux cannot see its user
	if runtime.GOOS == "linux" && !wsl && (listsSockets("/proc/net/tcp") || listsSockets("/proc/net/tcp6")) {
		return uid, true
	}
	return anybody, false
}

// listsSockets reports whether a kernel table has a row below its heading. A working table lists the page's own port.
func listsSockets(table string) bool {
	f, err := os.Open(table)
	if err != nil {
		return false
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Scan() // the heading
	return lines.Scan()
}
