// Package blobs keeps a cluster's blobs on a majority of its coordinators.
//
// A Store stands before one node's own stores. What it has accepted survives the loss of any minority of nodes (R1):
// Put returns when a majority has the blob on disk, its own node included. Reading a blob that this node lacks, or
// finds damaged, fetches it from a peer and keeps it. If no peer has a good copy either, the blob is lost (lost.go).
//
// There are two areas. Public blobs are programs, inputs and indexes: whoever knows the digest may read them. Outputs
// are results that hosts returned; nobody but the coordinators reads them here, so that no host can learn whether
// somebody has returned the same before (T3).
//
// A call returns when a majority has answered. Traffic to each peer goes through a few bounded lanes (link.go), so a peer
// that hangs costs a fixed number of connections, files and bytes of memory. Blobs that a peer missed go into its backlog,
// and are copied once it answers again. Large copies resume after a broken connection (fetch.go), and no transfer times
// out unless it stalls.
//
// Handler serves peers; whoever mounts it lets nobody else through. A Store starts goroutines only when it has something
// to copy. Close stops them.
package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Area is which of a node's stores a blob is in.
type Area string

// The areas.
const (
	Public  Area = "blobs"
	Outputs Area = "outputs"
)

// ErrNoMajority is returned when too few nodes took a blob. It may be on some; putting it again finishes the job.
var ErrNoMajority = errors.New("too few coordinators could store the blob")

// ErrUnsure is returned for a blob that is not here where too few peers answer to know whether it is anywhere: a blob
// that was acknowledged is on a majority, which those that were asked may have missed. Asking again later settles it.
var ErrUnsure = fmt.Errorf("%w: too few coordinators are reachable to tell whether the blob exists", storage.ErrUnavailable)

// ErrMembersChanged is a peer's answer to a blob that was sent as of members that have changed since. Nothing was
// stored.
var ErrMembersChanged = errors.New("the cluster's membership has changed in the meantime")

// Peers are the other coordinators as of one change of the members, and what this node is among them.
type Peers struct {
	Self    task.NodeID
	Voters  []Peer
	Joining []Peer // are sent what is stored, and count for nothing yet
	Leaving map[task.NodeID]bool
	Voter   bool // this node has a vote
	Leaves  bool // this node is to be removed
}

// Store is one node's view of the cluster's blobs.
type Store struct {
	local  map[Area]storage.Blobs
	peers  func() (Peers, error)
	log    *slog.Logger
	clock  Clock              // nil: nobody asks how late it is
	now    func() task.Millis // where there is a clock
	shared func(area Area, size int64) bool
	groups map[Area]*groups

	lifetime  context.Context // of everything that outlives its caller; Close ends it
	stop      context.CancelFunc
	transfers background // to and from peers
	catchUps  background // one for each peer with a backlog
	links     links
	fetches   fetches
	losses    losses
	parcels   traffic

	inMemory atomic.Int64 // bytes of blobs that running calls of Put hold
}

// UseShared says which blobs, by their size, are in a store that all nodes share, and that keeps them safe by itself:
// putting them there is enough.
func (s *Store) UseShared(shared func(area Area, size int64) bool) { s.shared = shared }

// New joins a node's own stores with its peers'. peers returns the other members at each call. Call
// UseShared, UseClock and UseLossFile before any other method.
func New(public, outputs storage.Blobs, peers func() (Peers, error), log *slog.Logger) *Store {
	s := &Store{
		local: map[Area]storage.Blobs{Public: public, Outputs: outputs}, peers: peers, log: log,
		shared: func(Area, int64) bool { return false }, groups: map[Area]*groups{}, fetches: newFetches(),
		losses: losses{suspects: make(chan blobKey, maxLost)},
	}
	s.lifetime, s.stop = context.WithCancel(context.Background())
	for area := range s.local {
		s.groups[area] = &groups{put: func(ctx context.Context, blobs []storage.Small) error { return s.putGroup(ctx, area, blobs) }}
	}
	return s
}

// Lifetime returns a context for work on blobs that outlives a request. Close ends it.
func (s *Store) Lifetime() context.Context { return s.lifetime }

// closeGrace is how long Close lets running transfers finish.
const closeGrace = 2 * time.Second

// Close gives running transfers a moment to finish, cancels the rest, and waits for their goroutines.
func (s *Store) Close() {
	grace := time.AfterFunc(closeGrace, s.stop)
	s.transfers.Wait()
	grace.Stop()
	s.stop()
	s.catchUps.Wait()
	s.transfers.Wait()
}

// Open returns a blob for reading, fetched from a peer if this node lacks it, or finds while it is read that its own is
// damaged. ctx must live as long as it is read.
func (p Part) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	s, area := p.store, p.area
	local := s.local[area]
	fetch := func(why error) (storage.Blob, error) {
		err := s.repair(ctx, area, digest, why)
		if errors.Is(err, storage.ErrNoSpace) { // a small blob needs no disk
			if b, failed := s.readRemote(ctx, area, digest, storage.MaxSmallSize); failed == nil {
				return storage.BytesBlob(b), nil
			}
		}
		if err != nil {
			return nil, err
		}
		return local.Open(ctx, digest)
	}
	b, err := local.Open(ctx, digest)
	if err == nil && area == Public && s.isLost(blobKey{area, digest}) {
		_ = b.Close() // a publisher who could read its first byte would not upload it again
		err = storage.ErrCorrupt
	}
	if err == nil {
		return &mending{blob: b, fetch: fetch}, nil
	}
	if !storage.IsMissingOrDamaged(err) {
		return b, err
	}
	return fetch(err)
}

// ReadAll returns a whole blob of at most limit bytes. A copy that turns out to be damaged is fetched again from a
// peer.
func (p Part) ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	s, area := p.store, p.area
	b, err := storage.ReadAll(ctx, s.local[area], digest, limit)
	if !storage.IsMissingOrDamaged(err) {
		return b, err
	}
	switch err := s.repair(ctx, area, digest, err); {
	case errors.Is(err, storage.ErrNoSpace):
		return s.readRemote(ctx, area, digest, limit)
	case err != nil:
		return nil, err
	}
	return storage.ReadAll(ctx, s.local[area], digest, limit)
}

// Look returns a whole blob of at most limit bytes, this node's or a peer's. It keeps a peer's copy only to mend damage.
func (p Part) Look(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	b, err := storage.ReadAll(ctx, p.store.local[p.area], digest, limit)
	if errors.Is(err, storage.ErrCorrupt) || p.store.isLost(blobKey{p.area, digest}) {
		return p.ReadAll(ctx, digest, limit)
	}
	if errors.Is(err, storage.ErrNotFound) {
		return p.store.readRemote(ctx, p.area, digest, limit)
	}
	return b, err
}

// Publish makes an output readable for everybody: it is copied into the public area, on a majority.
func (p Part) Publish(ctx context.Context, digest task.Digest) error {
	b, err := p.store.In(Outputs).Open(ctx, digest)
	if err != nil {
		return fmt.Errorf("output %s: %w", digest.Short(), err)
	}
	defer b.Close()
	return p.store.In(Public).Put(ctx, digest, b.Size(), io.NewSectionReader(b, 0, b.Size()))
}

// Part is one area of a Store.
type Part struct {
	store   *Store
	area    Area
	uploads bool
}

// In is an area of the store by itself.
func (s *Store) In(area Area) Part { return Part{store: s, area: area} }

// Uploads returns the Outputs area for uploads from hosts. Several hosts upload the same output, and each upload must take the
// same work (T3). So that work is kept to a majority of the nodes, and the others get a small output once, a moment later.
func (s *Store) Uploads() Part { return Part{store: s, area: Outputs, uploads: true} }

// EachOf calls fn for what this node itself has of some groups of small blobs.
func (p Part) EachOf(ctx context.Context, groups []uint64, fn func(task.Digest, []byte) error) error {
	if g, ok := p.store.local[p.area].(grouped); ok {
		return g.EachOf(ctx, groups, fn)
	}
	return nil
}

// Repair puts a peer's whole copy of a blob in the place of this node's, which is damaged or missing. One that a
// majority lacks is storage.ErrNotFound; ErrUnsure means that too few could be asked.
func (s *Store) Repair(ctx context.Context, area Area, digest task.Digest) error {
	ctx, err := s.stamped(ctx)
	if err != nil {
		return err
	}
	blob := blobKey{area, digest}
	err = s.fetch(ctx, blob, fetchOptions{replace: true})
	if errors.Is(err, storage.ErrNotFound) || errors.Is(err, ErrUnsure) {
		_ = s.noGoodCopy(blob, s.verify(ctx, blob)) // err says more
	}
	return err
}

// mending is a blob of this node's own that is fetched from a peer when it turns out to be damaged while it is read.
// Its reader does not notice.
type mending struct {
	fetch func(why error) (storage.Blob, error) // from a peer, into this node's store

	mu     sync.RWMutex
	blob   storage.Blob
	mended bool // once is enough: what is damaged again at once will be so for ever
}

// Size implements storage.Blob.
func (m *mending) Size() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.blob.Size()
}

// ReadAt implements storage.Blob.
func (m *mending) ReadAt(p []byte, off int64) (int, error) {
	m.mu.RLock()
	n, err := m.blob.ReadAt(p, off)
	m.mu.RUnlock()
	if !errors.Is(err, storage.ErrCorrupt) {
		return n, err
	}
	if err := m.mend(err); err != nil {
		return n, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.blob.ReadAt(p, off)
}

func (m *mending) mend(why error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mended {
		return nil
	}
	whole, err := m.fetch(why)
	if err != nil {
		return err
	}
	_ = m.blob.Close() // it was only read
	m.blob, m.mended = whole, true
	return nil
}

// Close implements storage.Blob.
func (m *mending) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.blob.Close()
}
