package front

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// redirectingListener sends browsers that speak plain HTTP to the HTTPS address. It lies below TLS.
type redirectingListener struct {
	net.Listener
	base string
}

func (l redirectingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &redirectingConn{Conn: c, base: l.base}, nil
}

type redirectingConn struct {
	net.Conn
	base    string
	started bool
}

// NetConn returns the underlying connection, for package gate.
func (c *redirectingConn) NetConn() net.Conn { return c.Conn }

const maxPlainRequest = 16 << 10 // bytes

// Read answers a plain request for a page, within the server's deadline for the handshake. Programs still get net/http's
// error, which Sheaf's clients recognise.
func (c *redirectingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	first := !c.started
	c.started = true
	if !first || !bytes.HasPrefix(b[:n], []byte("GET /")) {
		return n, err
	}
	r, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(b[:n]), io.LimitReader(c.Conn, maxPlainRequest))))
	if err != nil || !isPage(r.URL.Path) {
		return n, nil
	}
	fmt.Fprintf(c.Conn, "HTTP/1.1 307 Temporary Redirect\r\nLocation: %s%s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", c.base, r.URL.RequestURI())
	return 0, io.EOF
}

// isPage reports whether a path may be redirected. BOINC's calls carry keys, and must not seem to work over plain HTTP.
// The exception is its first question, whose answer names the HTTPS address.
func isPage(path string) bool {
	return path == "/get_project_config.php" || !strings.Contains(path, "/v1/") && !strings.HasSuffix(path, ".php")
}
