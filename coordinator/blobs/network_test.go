package blobs_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/task"
)

// network is a cluster whose nodes speak HTTP over connections in memory, for tests in virtual time.
type network struct {
	nodes []*netNode
	log   logBuffer
}

// netNode is a node of a network. Its settings may change while it runs.
type netNode struct {
	*blobs.Store
	disk   *faulty.Store // of both areas
	accept chan net.Conn
	closed chan struct{}

	noSource atomic.Bool  // it finds nothing that it is asked to fetch
	down     atomic.Bool  // it refuses connections
	mute     atomic.Bool  // it accepts connections and never reads
	rate     atomic.Int64 // bytes a second that each of its answers moves; 0: no limit
	cutEvery atomic.Int64 // bytes of answers after which a connection breaks; 0: never
	hangAt   atomic.Int64 // once it has sent this many bytes, its answers stop moving; 0: never

	sent            atomic.Int64 // bytes of answers
	conns, maxConns atomic.Int64 // that others have open to it
}

func newNetwork(t *testing.T, size int) *network {
	n := &network{}
	for range size {
		n.nodes = append(n.nodes, &netNode{disk: faulty.New(newMemory(t)), accept: make(chan net.Conn), closed: make(chan struct{})})
	}
	for i, node := range n.nodes {
		transport := &http.Transport{MaxIdleConnsPerHost: 64, DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
			return n.nodes[address[0]-'a'].dial()
		}}
		peers := blobs.Peers{Self: nodeName(i), Voter: true}
		for k := range size {
			if k != i {
				peers.Voters = append(peers.Voters, blobs.NewPeer(nodeName(k), "http://"+string(nodeName(k)), 0, &http.Client{Transport: transport}))
			}
		}
		node.Store = blobs.New(node.disk, node.disk, func() (blobs.Peers, error) { return peers, nil }, slog.New(slog.NewTextHandler(&n.log, nil)))
		server := &http.Server{Handler: node.handler()}
		go server.Serve(node)
		t.Cleanup(func() {
			node.Store.Close()
			transport.CloseIdleConnections()
			server.Close()
		})
	}
	return n
}

func (n *netNode) handler() http.Handler {
	h := n.Handler(func() uint64 { return 0 })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.noSource.Load() && strings.HasSuffix(r.URL.Path, "/fetch") {
			http.NotFound(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

func (n *netNode) dial() (net.Conn, error) {
	if n.down.Load() {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	if !n.mute.Load() {
		select {
		case n.accept <- &serverConn{Conn: far, node: n}:
		case <-n.closed:
			return nil, net.ErrClosed
		}
	}
	open := n.conns.Add(1)
	for most := n.maxConns.Load(); open > most && !n.maxConns.CompareAndSwap(most, open); {
		most = n.maxConns.Load()
	}
	return &clientConn{Conn: near, closed: sync.OnceFunc(func() { n.conns.Add(-1) })}, nil
}

func (n *netNode) Accept() (net.Conn, error) {
	select {
	case c := <-n.accept:
		return c, nil
	case <-n.closed:
		return nil, net.ErrClosed
	}
}

func (n *netNode) Close() error   { close(n.closed); return nil }
func (n *netNode) Addr() net.Addr { return &net.TCPAddr{} }

// freeze makes writes to the node's disk block until the returned function is called.
func (n *netNode) freeze() (thaw func()) {
	thawed := make(chan struct{})
	block := func(context.Context) error { <-thawed; return nil }
	n.disk.Script(faulty.Fault{Op: faulty.Put, Before: block}, faulty.Fault{Op: faulty.PutBatch, Before: block})
	return func() { close(thawed) }
}

func (n *netNode) put(ctx context.Context, b []byte) error {
	return n.In(blobs.Outputs).Put(ctx, task.Sum(b), int64(len(b)), bytes.NewReader(b))
}

// plant stores a blob on this node alone.
func (n *netNode) plant(t *testing.T, b []byte) {
	t.Helper()
	if err := n.disk.Put(t.Context(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
		t.Fatal(err)
	}
}

func (n *netNode) has(d task.Digest) bool {
	ok, err := n.disk.Has(context.Background(), d)
	return ok && err == nil
}

type clientConn struct {
	net.Conn
	closed func()
}

func (c *clientConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

type serverConn struct {
	net.Conn
	node *netNode
	sent int64
}

func (c *serverConn) Write(b []byte) (int, error) {
	n := c.node
	if at := n.hangAt.Load(); at > 0 && n.sent.Load() >= at {
		<-n.closed
		return 0, net.ErrClosed
	}
	if every := n.cutEvery.Load(); every > 0 && c.sent >= every {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	if rate := n.rate.Load(); rate > 0 {
		select {
		case <-time.After(time.Duration(len(b)) * time.Second / time.Duration(rate)):
		case <-n.closed:
		}
	}
	c.sent += int64(len(b))
	n.sent.Add(int64(len(b)))
	return c.Conn.Write(b)
}

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}
