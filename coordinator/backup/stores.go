package backup

import (
	"context"
	"errors"
	"io"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Stores are the blobs of one node.
type Stores struct{ Public, Outputs storage.Blobs }

func (s *Stores) of(a Area) storage.Blobs {
	if a == Public {
		return s.Public
	}
	return s.Outputs
}

// Filling is a Visitor that puts the blobs of a backup into the stores of a node. Flush ends it.
type Filling struct {
	Stores
	area  Area
	small []storage.Small
	bytes int
}

// fillBytes is how many bytes of small blobs are written with one sync.
const fillBytes = 8 << 20

// Small implements Visitor.
func (f *Filling) Small(ctx context.Context, a Area, b storage.Small) error {
	if a != f.area || f.bytes > fillBytes {
		if err := f.Flush(ctx); err != nil {
			return err
		}
	}
	f.area, f.bytes = a, f.bytes+len(b.Bytes)+64
	f.small = append(f.small, b)
	return nil
}

// Flush writes what is left.
func (f *Filling) Flush(ctx context.Context) error {
	if len(f.small) == 0 {
		return nil
	}
	err := f.of(f.area).PutBatch(ctx, f.small)
	f.small, f.bytes = nil, 0
	return err
}

// Large implements Visitor.
func (f *Filling) Large(ctx context.Context, a Area, d task.Digest, size int64, r io.Reader) error {
	return f.of(a).Put(ctx, d, size, r)
}

// Snapshot implements Visitor: the state was read before.
func (f *Filling) Snapshot(context.Context, uint64, int64, io.Reader) error { return nil }

// Lookup is a Library of one node's blobs that counts what is missing.
type Lookup struct {
	Stores
	Missing int64 // but for what is needed by nothing that goes on
	First   Needed
	Wrong   func(error) // is told of a blob that cannot be what it is needed for; nil: that ends the search
}

// Sealed implements Library.
func (*Lookup) Sealed(task.Digest) bool { return false }

// Complete implements Library.
func (*Lookup) Complete(task.Digest) error { return nil }

// Take implements Library.
func (s *Lookup) Take(ctx context.Context, needed []Needed) error {
	for _, n := range needed {
		ok, err := s.of(n.Area).Has(ctx, n.Digest)
		if err != nil {
			return err
		}
		if !ok {
			s.noteMissing(n)
		}
	}
	return nil
}

func (s *Lookup) noteMissing(n Needed) {
	if n.Spent {
		return
	}
	if s.Missing == 0 {
		s.First = n
	}
	s.Missing++
}

// maxNeeded bounds what Walk asks to read: a sheaf, or an index.
const maxNeeded = 4 << 30

// Open implements Library. A damaged blob is as good as none.
func (s *Lookup) Open(ctx context.Context, needed []Needed, fn func(int, []byte) error) error {
	for i, n := range needed {
		b, err := storage.ReadAll(ctx, s.of(n.Area), n.Digest, maxNeeded)
		if storage.IsMissingOrDamaged(err) {
			s.noteMissing(n)
			continue
		}
		if err != nil {
			return err
		}
		if err := s.judge(fn(i, b)); err != nil {
			return err
		}
	}
	return nil
}

// Read implements Library.
func (s *Lookup) Read(ctx context.Context, n Needed, fn func(io.Reader) error) error {
	b, err := s.of(n.Area).Open(ctx, n.Digest)
	if storage.IsMissingOrDamaged(err) {
		s.noteMissing(n)
		return nil
	}
	if err != nil {
		return err
	}
	defer b.Close()
	return s.judge(fn(io.NewSectionReader(b, 0, b.Size())))
}

// judge passes on what is wrong with a blob.
func (s *Lookup) judge(err error) error {
	if err == nil || s.Wrong == nil || errors.Is(err, context.Canceled) {
		return err
	}
	s.Wrong(err)
	return nil
}
