package remote

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lines are the connections to coordinators, by address: none is used under another fingerprint.
type lines struct {
	fixed http.RoundTripper // for all, where it is not nil
	moved atomic.Uint64     // bytes, both ways, but not over fixed

	referral referral

	mu       sync.Mutex
	to       map[protocol.Address]*line
	sessions sessions // outlive the lines, which are dropped when this machine has slept

	fingerprint task.Digest // see Remote.Fingerprint
}

// verifies reports whether this package checks the certificate at an address, rather than a browser or nobody.
func (l *lines) verifies(a protocol.Address) bool { return direct && l.fixed == nil && a.Encrypted() }

// trust remembers the fingerprint that the coordinator at an address has named.
func (l *lines) trust(at protocol.Address, fingerprint task.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.verifies(at) || fingerprint.IsZero() || fingerprint == l.fingerprint {
		return
	}
	first := l.fingerprint.IsZero()
	l.fingerprint = fingerprint
	for a, c := range l.to {
		if !first || a.Pin != fingerprint {
			c.CloseIdleConnections()
			delete(l.to, a)
		}
	}
}

type line struct {
	http.Client
	last atomic.Int64 // when something came from there, in nanoseconds since started; 0 over a fixed transport

	narrow atomic.Bool // something on the way refused a request for its size

	// Guarded by Remote.mu:
	avoidedUntil time.Time     // until then uploads try other members first
	avoidedFor   time.Duration // the length of that pause; zero after an upload that worked
}

var started = time.Now() // a time to count from that no setting of the clock moves

func (l *lines) client(a protocol.Address) *line {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.to[a]; c != nil {
		return c
	}
	if len(l.to) > 2*maxMembers {
		l.closeIdle() // members that are long gone
	}
	if l.to == nil {
		l.to = map[protocol.Address]*line{}
	}
	c := &line{}
	l.connect(c, a)
	l.to[a] = c
	return c
}

func (l *lines) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeIdle()
}

func (l *lines) closeIdle() {
	for _, c := range l.to {
		c.CloseIdleConnections()
	}
	clear(l.to)
}

const silentAfter = time.Second // how long a coordinator may say nothing before somebody looks whether it is well

const longestSilence = 12 * time.Second // the longest time between two looks; It doubles from look to look, since packets get lost

const leastGrace = 2 * time.Second // how much longer than others a coordinator may take: for a handshake far away, or a lost packet

var errSilent = errors.New("it is not responding, although other coordinators are") // the coordinator says nothing, and others do

// monitor ends a request with errSilent when its coordinator has fallen silent, as a machine that froze does. Slowness
// alone ends nothing. stop must be called.
func (r *Remote) monitor(ctx context.Context, at protocol.Address) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for next := silentAfter; pace.Sleep(ctx, next); next = min(2*next, longestSilence) {
			if last := r.lines.client(at).last.Load(); last != 0 && time.Since(started)-time.Duration(last) < next {
				next = silentAfter / 2
				continue
			}
			if r.silent(ctx, at) {
				r.failedAt(at)
				cancel(errSilent)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// silent reports whether a coordinator does not answer a simple question while another one does.
func (r *Remote) silent(ctx context.Context, at protocol.Address) bool {
	others := slices.DeleteFunc(r.order(), func(a protocol.Address) bool { return a.Base == at.Base })
	if len(others) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	began := time.Now()
	own, other := make(chan bool, 1), make(chan bool, len(others))
	go func() { own <- r.statusAt(ctx, at) > 0 }() // whatever it says
	for _, o := range others {
		go func() { other <- r.statusAt(ctx, o) == http.StatusOK }()
	}
	for answered := false; !answered; {
		select {
		case answers := <-own:
			if answers {
				return false
			}
		case answered = <-other:
		case <-ctx.Done(): // at the latest when nobody answered in time
			return false
		}
	}
	select {
	case answers := <-own:
		return !answers
	case <-time.After(max(leastGrace, 2*time.Since(began))):
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *Remote) statusAt(ctx context.Context, at protocol.Address) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at.Base+protocol.PathCluster, nil)
	if err != nil {
		return 0
	}
	resp, err := r.lines.client(at).Do(req)
	if err != nil {
		return 0
	}
	drain(resp.Body)
	return resp.StatusCode
}

type monitored struct {
	io.ReadCloser
	ctx  context.Context
	stop func()
}

func (b *monitored) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(b.ctx), errSilent) {
		err = errSilent
	}
	return n, err
}

func (b *monitored) Close() error {
	err := b.ReadCloser.Close()
	b.stop()
	return err
}

// Limits in time on transfers, which may take as long as they like but must move.
const (
	stallTimeout  = 45 * time.Second
	settleTimeout = 2 * time.Minute // an upload is stored on a majority before it is answered
)
