package page

import (
	"errors"
	"net"
	"strconv"
)

// Listen opens the page's port. The address is a port number, or a loopback address with a port. If the port is in
// use, Listen picks a free port instead.
func Listen(address string) (net.Listener, error) {
	host, port, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	if listener, err := net.Listen("tcp", net.JoinHostPort(host, port)); err == nil {
		return listener, nil
	}
	return net.Listen("tcp", net.JoinHostPort(host, "0"))
}

// parseAddress splits the page's address, and rejects an address that other machines could reach.
func parseAddress(text string) (host, port string, err error) {
	if n, err := strconv.ParseUint(text, 10, 16); err == nil && n > 0 {
		return "127.0.0.1", text, nil
	}
	host, port, err = net.SplitHostPort(text)
	if err != nil || !net.ParseIP(host).IsLoopback() && host != "localhost" {
		return "", "", errors.New("expected a port, a loopback address such as 127.0.0.1:7780, or off. To open the page from another machine, use an SSH tunnel: ssh -L 7780:localhost:7780 THIS-MACHINE")
	}
	return host, port, nil
}
