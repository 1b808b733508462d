// Package reserve keeps room on a disk for what is not blobs: a full disk must refuse uploads and nothing else.
//
// A Disk is asked before blobs are written; below its floor of free space it refuses with storage.ErrNoSpace, before
// any of the blob is read. What is on its way counts as written, but what is only announced does not: a longer blob
// takes room as its bytes come. Reading and deleting are never refused. The package starts no goroutine. It asks the
// operating system at every write, unless there was plenty just now.
package reserve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// eachBlob is what a blob takes of a disk beside its bytes, at most, about.
const eachBlob = 8 << 10

// Disk is a file system of which blobs leave a part free.
type Disk struct {
	floor int64
	free  func() (int64, error)
	taken atomic.Int64 // by blobs that are on their way
	ample atomic.Pointer[ample]
}

// No disk takes plenty, in bytes, within a moment: who asked that long ago and found it need not ask again. A small
// blob takes less time than the question.
const (
	plenty = 4 << 30
	moment = 100 * time.Millisecond
)

// ample is how much more than the floor was free at a time: more than plenty.
type ample struct {
	at   time.Time
	room int64
}

// NewDisk makes a disk that keeps floor bytes free; 0 means that it does not look. free tells how many bytes are.
func NewDisk(floor int64, free func() (int64, error)) *Disk {
	return &Disk{floor: floor, free: free}
}

// Floor is how many bytes are kept free.
func (d *Disk) Floor() int64 { return d.floor }

// Free is how many bytes there are, the floor among them.
func (d *Disk) Free() (int64, error) { return d.free() }

// Take refuses blobs that there is no room for, and sets room aside for others: for all bytes up to Piece, and no more.
// Whoever writes more takes the rest as it comes, as a Body does. release must be called when they are written, or not
// going to be.
func (d *Disk) Take(blobs int, bytes int64) (release func(), err error) {
	return d.take(blobs, bytes, min(bytes, Piece))
}

// take sets aside a part of the bytes that there must be room for.
func (d *Disk) take(blobs int, bytes, aside int64) (release func(), err error) {
	if d.floor <= 0 {
		return func() {}, nil
	}
	later := bytes - aside
	aside += int64(blobs) * eachBlob
	taken := d.taken.Add(aside) + later
	release = func() { d.taken.Add(-aside) }
	if a := d.ample.Load(); a != nil && time.Since(a.at) < moment && taken <= a.room-plenty {
		return release, nil
	}
	at := time.Now()
	free, err := d.free()
	if err != nil {
		release()
		return nil, err
	}
	room := free - d.floor
	if taken > room {
		release()
		return nil, fmt.Errorf("%w: the disk has %d MiB free, and %d MiB must stay in reserve; the operator needs to free up disk space",
			storage.ErrNoSpace, free>>20, d.floor>>20)
	}
	if room > plenty {
		d.ample.Store(&ample{at, room})
	}
	return release, nil
}

// Store is a store of blobs on a Disk.
type Store struct {
	storage.Blobs
	disk *Disk
}

var _ storage.Blobs = (*Store)(nil)

// NewStore puts a store under a disk's care.
func NewStore(inner storage.Blobs, disk *Disk) *Store { return &Store{inner, disk} }

// Put implements storage.Blobs.
func (s *Store) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if staged, ok := r.(storage.Staged); ok { // it has its room, unless it must be copied
		if err := s.Blobs.Put(ctx, digest, size, staged); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		r = staged.Reader
	}
	if size > Piece {
		return s.putLong(ctx, digest, size, r)
	}
	release, err := s.disk.Take(1, max(size, 0))
	if err != nil {
		return storage.About(digest, err)
	}
	defer release()
	return s.Blobs.Put(ctx, digest, size, r)
}

func (s *Store) putLong(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	body, err := NewBody(func(left int64) (func(), error) { return s.disk.Take(1, left) }, size, r)
	if err != nil {
		return storage.About(digest, err)
	}
	defer body.Release()
	err = s.Blobs.Put(ctx, digest, size, body)
	return cmp.Or(storage.About(digest, body.Refused()), err)
}

// PutBatch implements storage.Blobs.
func (s *Store) PutBatch(ctx context.Context, blobs []storage.Small) error {
	bytes := int64(storage.TotalSize(blobs))
	release, err := s.disk.take(len(blobs), bytes, bytes)
	if err != nil {
		return fmt.Errorf("batch of %d blobs: %w", len(blobs), err)
	}
	defer release()
	return s.Blobs.PutBatch(ctx, blobs)
}

// Piece is how much room a longer blob takes at a time, in bytes. A store holds as much of it in memory before it
// writes.
const Piece = storage.ChunkSize

// Body is a long blob on its way to a disk. It takes room for what has come of it, before its reader gets that: who
// announces a blob and does not send it keeps nobody else out. What was written takes none any more, since the disk has
// less free by then.
type Body struct {
	take    func(left int64) (release func(), err error)
	r       io.Reader
	left    int64     // bytes that were announced and have not come
	room    int64     // bytes that may still come before room is taken again
	held    [2]func() // gives back what was taken last, and before: that may not be written yet
	refused error
}

// NewBody makes a body of size bytes that r delivers, or refuses it at once if it would not fit now. take is Disk.Take,
// or like it; it is told of all that is to come. Release must be called in the end.
func NewBody(take func(left int64) (release func(), err error), size int64, r io.Reader) (*Body, error) {
	release, err := take(size + Piece) // one piece is held beside what is left
	if err != nil {
		return nil, err
	}
	release()
	return &Body{take: take, r: r, left: size}, nil
}

// Read implements io.Reader. It fails where the disk has become too full for the rest.
func (b *Body) Read(p []byte) (int, error) {
	if b.refused != nil {
		return 0, b.refused
	}
	n, err := b.r.Read(p[:min(len(p), Piece)])
	if int64(n) > b.room {
		b.give(1)
		b.held[1], b.held[0] = b.held[0], nil
		if b.held[0], b.refused = b.take(max(b.left, int64(n))); b.refused != nil {
			return 0, b.refused
		}
		b.room += Piece
	}
	b.room -= int64(n)
	b.left -= int64(n)
	return n, err
}

// Refused is why there was no room for the rest; nil: there was, so far. A store that was reading takes it for its
// sender's failure.
func (b *Body) Refused() error { return b.refused }

// Release gives back what is set aside.
func (b *Body) Release() {
	b.give(0)
	b.give(1)
}

func (b *Body) give(i int) {
	if b.held[i] != nil {
		b.held[i]()
		b.held[i] = nil
	}
}
