package blobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// The lanes to each peer. Together they use at most 28 connections. Exchanges wait for the first two, so these never
// queue behind the bulk data of the other two.
var (
	parcelLimits = laneLimits{requests: 4, prompt: 4}
	keepLimits   = laneLimits{requests: 4, prompt: 1, batch: keepAtOnce * len(task.Digest{}), linger: 64 << 10, apart: keepsApart}
	batchLimits  = laneLimits{requests: 12, prompt: 2, batch: 2 << 20, linger: 16 << 20, apart: batchesApart}
	largeLimits  = laneLimits{requests: 8, prompt: 8}
)

// These space the requests of a busy lane; an idle lane sends at once.
const (
	batchesApart = 5 * time.Millisecond  // each costs both nodes a round trip, and the peer a sync
	keepsApart   = 12 * time.Millisecond // the exchanges that share one go on to share an entry of the Raft log
)

// link is everything that this node has under way to one peer.
type link struct {
	store *Store
	name  task.NodeID

	parcels, keeps, batches, large lane
	backlog                        backlog

	mu       sync.Mutex
	failure  error // of the last request; nil: the peer answered
	failedAt time.Time
}

// links holds a link for each node that was ever a peer of this process.
type links struct {
	mu sync.Mutex
	to map[task.NodeID]*link
}

func (s *Store) linkTo(name task.NodeID) *link {
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	if l, ok := s.links.to[name]; ok {
		return l
	}
	l := &link{store: s, name: name}
	l.parcels = lane{limits: parcelLimits, store: s, send: l.sendParcel}
	l.keeps = lane{limits: keepLimits, store: s, send: l.sendKeeps}
	l.batches = lane{limits: batchLimits, store: s, send: l.sendBatches}
	l.large = lane{limits: largeLimits, store: s, send: l.sendLarge}
	if s.links.to == nil {
		s.links.to = map[task.NodeID]*link{}
	}
	s.links.to[name] = l
	return l
}

func (l *link) laneFor(p *payload) *lane {
	switch {
	case p.parcel != nil:
		return &l.parcels
	case p.keep != nil:
		return &l.keeps
	case p.blobs != nil:
		return &l.batches
	}
	return &l.large
}

func (l *link) sendParcel(ctx context.Context, batch []*message) (digestSet, error) {
	m := batch[0]
	return nil, l.note(m.to.PutBatch(ctx, m.area, m.parcel))
}

func (l *link) sendKeeps(ctx context.Context, batch []*message) (digestSet, error) {
	var digests []task.Digest
	for _, m := range batch {
		digests = append(digests, m.keep...)
	}
	missing, err := batch[0].to.Keep(ctx, batch[0].area, digests)
	return setOf(missing), l.note(err)
}

// spareParcels holds the memory of parcels that were sent.
var spareParcels = sync.Pool{New: func() any { return new(Parcel) }}

func (l *link) sendBatches(ctx context.Context, batch []*message) (digestSet, error) {
	var blobs []storage.Small
	for _, m := range batch {
		blobs = append(blobs, m.blobs...)
	}
	parcel := spareParcels.Get().(*Parcel)
	parcel.encode(blobs)
	err := batch[0].to.PutBatch(ctx, batch[0].area, parcel)
	if err == nil { // after an error, the transport may still be reading
		spareParcels.Put(parcel)
	}
	return nil, l.note(err)
}

func (l *link) sendLarge(ctx context.Context, batch []*message) (digestSet, error) {
	m := batch[0]
	return nil, l.note(l.store.copyTo(ctx, m.to, blobKey{m.area, m.large}))
}

// copyTo copies a blob from this node's disk to a peer. The peer fetches it, and so can resume; if it finds no source,
// it is sent the blob in one request.
func (s *Store) copyTo(ctx context.Context, to Peer, blob blobKey) error {
	peers, err := s.peers()
	if err != nil {
		return err
	}
	err = to.Fetch(ctx, blob.area, blob.digest, peers.Self)
	if !errors.Is(err, storage.ErrNotFound) {
		return err
	}
	b, err := s.local[blob.area].Open(ctx, blob.digest)
	if err != nil {
		return err
	}
	defer b.Close()
	return to.Put(ctx, blob.area, blob.digest, b.Size(), io.NewSectionReader(b, 0, b.Size()))
}

// note records the outcome of a request to the peer, and returns it.
func (l *link) note(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil, errors.Is(err, storage.ErrNotFound):
		l.failure = nil
	case !errors.Is(err, ErrMembersChanged) && !errors.Is(err, context.Canceled):
		l.failure, l.failedAt = err, time.Now()
	}
	return err
}

// avoidFor is how long a peer is asked last after a request to it failed.
const avoidFor = 30 * time.Second

// recentFailure returns the error of the last request to the peer, unless that was long ago.
func (l *link) recentFailure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.failedAt) > avoidFor {
		return nil
	}
	return l.failure
}

// healthyFirst sorts peers that are late or have just failed to the end, and otherwise keeps their order.
func (s *Store) healthyFirst(peers []Peer) {
	rank := make(map[task.NodeID]int, len(peers))
	for _, p := range peers {
		switch l := s.linkTo(p.Name()); {
		case l.recentFailure() != nil:
			rank[p.Name()] = 2
		case l.parcels.isLate(), l.batches.isLate():
			rank[p.Name()] = 1
		}
	}
	slices.SortStableFunc(peers, func(a, b Peer) int { return cmp.Compare(rank[a.Name()], rank[b.Name()]) })
}
