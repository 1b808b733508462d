// Package gate bounds how many strangers are connected to a port, and sees to it that those who say nothing, or next to
// nothing, hold up nobody else.
//
// It promises:
//   - There are never more connections than Config.Limit, nor more of one
//     address than Config.PerHost.
//   - Who connects when it is full is let in: those are closed for it who have
//     kept the port waiting the longest. It is turned away only where all
//     others are being served, and read or write as fast as they should.
//   - An answer that its reader does not take, or takes by the byte, ends.
//   - A body that is announced and does not come ends, read or not.
//   - The log is told of it once in a while, not once a connection.
//
// A Gate is a net.Listener, below TLS if there is any; Attach makes an http.Server tell it what becomes of its
// connections. It starts no goroutine.
package gate

import (
	"cmp"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Config is what a Gate is made of.
type Config struct {
	Limit   int // connections, in all
	PerHost int // of one address; 0: no bound. Loopback has none: a proxy may call from there
	Logger  *slog.Logger
}

// Counts are what a gate has seen.
type Counts struct {
	Open    int    // now
	Entered uint64 // let in
	Cut     uint64 // closed to make room for others
	Refused uint64 // turned away
}

// Gate is a listener that bounds its connections.
type Gate struct {
	net.Listener
	cfg   Config
	began time.Time

	mu         sync.Mutex
	hosts      map[netip.Addr]map[*conn]bool
	counts     Counts
	complaints pace.Seldom
}

// New bounds the connections of a listener.
func New(l net.Listener, cfg Config) *Gate {
	return &Gate{Listener: l, cfg: cfg, began: time.Now(), hosts: map[netip.Addr]map[*conn]bool{}, complaints: pace.Seldom{Pause: complainEvery}}
}

// Counts may be called at any time.
func (g *Gate) Counts() Counts {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts
}

// outOfFiles is how long the gate waits without a free file descriptor, or a connection to close.
const outOfFiles = 50 * time.Millisecond

// Accept waits for somebody to come in.
func (g *Gate) Accept() (net.Conn, error) {
	for {
		raw, err := g.Listener.Accept()
		switch {
		case err == nil:
			if c := g.enter(raw); c != nil {
				holdBack(raw)
				return c, nil
			}
			_ = raw.Close() // there is no room
		case fsutil.IsOutOfDescriptors(err):
			g.mu.Lock()
			room := g.makeRoom(g.everybody(), g.counts.Open)
			g.mu.Unlock()
			if !room {
				time.Sleep(outOfFiles)
			}
		default:
			return nil, err
		}
	}
}

// enter lets somebody in; nil: there is no room.
func (g *Gate) enter(raw net.Conn) *conn {
	host := HostOf(raw.RemoteAddr())
	g.mu.Lock()
	defer g.mu.Unlock()
	own := g.hosts[host]
	tooMany := g.cfg.PerHost > 0 && len(own) >= g.cfg.PerHost && !host.IsLoopback()
	if tooMany && !g.makeRoom(own, g.cfg.PerHost) || g.counts.Open >= g.cfg.Limit && !g.makeRoom(g.everybody(), g.cfg.Limit) {
		g.counts.Refused++
		g.complain()
		return nil
	}
	if own = g.hosts[host]; own == nil { // making room may have removed it
		own = map[*conn]bool{}
		g.hosts[host] = own
	}
	c := &conn{Conn: raw, gate: g, host: host}
	c.enter(silent)
	own[c] = true
	g.counts.Open++
	g.counts.Entered++
	return c
}

// everybody is every connection; g.mu is held.
func (g *Gate) everybody() map[*conn]bool {
	all := make(map[*conn]bool, g.counts.Open)
	for _, own := range g.hosts {
		maps.Copy(all, own)
	}
	return all
}

// roomPart is the part of a limit that is made room for at a time: looking for whom to close takes longer than closing.
const roomPart = 64

// makeRoom closes a few connections that keep the port waiting, and reports whether it could; g.mu is held.
func (g *Gate) makeRoom(among map[*conn]bool, limit int) bool {
	now := g.now()
	var waiting []delay
	for c := range among {
		if d, ok := c.delays(now); ok {
			waiting = append(waiting, d)
		}
	}
	slices.SortFunc(waiting, delay.compare)
	waiting = waiting[:min(len(waiting), 1+limit/roomPart)]
	for _, d := range waiting {
		g.counts.Cut++
		g.remove(d.conn)
		_ = d.conn.Conn.Close() // who serves it finds out
	}
	if len(waiting) > 0 {
		g.complain()
	}
	return len(waiting) > 0
}

// remove forgets a connection; g.mu is held.
func (g *Gate) remove(c *conn) {
	own := g.hosts[c.host]
	if !own[c] {
		return
	}
	delete(own, c)
	if len(own) == 0 {
		delete(g.hosts, c.host)
	}
	g.counts.Open--
}

// Release takes a connection out of its gate and returns the one below. Any other is returned as it is.
func Release(c net.Conn) net.Conn {
	c0, ok := c.(*conn)
	if !ok {
		return c
	}
	c0.gate.mu.Lock()
	defer c0.gate.mu.Unlock()
	c0.gate.remove(c0)
	_ = c0.Conn.SetWriteDeadline(time.Time{}) // of what was written through the gate
	return c0.Conn
}

// complainEvery is how often the log is told.
const complainEvery = 10 * time.Second

// complain tells the log that it is full; g.mu is held.
func (g *Gate) complain() {
	if g.complaints.Due(time.Now()) {
		g.cfg.Logger.Warn("too many connections: closing the longest-waiting ones",
			"at", g.Addr(), "open", g.counts.Open, "most", g.cfg.Limit, "most_of_one_address", g.cfg.PerHost, "closed_so_far", g.counts.Cut, "turned_away_so_far", g.counts.Refused)
	}
}

// now is a moment, as connections keep it: nanoseconds since the gate was made.
func (g *Gate) now() int64 { return int64(time.Since(g.began)) }

// phase is what a connection waits for.
type phase int32

// The phases, in the order in which their connections are closed to make room.
const (
	silent   phase = iota // for its first request's head
	idle                  // for its next request's head
	arriving              // for a request's body
	sending               // for the reader of an answer
	busy                  // for nobody but us
)

// What is asked of who is connected.
const (
	// stall is how long an answer, or a body, may stand still.
	stall = 30 * time.Second
	// minRate is how many bytes a second an answer must be taken at, in the long run.
	minRate = 1 << 10
	// slowRate is how many bytes a second a body must come at, so that it is not closed when room is needed; slowAfter
	// is how long it has to get there, and how long an answer may wait for its reader.
	slowRate  = 8 << 10
	slowAfter = time.Second
)

type conn struct {
	net.Conn
	gate *Gate
	host netip.Addr

	phase    atomic.Int32
	since    atomic.Int64 // when the phase began (Gate.now)
	came     atomic.Int64 // bytes of the body
	blocked  atomic.Int64 // since when a Write waits; 0: none does
	patience atomic.Int64 // how long, in ns, writing may still take
}

func (c *conn) enter(p phase) {
	c.since.Store(c.gate.now())
	c.phase.Store(int32(p))
	switch p {
	case silent, busy:
		c.patience.Store(int64(stall))
	case arriving:
		c.came.Store(0)
	}
}

// delay is a connection that keeps the port waiting.
type delay struct {
	conn  *conn
	phase phase
	since int64
}

func (d delay) compare(other delay) int {
	return cmp.Or(cmp.Compare(d.phase, other.phase), cmp.Compare(d.since, other.since))
}

// delays says what a connection keeps the port waiting for, and since when; ok is false if it does not.
func (c *conn) delays(now int64) (d delay, ok bool) {
	d = delay{conn: c, phase: phase(c.phase.Load()), since: c.since.Load()}
	if since := c.blocked.Load(); since > 0 {
		d.phase, d.since = sending, since
	}
	lasts := now - d.since
	switch d.phase {
	case silent, idle:
		return d, true
	case arriving:
		return d, lasts > int64(slowAfter) && c.came.Load() < lasts/int64(time.Second/slowRate)
	case sending:
		return d, lasts > int64(slowAfter)
	}
	return d, false
}

// piece is how much is written at a time, at most: at minRate it takes about as long as an answer may stand still.
const piece = 32 << 10

// Write sends a part of an answer. It fails when the reader stalls, or takes less than minRate.
func (c *conn) Write(b []byte) (n int, err error) {
	for {
		wrote, err := c.write(b[n:min(len(b), n+piece)])
		n += wrote
		if err != nil || n == len(b) {
			return n, err
		}
	}
}

func (c *conn) write(b []byte) (int, error) {
	began := time.Now()
	patience := c.patience.Load()
	if err := c.SetWriteDeadline(began.Add(time.Duration(patience))); err != nil {
		return 0, err
	}
	c.blocked.Store(max(1, int64(began.Sub(c.gate.began))))
	n, err := c.Conn.Write(b)
	c.blocked.Store(0)
	earned := int64(n) * int64(time.Second/minRate)
	c.patience.Store(max(0, min(int64(stall), patience-int64(time.Since(began))+earned)))
	return n, err
}

// CloseWrite lets net/http end an answer before all that was sent is read; else the answer would be lost.
func (c *conn) CloseWrite() error {
	if w, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return w.CloseWrite()
	}
	return nil
}

// Close ends the connection.
func (c *conn) Close() error {
	c.gate.mu.Lock()
	c.gate.remove(c)
	c.gate.mu.Unlock()
	return c.Conn.Close()
}

// HostOf is a machine's address, for IPv6 its network's, as one machine has many there; zero: none.
func HostOf(a net.Addr) netip.Addr {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	host := tcp.AddrPort().Addr().Unmap()
	if host.Is6() && !host.IsLoopback() {
		if p, err := host.Prefix(64); err == nil {
			host = p.Addr()
		}
	}
	return host
}
