package uplink

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// bulkWrite is the size in bytes from which a write makes its connection a transfer.
const bulkWrite = 4 << 10

// peerShares is how many times faster than a download a transfer to a peer may be: results wait for their copies.
const peerShares = 8

// idleAfter is how long a transfer may have nothing to send before it ends: a download pauses between its pieces.
const idleAfter = time.Second

// A limited transfer may outlast its write deadline while its reader takes readerRate bytes a second, and never stalls
// for readerStall. This is the rule of package gate, applied to the bytes that arrive. The gate can only time writes,
// and the kernel wakes a writer after 128 KiB, which takes a minute at minRate.
const (
	readerRate  = 1 << 10
	readerStall = 30 * time.Second
)

// ClientListener returns a listener whose connections count as clients'.
func (l *Link) ClientListener(inner net.Listener) net.Listener {
	return &listener{inner, l, &l.clients}
}

// PeerListener returns a listener whose connections count as peers'.
func (l *Link) PeerListener(inner net.Listener) net.Listener { return &listener{inner, l, &l.peers} }

type listener struct {
	net.Listener
	link    *Link
	traffic *traffic
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, link: l.link, traffic: l.traffic}, nil
}

// Dialed wraps a connection that this node opened to a peer. While it is open, the link may probe its remote address.
func (l *Link) Dialed(inner net.Conn) net.Conn {
	c := &conn{Conn: inner, link: l, traffic: &l.peers}
	if to, ok := inner.RemoteAddr().(*net.TCPAddr); ok && !to.IP.IsLoopback() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dialed[c] = true
	}
	return c
}

// Exempt keeps a link's connection from being limited, whatever it sends from now on.
func Exempt(c net.Conn) {
	if own, ok := c.(*conn); ok {
		own.exempt.Store(true)
	}
}

type conn struct {
	net.Conn
	link    *Link
	traffic *traffic
	exempt  atomic.Bool
	bulk    atomic.Bool               // it is in link.transfers
	due     atomic.Pointer[time.Time] // until when a write may outlast its deadline; nil: the transfer was never limited

	// Run's alone:
	seen   socketInfo // in the last round
	sentAt time.Time  // when it last had something to send; zero: the transfer was not measured yet
	rate   uint32     // its limit in bytes a second; 0: none
}

// socketInfo is what the kernel knows about a TCP connection.
type socketInfo struct {
	sent, resent, acked int64 // bytes since it was opened
	pending             bool  // some bytes are not acknowledged yet
	rtt, minRTT         time.Duration
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.traffic.received.Add(uint64(n))
	return n, err
}

func (c *conn) Write(b []byte) (written int, err error) {
	if len(b) >= bulkWrite && !c.bulk.Load() && !c.exempt.Load() {
		c.link.beginTransfer(c)
	}
	for {
		n, err := c.Conn.Write(b[written:])
		c.traffic.sent.Add(uint64(n))
		written += n
		due := c.due.Load()
		if due == nil || !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(*due) {
			return written, err
		}
		if err := c.SetWriteDeadline(*due); err != nil {
			return written, err
		}
	}
}

// measure adds to r what the transfer did since the last round, and reports whether the transfer is over.
func (c *conn) measure(r *round, now time.Time) (idle bool) {
	info, err := inspect(c.Conn)
	if err != nil {
		return true // it is closed, or this system does not tell
	}
	before := c.seen
	c.seen = info
	if c.sentAt.IsZero() {
		before, c.sentAt = info, now // earlier bytes do not belong to this round
	}
	acked := info.acked - before.acked
	if acked == 0 && !info.pending {
		return now.Sub(c.sentAt) >= idleAfter
	}
	c.sentAt = now
	r.active, r.shares = r.active+1, r.shares+c.shares()
	r.acked, r.fastest = r.acked+acked, max(r.fastest, acked/c.shares())
	r.sent, r.resent = r.sent+info.sent-before.sent, r.resent+info.resent-before.resent
	if due := c.due.Load(); due != nil {
		earned := time.Duration(acked) * (time.Second / readerRate)
		c.due.Store(new(now.Add(min(due.Sub(now)+earned, readerStall))))
	}
	return false
}

// shares returns how many shares of the budget the transfer gets.
func (c *conn) shares() int64 {
	if c.traffic == &c.link.peers {
		return peerShares
	}
	return 1
}

// setRate has the kernel send at most so many bytes a second, which includes what was already written; 0: no limit.
func (c *conn) setRate(rate uint32) {
	if rate == c.rate {
		return
	}
	c.rate = rate
	c.due.CompareAndSwap(nil, new(time.Now().Add(readerStall)))
	setPacingRate(c.Conn, rate)
}

// release undoes what was done to a transfer.
func (c *conn) release() {
	c.setRate(0)
	c.due.Store(nil)
	c.sentAt = time.Time{}
}

func (c *conn) Close() error {
	c.link.mu.Lock()
	delete(c.link.transfers, c)
	delete(c.link.dialed, c)
	c.link.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite half-closes the connection, which net/http does so that an early response is not lost.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// SyscallConn gives access to the socket's options.
func (c *conn) SyscallConn() (syscall.RawConn, error) { return socketOf(c.Conn) }

func socketOf(c net.Conn) (syscall.RawConn, error) {
	if tcp, ok := c.(*net.TCPConn); ok {
		return tcp.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
