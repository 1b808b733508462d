package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Bounds on the bytes that all running calls of Put hold in memory.
const (
	// Beyond maxReceiving, a small blob goes to the disk as it arrives, and is read back for the peers. Slow senders can
	// use up only this part.
	maxReceiving = 64 << 20
	// Beyond maxInMemory, the peers fetch it like a large one.
	maxInMemory = 2 * maxReceiving
)

// Put stores a blob, read from r, on a majority. Small blobs are sent to the peers from memory, in batches. Peers fetch
// large ones from this node's disk.
func (p Part) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) (err error) {
	s, area := p.store, p.area
	defer func() {
		if err == nil {
			s.dropLoss(blobKey{area, digest})
		}
	}()
	ctx, err = s.stamped(ctx)
	if err != nil {
		return err
	}
	if s.shared(area, size) {
		return s.local[area].Put(ctx, digest, size, r)
	}
	if size >= 0 && size <= storage.MaxSmallSize && s.inMemory.Load() < maxReceiving {
		return s.putSmall(ctx, p, digest, size, r)
	}
	if err := s.local[area].Put(ctx, digest, size, r); err != nil {
		return err
	}
	load := payload{area: area, large: digest}
	if size <= storage.MaxSmallSize && s.inMemory.Load() < maxInMemory { // it need not queue behind large blobs
		s.inMemory.Add(size)
		defer s.inMemory.Add(-size)
		if load, err = payloadOf(ctx, blobKey{area, digest}, s.local[area].Open); err != nil {
			return err
		}
	}
	if err := s.replicate(ctx, replication{payload: load, stored: true}); err != nil {
		return fmt.Errorf("%s: %w", digest.Short(), err)
	}
	return nil
}

// putSmall reads a small blob into memory, and stores it on this node and on the peers at the same time.
func (s *Store) putSmall(ctx context.Context, to Part, digest task.Digest, size int64, r io.Reader) error {
	s.inMemory.Add(size)
	defer s.inMemory.Add(-size)
	blob, err := storage.ReadSmall(ctx, digest, size, r)
	if err != nil {
		return err
	}
	batch := []storage.Small{blob}
	copies := replication{payload: payload{area: to.area, blobs: batch}, stored: true}
	var rest []Peer
	if to.uploads {
		copies.deferRest = func(voters []Peer) { rest = voters }
	}
	replicated := make(chan error, 1)
	s.transfers.Go(func() { replicated <- s.replicate(ctx, copies) })
	if err := s.local[to.area].PutBatch(ctx, batch); err != nil {
		return err
	}
	if err := <-replicated; err != nil {
		return fmt.Errorf("%s: %w", digest.Short(), err)
	}
	s.sendLater(copies.payload, rest)
	return nil
}

// payloadOf returns the payload that copies a stored blob to a peer.
func payloadOf(ctx context.Context, blob blobKey, open func(context.Context, task.Digest) (storage.Blob, error)) (payload, error) {
	b, err := open(ctx, blob.digest)
	if err != nil {
		return payload{}, err
	}
	defer b.Close()
	if b.Size() > storage.MaxSmallSize {
		return payload{area: blob.area, large: blob.digest}, nil
	}
	small, err := storage.ReadSmall(ctx, blob.digest, b.Size(), io.NewSectionReader(b, 0, b.Size()))
	return payload{area: blob.area, blobs: []storage.Small{small}}, err
}

// PutBatch stores small blobs on a majority, at one cost for all of them and for those of other callers at the same
// time. It does not keep the bytes.
func (p Part) PutBatch(ctx context.Context, blobs []storage.Small) error {
	if len(blobs) == 0 {
		return nil
	}
	return p.store.groups[p.area].join(ctx, blobs, p.store.transfers.Go)
}

func (s *Store) putGroup(ctx context.Context, area Area, blobs []storage.Small) error {
	ctx, err := s.stamped(ctx)
	if err != nil {
		return err
	}
	if s.shared(area, 0) {
		return s.local[area].PutBatch(ctx, blobs)
	}
	pieces, count := s.split(area, blobs), len(blobs)
	replicate := func(stored bool) error {
		for _, r := range pieces {
			r.stored = stored
			if err := s.replicate(ctx, r); err != nil {
				return fmt.Errorf("%d blobs: %w", count, err)
			}
		}
		return nil
	}
	// This node's disk and the peers' work at the same time.
	replicated := make(chan error, 1)
	s.transfers.Go(func() { replicated <- replicate(true) })
	err = s.local[area].PutBatch(ctx, blobs)
	if errors.Is(err, storage.ErrNoSpace) && replicate(false) == nil {
		return nil // this node's disk is full, and the others are a majority
	}
	if err != nil {
		return err
	}
	return <-replicated
}

// split copies a batch into pieces that a peer takes in one request.
func (s *Store) split(area Area, blobs []storage.Small) (pieces []replication) {
	for part := range parts(blobs) {
		r := replication{payload: payload{area: area}}
		if slices.ContainsFunc(part, func(b storage.Small) bool { return b.Group == 0 }) {
			r.blobs = slices.Clone(part)
			detach(r.blobs, nil)
		} else {
			r.parcel, r.group = NewParcel(part), part[0].Group
			r.busy = s.parcels.note(len(part))
		}
		pieces = append(pieces, r)
	}
	return pieces
}
