// Package tiered joins two stores into one: small blobs go to segments, where many share a file and an fsync, large
// ones to a store that keeps each by itself.
//
// A blob is looked for among the small ones first. The package starts no goroutine and keeps nothing of its own.
package tiered

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/segments"
	"github.com/sheafgrid/sheaf/task"
)

// Store is a store of small and large blobs. The caller closes both parts.
type Store struct {
	small *segments.Store
	large storage.Blobs
}

var _ storage.Blobs = (*Store)(nil)

// New joins two stores.
func New(small *segments.Store, large storage.Blobs) *Store { return &Store{small, large} }

// Put implements storage.Blobs.
func (s *Store) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if size < 0 || size > segments.MaxBlobSize {
		return s.large.Put(ctx, digest, size, r)
	}
	blob, err := storage.ReadSmall(ctx, digest, size, r)
	if err != nil {
		return err
	}
	return s.small.Put(ctx, []storage.Small{blob})
}

// PutBatch implements storage.Blobs.
func (s *Store) PutBatch(ctx context.Context, blobs []storage.Small) error {
	if err := storage.CheckBatch(blobs, storage.MaxSmallSize); err != nil {
		return err
	}
	small, large := Split(blobs)
	if err := s.small.Put(ctx, small); err != nil || len(large) == 0 {
		return err
	}
	return s.large.PutBatch(ctx, large)
}

// Split separates the blobs that fit into segments from the others. A batch without large blobs is not copied.
func Split(blobs []storage.Small) (small, large []storage.Small) {
	if !slices.ContainsFunc(blobs, isLarge) {
		return blobs, nil
	}
	for _, b := range blobs {
		if isLarge(b) {
			large = append(large, b)
		} else {
			small = append(small, b)
		}
	}
	return small, large
}

func isLarge(b storage.Small) bool { return len(b.Bytes) > segments.MaxBlobSize }

// Open implements storage.Blobs.
func (s *Store) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	b, err := s.small.Get(ctx, digest, segments.MaxBlobSize)
	switch {
	case err == nil:
		return storage.BytesBlob(b), nil
	case !errors.Is(err, storage.ErrNotFound):
		return nil, err
	}
	return s.large.Open(ctx, digest)
}

// Has implements storage.Blobs.
func (s *Store) Has(ctx context.Context, digest task.Digest) (bool, error) {
	if ok, err := s.small.Has(ctx, digest); ok || err != nil {
		return ok, err
	}
	return s.large.Has(ctx, digest)
}

// Delete implements storage.Blobs. It also takes a step towards getting the room of dropped small blobs back.
func (s *Store) Delete(ctx context.Context, digest task.Digest) error {
	err := s.small.Drop(ctx, []task.Digest{digest})
	if err == nil {
		_, err = s.small.Compact(ctx)
	}
	return errors.Join(err, s.large.Delete(ctx, digest))
}

// List implements storage.Blobs. It holds the digests of all small blobs in memory meanwhile.
func (s *Store) List(ctx context.Context, fn func(task.Digest, int64) error) error {
	var last task.Digest
	told := false
	return s.ListGrouped(ctx, func(l storage.Listed) error {
		if told && l.Digest == last {
			return nil // it is in several groups, or in both parts
		}
		last, told = l.Digest, true
		return fn(l.Digest, l.Size)
	})
}

// ListGrouped calls fn for every blob of every group, in the order of digests and then of groups. Large ones stand
// alone, in group 0. It holds the names of all small blobs in memory meanwhile.
func (s *Store) ListGrouped(ctx context.Context, fn func(storage.Listed) error) error {
	var small []storage.Listed
	err := s.small.Each(ctx, func(l storage.Listed) error {
		small = append(small, l)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(small, storage.Listed.Compare)
	small = slices.CompactFunc(small, func(a, b storage.Listed) bool { return a.Compare(b) == 0 })
	err = s.large.List(ctx, func(d task.Digest, size int64) error {
		own := storage.Listed{Digest: d, Size: size}
		for len(small) > 0 && small[0].Compare(own) <= 0 {
			next := small[0]
			small = small[1:]
			if next.Compare(own) == 0 {
				continue // it is in both; the other one is told
			}
			if err := fn(next); err != nil {
				return err
			}
		}
		return fn(own)
	})
	for ; err == nil && len(small) > 0; small = small[1:] {
		err = fn(small[0])
	}
	return err
}

// HasIn reports whether a blob is there as one of a group. A large one is in none, and there for all.
func (s *Store) HasIn(ctx context.Context, group uint64, digest task.Digest) (bool, error) {
	if ok, err := s.small.HasIn(ctx, group, digest); ok || err != nil {
		return ok, err
	}
	return s.large.Has(ctx, digest)
}

// Usage implements storage.Blobs: the sum of both parts.
func (s *Store) Usage(ctx context.Context) (storage.Usage, error) {
	u, err := s.large.Usage(ctx)
	small := s.small.Usage()
	return storage.Usage{Blobs: u.Blobs + small.Blobs, Bytes: u.Bytes + small.Bytes, Quota: u.Quota + small.Quota}, err
}
