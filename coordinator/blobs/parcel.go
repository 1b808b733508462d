package blobs

import (
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/storage"
)

// Parcel is an encoded batch of small blobs.
type Parcel struct{ bytes []byte }

// NewParcel encodes blobs, and keeps nothing of them.
func NewParcel(blobs []storage.Small) *Parcel {
	p := &Parcel{}
	p.encode(blobs)
	return p
}

// encode replaces the parcel's contents, reusing its memory.
func (p *Parcel) encode(blobs []storage.Small) {
	room := slices.Grow(p.bytes[:0], blobOverhead+encodedSize(blobs))
	p.bytes = wire.AppendSealed(room, frameBatch, &batch{Blobs: blobs})
}

// encodedSize returns an upper bound on the bytes that blobs take in a parcel.
func encodedSize(blobs []storage.Small) int {
	return storage.TotalSize(blobs) + len(blobs)*blobOverhead
}

// parts cuts a batch into pieces that a peer takes in one message.
func parts(blobs []storage.Small) iter.Seq[[]storage.Small] {
	return func(yield func([]storage.Small) bool) {
		for len(blobs) > 0 {
			n, size := 0, 0
			for n < len(blobs) && (n == 0 || size+len(blobs[n].Bytes)+blobOverhead <= maxBatch/2) {
				size += len(blobs[n].Bytes) + blobOverhead
				n++
			}
			if !yield(blobs[:n]) {
				return
			}
			blobs = blobs[n:]
		}
	}
}
