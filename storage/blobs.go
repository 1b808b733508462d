// Package storage says what a store of blobs is: a blob is an immutable string of bytes, named by its SHA-256.
//
// It holds the interface, Blobs, with its promises, the errors and the limits that every store shares, and Body, which
// checks a blob on its way in. The stores are in the packages below: dir for large blobs, segments for small ones, s3
// for a bucket, and tiered, which joins two of them. Package storagetest in lab holds the tests that all pass.
//
// It does no I/O of its own, starts no goroutine, and never looks into what the bytes mean.
package storage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Blobs is a store of blobs. All its methods may be called at the same time from anywhere, also from the function given
// to List.
//
// Errors wrap the sentinels of this package where they apply. Any other error means that the store itself failed (a
// disk, a network): what a failed Put leaves is then unknown until it is repeated, and whoever answers for the disk
// should stop.
type Blobs interface {
	// Put stores the size bytes that r delivers under their digest. When it returns nil they are durable. It reads r to
	// its end, also when the blob is there already, and then too takes the same time and gives the same answer, so that
	// a sender learns nothing about who sent it before (T3); a stored copy that was damaged is whole again afterwards.
	//
	// A size beyond the store's limit is ErrTooLarge and a store without room ErrNoSpace, both before r is read where
	// that can be known. Bytes that are fewer or more than size or have another digest are ErrMismatch. An error of r
	// is ErrSource and wraps it. In each of these cases nothing was stored and everything else is as before. Nobody
	// ever sees a part of a blob, or a blob that a power cut could still take back.
	//
	// Put looks at ctx between reads; it cannot interrupt r itself. It keeps little more than ChunkSize bytes in
	// memory, whatever the size.
	Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error

	// PutBatch stores many small blobs and makes them durable together, as cheaply as the store can. It checks all of
	// them first: if any is ErrTooLarge (MaxSmallSize) or ErrMismatch, none is stored. After any other error some may
	// have been stored and the batch should be repeated. The same blob may be in a batch twice. It does not keep or
	// change the bytes.
	PutBatch(ctx context.Context, blobs []Small) error

	// Open returns a blob for reading; the caller closes it. A blob that is not there is ErrNotFound, one whose stored
	// form is damaged ErrCorrupt.
	Open(ctx context.Context, digest task.Digest) (Blob, error)

	// Has reports whether a blob is there. It does not read its bytes, so they may still turn out to be damaged.
	Has(ctx context.Context, digest task.Digest) (bool, error)

	// Delete removes a blob; one that is not there is no error. A power cut soon afterwards can bring the blob back.
	// Reading a Blob that was opened before goes on, or fails with ErrNotFound.
	Delete(ctx context.Context, digest task.Digest) error

	// List calls fn for every blob, in the order of their digests, on the caller's goroutine. An error of fn ends it
	// and is returned as it is. The size is UnknownSize where damage hides it. What is put or deleted meanwhile may be
	// listed or not.
	List(ctx context.Context, fn func(digest task.Digest, size int64) error) error

	// Usage tells what the store holds.
	Usage(ctx context.Context) (Usage, error)
}

// Blob is one stored blob, open for reading.
//
// ReadAt returns bytes that were checked against their checksum, or none: a range that touches damage is ErrCorrupt. It
// may be called from several goroutines at once. That the parts belong to the digest they were asked for under is only
// sure after all of them were read and hashed, as ReadAll does.
type Blob interface {
	io.ReaderAt
	io.Closer

	// Size is the number of bytes of the blob.
	Size() int64
}

// Small is a blob of at most MaxSmallSize bytes, in memory. Its bytes must not change while it is in use.
type Small struct {
	Digest task.Digest `msgpack:"d"`
	Bytes  []byte      `msgpack:"b,omitempty"`
	Group  uint64      `msgpack:"g,omitempty"` // what it is needed for, where the store keeps such (storage/segments); 0: it stands alone

	proven bool // the bytes have this digest
}

// SmallOf is the blob that some bytes are.
func SmallOf(b []byte) Small { return Small{Digest: task.Sum(b), Bytes: b, proven: true} }

// TotalSize returns the number of bytes in a batch.
func TotalSize(blobs []Small) (size int) {
	for i := range blobs {
		size += len(blobs[i].Bytes)
	}
	return size
}

// Listed is one blob in the list of a store that has groups.
type Listed struct {
	Digest task.Digest
	Group  uint64 // what the store keeps it for (Small.Group); it may have it for several
	Size   int64  // in bytes; UnknownSize where damage hides it
}

// Compare orders a list by digests, and then by groups.
func (a Listed) Compare(b Listed) int {
	return cmp.Or(bytes.Compare(a.Digest[:], b.Digest[:]), cmp.Compare(a.Group, b.Group))
}

// Usage tells what a store holds.
type Usage struct {
	Blobs int64 // how many
	Bytes int64 // what they take of the store's space, after compression and with all overhead
	Quota int64 // what Bytes may not exceed; 0 where there is no limit
}

// What a store answers. Each error that wraps one of these names the blob.
var (
	// ErrNotFound: the store does not have the blob.
	ErrNotFound = errors.New("blob not found")

	// ErrCorrupt: what is stored fails its checksum. The blob is lost here and must come from elsewhere; a Put of it
	// mends it.
	ErrCorrupt = errors.New("stored blob is damaged")

	// ErrMismatch: the bytes given are not those that the size and the digest promise. The sender is at fault.
	ErrMismatch = errors.New("bytes do not match their digest")

	// ErrTooLarge: the blob is larger than the store, or the caller, accepts.
	ErrTooLarge = errors.New("blob is too large")

	// ErrNoSpace: the disk is full or the quota used up. It passes when blobs are deleted; reading goes on meanwhile.
	ErrNoSpace = errors.New("no space left for blobs")

	// ErrUnavailable: the store is elsewhere and does not answer, or refuses to. It may pass; nothing that was stored
	// is lost.
	ErrUnavailable = errors.New("blob storage is unavailable")

	// ErrSource: the reader given to Put failed. The store is not at fault.
	ErrSource = errors.New("blob could not be read from its source")
)

const (
	// ChunkSize is how many bytes of a blob are compressed and checked together. Reading less than a chunk costs as
	// much as reading the chunk.
	ChunkSize = 1 << 20

	// SyncEvery is how many bytes of a large file are written between two syncs. One sync of gigabytes would look like a
	// disk that hangs, and hold up the log.
	SyncEvery = 32 << 20

	// MaxBlobSize bounds every blob of every store, in bytes.
	MaxBlobSize = task.MaxInputSize

	// MaxSmallSize bounds a blob in PutBatch, in bytes.
	MaxSmallSize = ChunkSize

	// UnknownSize stands for the size of a blob whose stored form is damaged.
	UnknownSize = int64(-1)
)

// About adds the name of a blob to an error. It returns nil for nil.
func About(digest task.Digest, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("blob %s: %w", digest, err)
}

// IsMissingOrDamaged reports whether err says that a store has no intact copy of a blob.
func IsMissingOrDamaged(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt)
}

// CheckSize refuses a size that is beyond limit bytes (ErrTooLarge) or negative (ErrMismatch).
func CheckSize(digest task.Digest, size, limit int64) error {
	if size < 0 {
		return fmt.Errorf("blob %s: invalid size %d: %w", digest, size, ErrMismatch)
	}
	if size > limit {
		return fmt.Errorf("blob %s: %d bytes exceeds the limit of %d: %w", digest, size, limit, ErrTooLarge)
	}
	return nil
}

// CheckBatch refuses a batch in which a blob is too large or does not have the digest it is given under. It notes in
// the batch which do: a blob on its way through several stores is hashed once.
func CheckBatch(blobs []Small, limit int64) error {
	for i := range blobs {
		b := &blobs[i]
		if err := CheckSize(b.Digest, int64(len(b.Bytes)), min(limit, MaxSmallSize)); err != nil {
			return err
		}
		if b.proven {
			continue
		}
		if got := task.Sum(b.Bytes); got != b.Digest {
			return fmt.Errorf("blob %s: the %d bytes given have digest %s: %w", b.Digest, len(b.Bytes), got, ErrMismatch)
		}
		b.proven = true
	}
	return nil
}

// Distinct returns a copy of a batch that has only the first blob with each digest.
func Distinct(blobs []Small) []Small {
	seen := make(map[task.Digest]bool, len(blobs))
	once := make([]Small, 0, len(blobs))
	for _, b := range blobs {
		if !seen[b.Digest] {
			seen[b.Digest] = true
			once = append(once, b)
		}
	}
	return once
}

// Shared is a store that several nodes use at the same time. None of them can keep the others from putting, or from
// beginning to need, what it is about to delete; a blob therefore goes in two steps. First it is put aside: listed no
// more, and found by whoever asks for it all the same, which brings it back. Long afterwards, what is still aside is
// dropped.
type Shared interface {
	Blobs

	// PutAside takes a blob out of List and Usage; the stamp, not negative, says when. One that is not there is no
	// error. Open, Has and reading go on as though nothing had happened: they bring it back. may is called once the
	// blob is safe aside; its error ends the call, is returned as it is, and leaves the blob in its place, too.
	// Whatever happens to this process or to the network, the blob's place is emptied within AsideWithin of the call of
	// may, or not at all.
	PutAside(ctx context.Context, digest task.Digest, stamp int64, may func() error) error

	// InPlace is Has that brings nothing back.
	InPlace(ctx context.Context, digest task.Digest) (bool, error)

	// ListAside calls fn for what was put aside, in the order of digests and then of stamps, on the caller's goroutine.
	// That of a blob which was brought back is still among it. An error of fn ends it and is returned as it is.
	ListAside(ctx context.Context, fn func(Aside) error) error

	// DropAside deletes what was put aside. What is not there is no error. A blob that was brought back, or put again,
	// stays. Delete, on the other hand, does not reach what is aside.
	DropAside(ctx context.Context, a Aside) error

	// ListUnfinished calls fn for what is left of uploads that have not ended. An error of fn ends it and is returned
	// as it is.
	ListUnfinished(ctx context.Context, fn func(Unfinished) error) error

	// DropUnfinished ends an upload that was listed: whoever still sends it begins again. One that is not there is no
	// error.
	DropUnfinished(ctx context.Context, u Unfinished) error
}

// AsideWithin is how late a removal that was allowed may still happen.
const AsideWithin = 30 * time.Minute

// Aside is a blob that was put aside.
type Aside struct {
	Digest task.Digest
	Stamp  int64 // that PutAside was given
	Size   int64
}

// Unfinished is an upload that has not ended.
type Unfinished struct {
	Name  string // of its own, for the store
	State string // another one when the upload went on
}
