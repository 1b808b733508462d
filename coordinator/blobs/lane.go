package blobs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// payload is what a peer is asked to do. Exactly one of parcel, blobs, large and keep is set.
type payload struct {
	area   Area
	parcel *Parcel         // store these outputs, which need only a majority
	blobs  []storage.Small // store these; nobody changes their bytes
	large  task.Digest     // fetch this blob from this node
	keep   []task.Digest   // keep these, and say which are missing

	notHere digestSet // of keep: what this node lacks itself
}

// size returns the bytes that the payload holds in memory, about.
func (p *payload) size() int {
	const overhead = 256
	return overhead + encodedSize(p.blobs) + len(p.keep)*len(task.Digest{})
}

// message is a payload on its way to one peer.
type message struct {
	*payload
	to   Peer
	done func(lacking digestSet, err error) // called once; must not block
}

// errWithdrawn ends a message that was still queued when nobody waited for it any more.
var errWithdrawn = errors.New("the peer was too slow, so the queued request was dropped")

// laneLimits bound a lane.
type laneLimits struct {
	requests int // that run at a time
	prompt   int // of them, those that are not late; the fewer, the larger the batches
	batch    int // bytes of messages that are merged into one request; 0: none are
	linger   int // bytes of messages that stay queued although nobody waits for them

	apart time.Duration // the least time between the starts of two requests, so that a busy lane sends fewer and larger ones
}

// lateAfter is the time after which a request is late: another peer is asked, or another connection used.
const lateAfter = 200 * time.Millisecond

// lane carries one kind of message to one peer, over a bounded number of requests. Messages that queue up meanwhile
// travel together. The queue holds only messages whose callers still wait, and laneLimits.linger bytes of others.
type lane struct {
	limits laneLimits
	store  *Store
	send   func(ctx context.Context, batch []*message) (lacking digestSet, err error)

	mu      sync.Mutex
	queue   []*message
	queued  int // bytes
	running int // requests
	late    int // of them

	lastStart time.Time // of a request
	paused    bool      // until the next request may start
}

// add queues a message. Its caller withdraws it when it stops waiting.
func (l *lane) add(m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = append(l.queue, m)
	l.queued += m.size()
	l.startRequests()
}

// withdraw ends a message that is still queued, unless the lane has room to let it linger.
func (l *lane) withdraw(m *message) {
	l.mu.Lock()
	at := -1
	if l.queued > l.limits.linger {
		at = slices.Index(l.queue, m)
	}
	if at >= 0 {
		l.queue = slices.Delete(l.queue, at, at+1)
		l.queued -= m.size()
	}
	l.mu.Unlock()
	if at >= 0 {
		m.done(nil, errWithdrawn)
	}
}

// isLate reports whether a running request is late.
func (l *lane) isLate() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.late > 0
}

// startRequests starts as many requests as the limits allow. l.mu is held.
func (l *lane) startRequests() {
	for len(l.queue) > 0 && l.hasRoom() && !l.paused {
		if wait := l.limits.apart - time.Since(l.lastStart); wait > 0 {
			l.paused = true
			l.store.transfers.Go(func() { l.resumeAfter(wait) })
			return
		}
		l.lastStart = time.Now()
		batch := l.takeBatch()
		l.running++
		l.store.transfers.Go(func() { l.run(batch) })
	}
}

// resumeAfter ends a pause between two requests.
func (l *lane) resumeAfter(wait time.Duration) {
	time.Sleep(wait)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.paused = false
	l.startRequests()
}

func (l *lane) hasRoom() bool {
	return l.running < l.limits.requests && l.running-l.late < l.limits.prompt || planted.Is(planted.UnboundedCopies)
}

// takeBatch removes the first message from the queue, and those after it that can share its request. l.mu is held.
func (l *lane) takeBatch() []*message {
	first := l.queue[0]
	n, size := 1, first.size()
	for ; n < len(l.queue); n++ {
		m := l.queue[n]
		if m.to != first.to || m.area != first.area || size+m.size() > l.limits.batch {
			break
		}
		size += m.size()
	}
	batch := slices.Clone(l.queue[:n])
	l.queue = slices.Delete(l.queue, 0, n)
	l.queued -= size
	return batch
}

// run sends one request.
func (l *lane) run(batch []*message) {
	late, finished := false, false // guarded by l.mu
	timer := time.AfterFunc(lateAfter, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !finished {
			late = true
			l.late++
			l.startRequests()
		}
	})
	defer timer.Stop()

	var lacking digestSet
	ctx, err := l.store.stamped(l.store.lifetime)
	if err == nil {
		lacking, err = l.send(ctx, batch)
	}

	l.mu.Lock()
	finished = true
	l.running--
	if late {
		l.late--
	}
	l.startRequests()
	l.mu.Unlock()
	for _, m := range batch {
		m.done(lacking, err)
	}
}
