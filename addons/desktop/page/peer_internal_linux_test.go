package page

import (
	"net/netip"
	"os"
	"syscall"
	"testing"
)

// An unidentified peer cannot log in, so an IPv6 socket must not hide its user.
func TestPeerWithMappedAddressIsIdentified(t *testing.T) {
	l, here := listen(t, "127.0.0.1:0")
	socket, err := syscall.Socket(syscall.AF_INET6, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Skipf("this kernel lacks IPv6: %v", err)
	}
	defer syscall.Close(socket)
	if err := syscall.Connect(socket, &syscall.SockaddrInet6{Addr: here.Addr().As16(), Port: int(here.Port())}); err != nil {
		t.Fatal(err)
	}
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := peerUser(t.Context(), here, netip.MustParseAddrPort(c.RemoteAddr().String())); got != os.Getuid() {
		t.Errorf("got user %d, want %d", got, os.Getuid())
	}
}

func TestLoginIsBoundToTheUser(t *testing.T) {
	listen(t, "127.0.0.1:0")
	if user, exclusive := LoginUser(1000); user != 1000 || !exclusive {
		t.Errorf("got user %d, exclusive: %t", user, exclusive)
	}
}
