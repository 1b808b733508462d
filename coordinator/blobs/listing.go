package blobs

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Listed is one blob that a node has.
type Listed = storage.Listed

// grouped is a store that knows what its blobs are kept for.
type grouped interface {
	ListGrouped(ctx context.Context, fn func(Listed) error) error
	HasIn(ctx context.Context, group uint64, digest task.Digest) (bool, error)
	EachOf(ctx context.Context, groups []uint64, fn func(task.Digest, []byte) error) error
}

// listLocal calls fn for all blobs of a store, in the order of Listed.Compare.
func listLocal(ctx context.Context, blobs storage.Blobs, fn func(Listed) error) error {
	if g, ok := blobs.(grouped); ok {
		return g.ListGrouped(ctx, fn)
	}
	return blobs.List(ctx, func(d task.Digest, size int64) error { return fn(Listed{Digest: d, Size: size}) })
}

// hasLocal reports whether a store has a blob for what it is kept for elsewhere.
func hasLocal(ctx context.Context, blobs storage.Blobs, l Listed) (bool, error) {
	if g, ok := blobs.(grouped); ok && l.Group != 0 {
		return g.HasIn(ctx, l.Group, l.Digest)
	}
	return blobs.Has(ctx, l.Digest)
}

// A list of a node's blobs is a row of entries of 48 bytes: a digest, the group, and the size in bytes (8 bytes each,
// big-endian; the size -1 where damage hides it), in the order of digests and then of groups. The last entry has the
// size -2, a digest of zeros, and for the group the number of the entries before it, so that a list that breaks off is
// not taken for a whole one.
const (
	listEntry = 48
	listEnd   = int64(-2)
)

// errList is wrapped by what is wrong with a list.
var errList = errors.New("list of blobs")

func appendListed(b []byte, l Listed) []byte {
	b = binary.BigEndian.AppendUint64(append(b, l.Digest[:]...), l.Group)
	return binary.BigEndian.AppendUint64(b, uint64(l.Size))
}

// writeList writes the list of a store's blobs.
func writeList(ctx context.Context, w io.Writer, blobs storage.Blobs) error {
	out := bufio.NewWriterSize(w, 64<<10)
	count := uint64(0)
	var entry [listEntry]byte
	err := listLocal(ctx, blobs, func(l Listed) error {
		count++
		_, err := out.Write(appendListed(entry[:0], l))
		return err
	})
	if err != nil {
		return err
	}
	if _, err := out.Write(appendListed(entry[:0], Listed{Group: count, Size: listEnd})); err != nil {
		return err
	}
	return out.Flush()
}

// readList calls fn for each entry of a list. It keeps one entry in memory, however long the list is.
func readList(r io.Reader, fn func(Listed) error) error {
	in := bufio.NewReaderSize(r, 64<<10)
	var entry [listEntry]byte
	var before Listed
	for count := uint64(0); ; count++ {
		if _, err := io.ReadFull(in, entry[:]); err != nil {
			return fmt.Errorf("%w: truncated after %d entries: %w", errList, count, err)
		}
		l := Listed{Digest: task.Digest(entry[:32]), Group: binary.BigEndian.Uint64(entry[32:]), Size: int64(binary.BigEndian.Uint64(entry[40:]))}
		switch {
		case l.Size == listEnd:
			if l.Group != count {
				return fmt.Errorf("%w: received %d of %d entries", errList, count, l.Group)
			}
			return nil
		case l.Size < storage.UnknownSize || l.Size > storage.MaxBlobSize:
			return fmt.Errorf("%w: blob %s has an invalid size of %d bytes", errList, l.Digest.Short(), l.Size)
		case count > 0 && l.Compare(before) <= 0:
			return fmt.Errorf("%w: blob %s is out of order", errList, l.Digest.Short())
		}
		before = l
		if err := fn(l); err != nil {
			return err
		}
	}
}

func serveList(w http.ResponseWriter, r *http.Request, local storage.Blobs) {
	w.Header().Set("Content-Type", "application/octet-stream")
	// The list has no write deadline: its reader pauses while it copies the blobs that it has read about, which can take
	// hours. TCP's keep-alive ends the list of a peer that has died.
	if err := writeList(r.Context(), w, local); err != nil {
		panic(http.ErrAbortHandler) // the reader sees that it is not whole
	}
}

// Bounds of what is copied in one message.
const (
	copyBlobs = 1024
	copyBytes = 4 << 20
)

// Copied counts what a node has copied. It may be read while that goes on.
type Copied struct{ Blobs, Bytes atomic.Int64 }

// Gathered says what Gather could not get.
type Gathered struct {
	Missed     int64 // blobs that peers listed but did not send
	Incomplete error // why a list or a copy broke off; nil: only damaged or deleted blobs were missed
}

// Gather copies to this node whatever its peers with a vote have and it lacks, at no more than rate bytes a second (0:
// as fast as it goes). An error means that this node could not keep what it got, or that no peer could be listed; what
// was copied stays, and the next Gather goes on from there.
func (s *Store) Gather(ctx context.Context, rate int64, done *Copied) (g Gathered, err error) {
	// What is copied counts as put now, not as put before this node had a clock.
	ctx, err = s.stamped(ctx)
	if err != nil {
		return g, err
	}
	peers, err := s.peers()
	if err != nil {
		return g, err
	}
	const self = "" // as if it alone had a vote
	l, err := s.level(ctx, Change{
		Self: self, Voters: map[task.NodeID]bool{self: true}, Peers: peers.Voters, Rate: rate, Unneeded: func(uint64) bool { return false },
	}, done)
	g.Missed = l.found.Short
	if err != nil {
		return g, err
	}
	failed := errors.Join(l.failed...)
	if len(l.silent) > 0 || l.cutOff {
		g.Incomplete = failed
	}
	if errors.Is(failed, storage.ErrNoSpace) || len(l.silent) > 0 && len(l.silent) == len(peers.Voters) {
		return g, failed
	}
	return g, nil
}
