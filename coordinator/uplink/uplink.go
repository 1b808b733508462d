// Package uplink keeps a coordinator's downloads and blob copies from starving Raft on a shared line, and counts the
// bytes that the node exchanges with clients and peers.
//
// Hundreds of TCP connections keep the queue of a slow line full, and Raft's packets are dropped with the rest. A
// priority would not help, because the queue is usually in a router that ignores it. So, while bulk data is being sent,
// a Link measures the queueing delay to the peers, and lowers the sending rate until the queue is short.
//
// It promises:
//   - No rate is limited while some peer is reached without queueing. The kernel takes the measurements, so busy CPUs
//     do not look like a full line. Neither does distance, nor a few percent of loss.
//   - Downloads that arrive together start in turns, each within five seconds.
//   - Raft's connections and small responses are never limited.
//   - A queue that somebody else fills costs transfers about half of their rate at most.
//   - A reader that keeps up with the limit is not disconnected for being slow.
//
// It does not limit what the node receives, and it only limits on Linux. Run owns one goroutine for each probe.
package uplink

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/metrics"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// roundTime is the shortest time between two measurements.
const roundTime = 100 * time.Millisecond

// Link is a coordinator's connection to the network.
type Link struct {
	log            *slog.Logger
	clients, peers traffic
	limit          atomic.Uint64 // bytes a second for all transfers together; 0: none
	wake           chan struct{} // signals a new transfer
	starts         *starts

	mu        sync.Mutex
	transfers map[*conn]bool // connections that are sending bulk data
	dialed    map[*conn]bool // open connections to peers on other machines
}

// traffic counts the bytes of a group of connections, including HTTP headers and TLS records.
type traffic struct{ sent, received atomic.Uint64 }

// New returns a link without connections.
func New(log *slog.Logger) *Link {
	return &Link{log: log, wake: make(chan struct{}, 1), starts: newStarts(), transfers: map[*conn]bool{}, dialed: map[*conn]bool{}}
}

// Run adjusts the rate of transfers until ctx ends.
func (l *Link) Run(ctx context.Context) error {
	notices := pace.Seldom{Pause: 10 * time.Minute}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.wake:
			l.regulate(ctx, &notices)
		}
	}
}

// regulate measures and adjusts, round after round, until a round passes without a transfer or ctx ends.
func (l *Link) regulate(ctx context.Context, notices *pace.Seldom) {
	defer func() {
		l.limit.Store(0)
		l.starts.reset()
		for _, c := range l.list(l.transfers) {
			c.release()
		}
	}()
	var t throttle
	for last := time.Now(); pace.Sleep(ctx, roundTime); {
		delay := queueingDelay(ctx, l.list(l.dialed))
		transfers, now := l.list(l.transfers), time.Now()
		if len(transfers) == 0 && l.starts.taken() == 0 { // a short download can start and close within a round
			return
		}
		r := round{elapsed: now.Sub(last), delay: delay}
		last = now
		for _, c := range transfers {
			if idle := c.measure(&r, now); idle {
				l.endTransfer(c)
			}
		}
		each := t.adjust(r)
		l.limit.Store(uint64(t.budget))
		l.setRates(each)
		l.starts.adjust(r)
		if each > 0 && notices.Due(now) {
			l.log.Info("the link to the other coordinators is saturated; throttling transfers so that Raft traffic gets through",
				"transfers", r.active, "limit", quantity.BytesText(uint64(t.budget))+"/s", "queueing", delay.Round(time.Millisecond))
		}
	}
}

// setRates limits the transfers to an average of so many bytes a second per share; 0: no limit. Their rates differ by
// up to a third, because at equal rates they fall into step and send in one burst.
func (l *Link) setRates(each float64) {
	transfers := l.list(l.transfers)
	for i, c := range transfers {
		position := (float64(i) + 0.5) / float64(len(transfers))
		c.setRate(uint32(min(each*float64(c.shares())*(2+2*position)/3, math.MaxInt32)))
	}
}

// list returns the members of one of the link's sets, in an order that differs from call to call.
func (l *Link) list(set map[*conn]bool) []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(set))
}

// hasDistantPeers reports whether Raft uses the line.
func (l *Link) hasDistantPeers() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.dialed) > 0
}

func (l *Link) beginTransfer(c *conn) {
	if c.traffic == &l.clients && l.hasDistantPeers() {
		l.starts.wait()
	}
	l.mu.Lock()
	c.bulk.Store(true)
	l.transfers[c] = true
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Link) endTransfer(c *conn) {
	c.release()
	l.mu.Lock()
	defer l.mu.Unlock()
	c.bulk.Store(false)
	delete(l.transfers, c)
}

// WriteMetrics writes the link's counters and its limit.
func (l *Link) WriteMetrics(m *metrics.Writer) {
	m.Counter("sheaf_client_sent_bytes_total", "Bytes sent to clients, including HTTP and TLS overhead.", float64(l.clients.sent.Load()))
	m.Counter("sheaf_client_received_bytes_total", "Bytes received from clients.", float64(l.clients.received.Load()))
	m.Counter("sheaf_peer_sent_bytes_total", "Bytes sent to other coordinators: Raft, blobs and forwarded requests.", float64(l.peers.sent.Load()))
	m.Counter("sheaf_peer_received_bytes_total", "Bytes received from other coordinators.", float64(l.peers.received.Load()))
	m.Gauge("sheaf_transfer_limit_bytes_per_second", "The rate limit on downloads and blob copies while the link is saturated; 0 means no limit.", float64(l.limit.Load()))
}
