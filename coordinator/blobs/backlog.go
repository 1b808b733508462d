package blobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const (
	// maxBacklog bounds the blobs of one area that are remembered for one peer, at about 80 bytes each. Like those that
	// this process forgets when it ends, further ones are on a majority, and the peer fetches them when it needs them.
	maxBacklog = 250_000

	// A catch-up pauses this long before it begins, and up to the longer time while the peer fails.
	catchUpPause    = time.Second
	catchUpMaxPause = 10 * time.Second

	// An upload that a majority has is sent to the other nodes only after sendLaterDelay, since a second host may upload
	// the same bytes to them. A node that merely notices the gap waits longer, so that two nodes do not both fill it.
	sendLaterDelay = 3 * time.Second
	noticedDelay   = 8 * time.Second

	catchUpStep   = 1024 // blobs that a peer is asked about at a time
	catchUpCopies = 16   // that run at a time
	catchUpLarge  = 4    // of them, copies of large blobs: half of their lane is left to new ones
)

// backlog holds the blobs that a peer may lack. While it has any, one goroutine copies them.
type backlog struct {
	mu      sync.Mutex
	blobs   map[Area]map[task.Digest]time.Time // when each blob is due to be copied
	running bool

	behind atomic.Bool // more blobs were due than the last step took, or that step is slow
}

// Backlog returns, for each peer that is catching up, how many blobs this node still has to copy to it.
func (s *Store) Backlog() map[task.NodeID]int {
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	sizes := map[task.NodeID]int{}
	for name, l := range s.links.to {
		if n := l.backlog.len(); n > 0 {
			sizes[name] = n
		}
	}
	return sizes
}

func (b *backlog) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.blobs[Public]) + len(b.blobs[Outputs])
}

// missed adds to the backlog what the outcome of a message shows the peer to lack.
func (l *link) missed(p *payload, lacking digestSet, err error) {
	for _, d := range p.keep {
		if lacking[d] && !p.notHere[d] {
			l.addToBacklog(blobKey{p.area, d}, noticedDelay)
		}
	}
	if err == nil {
		return
	}
	for i := range p.blobs {
		if p.blobs[i].Group == 0 {
			l.addToBacklog(blobKey{p.area, p.blobs[i].Digest}, 0)
		}
	}
	if !p.large.IsZero() {
		l.addToBacklog(blobKey{p.area, p.large}, 0)
	}
}

// addToBacklog has a blob copied to the peer once delay has passed, if the peer still lacks it then.
func (l *link) addToBacklog(blob blobKey, delay time.Duration) {
	b, due := &l.backlog, time.Now().Add(delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.running {
		b.blobs, b.running = map[Area]map[task.Digest]time.Time{Public: {}, Outputs: {}}, true
		l.store.catchUps.Go(func() { l.catchUp(l.store.lifetime) })
	}
	earlier, known := b.blobs[blob.area][blob.digest]
	if known && due.Before(earlier) || !known && len(b.blobs[blob.area]) < maxBacklog {
		b.blobs[blob.area][blob.digest] = due
	}
}

// due returns up to catchUpStep blobs of an area that are due. They stay in the backlog.
func (b *backlog) due(area Area) (digests []task.Digest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for d, due := range b.blobs[area] {
		if len(digests) == catchUpStep {
			break
		}
		if !due.After(now) {
			digests = append(digests, d)
		}
	}
	return digests
}

func (b *backlog) remove(blob blobKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.blobs[blob.area], blob.digest)
}

// finish ends the catch-up if the backlog is empty or abandon is set, and reports whether it did.
func (b *backlog) finish(abandon bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if abandon || len(b.blobs[Public])+len(b.blobs[Outputs]) == 0 {
		b.blobs, b.running = nil, false
		b.behind.Store(false)
	}
	return !b.running
}

// errNotMember ends the catch-up of a node that was removed.
var errNotMember = errors.New("the node is no longer a member")

// catchUp copies the backlog to the peer, until the backlog is empty or the peer is removed.
func (l *link) catchUp(ctx context.Context) {
	log, warned := l.store.log.With("node", l.name), false
	for pause := catchUpPause; pace.Sleep(ctx, pause); {
		public, outputs := l.backlog.due(Public), l.backlog.due(Outputs)
		behind := len(public) == catchUpStep || len(outputs) == catchUpStep
		l.backlog.behind.Store(behind)
		slow := time.AfterFunc(sendLaterDelay, func() { l.backlog.behind.Store(true) })
		err := cmp.Or(l.catchUpOn(ctx, Public, public), l.catchUpOn(ctx, Outputs, outputs))
		slow.Stop()
		switch {
		case l.backlog.finish(errors.Is(err, errNotMember)):
			if warned && err == nil {
				log.Info("the peer has caught up on blobs")
			}
			return
		case err == nil && behind:
			pause = 0
		case err == nil:
			pause = catchUpPause
		default:
			pause = min(catchUpMaxPause, max(catchUpPause, 2*pause))
			if !warned && ctx.Err() == nil {
				warned = true
				log.Warn("blobs cannot be copied to a peer; it will get them when it answers again", "backlog", l.backlog.len(), "error", err)
			}
		}
	}
}

// catchUpOn asks the peer which of some blobs it still lacks, and copies those.
func (l *link) catchUpOn(ctx context.Context, area Area, digests []task.Digest) error {
	if len(digests) == 0 {
		return nil
	}
	peer, err := l.peer()
	if err != nil {
		return err
	}
	lacking, err := l.deliver(peer, payload{area: area, keep: digests})
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(catchUpCopies)
	large := make(chan struct{}, catchUpLarge)
	for _, d := range digests {
		blob := blobKey{area, d}
		if !lacking[d] {
			l.backlog.remove(blob)
			continue
		}
		g.Go(func() error { return l.copyMissed(ctx, peer, blob, large) })
	}
	return g.Wait()
}

// copyMissed copies a blob of the backlog to the peer. A blob that was deleted or damaged meanwhile is skipped. The copy
// of a large blob holds a slot in large.
func (l *link) copyMissed(ctx context.Context, peer Peer, blob blobKey, large chan struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p, err := payloadOf(ctx, blob, l.store.local[blob.area].Open)
	if err == nil && p.blobs == nil {
		large <- struct{}{}
		defer func() { <-large }()
		err = ctx.Err() // another copy may have failed meanwhile
	}
	if err == nil {
		_, err = l.deliver(peer, p)
	}
	if err != nil && !storage.IsMissingOrDamaged(err) {
		return err
	}
	l.backlog.remove(blob)
	return nil
}

// deliver sends a payload through its lane and waits for the outcome, which comes at once when the Store is closed.
func (l *link) deliver(to Peer, p payload) (digestSet, error) {
	outcome := make(chan reply, 1)
	l.laneFor(&p).add(&message{payload: &p, to: to, done: func(lacking digestSet, err error) { outcome <- reply{l.name, lacking, err} }})
	r := <-outcome
	return r.lacking, r.err
}

// peer returns the link's peer as of the present members.
func (l *link) peer() (Peer, error) {
	peers, err := l.store.peers()
	if err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(peers.Voters, peers.Joining) {
		if p.Name() == l.name {
			return p, nil
		}
	}
	return nil, errNotMember
}
