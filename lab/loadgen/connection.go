package loadgen

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

const (
	dialTimeout   = 2 * time.Second
	answerTimeout = 10 * time.Second // for a whole request; then it is sent again
	postTimeout   = 2 * time.Minute  // BOINC's own server can keep a client waiting for long
)

// Connection is one HTTP/1.1 connection that stays open. An http.Client would add two goroutines to it, whose CPU time the
// servers would lack. Its zero value is closed. It is used by one goroutine.
type Connection struct {
	address string
	conn    net.Conn
	unwatch func() bool
	in      *bufio.Reader
	body    bytes.Buffer
	status  int  // of the last answer
	closing bool // the last answer said that the coordinator closes the connection
}

// open connects to an address, unless it is connected to it already. The end
// of ctx ends whatever the connection is at.
func (c *Connection) open(ctx context.Context, address string) error {
	if c.conn != nil && c.address == address {
		return nil
	}
	c.close()
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	c.conn, c.address = conn, address
	c.watch(ctx)
	if c.in == nil {
		c.in = bufio.NewReaderSize(nil, 64<<10)
	}
	c.in.Reset(conn)
	return nil
}

// watch has the end of ctx end whatever the connection is at, until rest or close.
func (c *Connection) watch(ctx context.Context) {
	if conn := c.conn; conn != nil {
		c.unwatch = context.AfterFunc(ctx, func() { _ = conn.Close() }) // wakes up whoever reads
	}
}

// rest keeps the connection for another watch, unless the end of ctx has closed it.
func (c *Connection) rest() {
	if c.conn != nil && !c.unwatch() {
		c.close()
	}
}

func (c *Connection) close() {
	if c.conn == nil {
		return
	}
	c.unwatch()
	_ = c.conn.Close() // nothing is kept that could be lost
	c.conn = nil
}

// appendPost appends the request that posts a body to protocol.PathRequests. It is the
// same for every coordinator, since none looks at how it is called.
func appendPost(b, body []byte) []byte {
	b = append(b, "POST "+protocol.PathRequests+" HTTP/1.1\r\nHost: sheaf\r\nContent-Type: "+protocol.ContentType+"\r\nContent-Length: "...)
	b = strconv.AppendInt(b, int64(len(body)), 10)
	return append(append(b, "\r\n\r\n"...), body...)
}

// exchange sends the parts of a request and returns the body of the answer, which is good until the next call. After an
// error the connection is closed.
func (c *Connection) exchange(timeout time.Duration, request ...[]byte) (answer []byte, err error) {
	err = c.conn.SetDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = (*net.Buffers)(&request).WriteTo(c.conn)
	}
	if err == nil {
		answer, err = c.answer()
	}
	if err != nil || c.closing {
		c.close()
	}
	return answer, err
}

// answer reads one answer.
func (c *Connection) answer() ([]byte, error) {
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	c.status = res.StatusCode
	c.closing = res.Close
	c.body.Reset()
	_, err = c.body.ReadFrom(http.MaxBytesReader(nil, res.Body, protocol.MaxReply+1<<10))
	return c.body.Bytes(), err
}

// Post sends a body to HOST:PORT, and returns the body of an answer with status 200, which is good until the next call.
// The end of ctx closes the connection.
func (c *Connection) Post(ctx context.Context, address, path string, body []byte) ([]byte, error) {
	if err := c.open(ctx, address); err != nil {
		return nil, err
	}
	head := fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", path, address, len(body))
	answer, err := c.exchange(postTimeout, head, body)
	if err == nil && c.status != http.StatusOK {
		return nil, fmt.Errorf("%s answered with status %d", path, c.status)
	}
	return answer, err
}
