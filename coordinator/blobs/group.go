package blobs

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/storage"
)

// maxGroup bounds what goes to the disks and to the peers together, in bytes.
const maxGroup = maxBatch / 2

// apart is how long after the last round the next one begins, at the soonest: for fewer, larger ones. What comes to an
// idle node does not wait.
const apart = 4 * time.Millisecond

// groups joins batches that come at the same time: while one is on its way to the disks of a majority, the others wait,
// and then go together. Each of them alone would cost an fsync and a message on every node.
type groups struct {
	put func(context.Context, []storage.Small) error // keeps nothing of the blobs, unless it fails

	mu      sync.Mutex
	waiting []*joined
	running bool

	// Used by the round that runs.
	recent recent
	room   []storage.Small // what it stores; the next one works in the same memory
	bytes  []byte          // their contents
	last   time.Time       // when it began
}

// maxSpare bounds the contents for which there is room all the time, in bytes.
const maxSpare = 1 << 20

// joined is one caller's batch.
type joined struct {
	blobs []storage.Small
	bytes int
	done  chan error
}

// join stores a batch with whatever else comes. Nobody uses the bytes when it has returned. background runs a function
// on a goroutine that the owner waits for.
func (g *groups) join(ctx context.Context, blobs []storage.Small, background func(func())) error {
	// What one caller got wrong must not be the others' failure.
	if err := storage.CheckBatch(blobs, storage.MaxSmallSize); err != nil {
		return err
	}
	j := &joined{blobs: blobs, bytes: encodedSize(blobs), done: make(chan error, 1)}
	g.mu.Lock()
	g.waiting = append(g.waiting, j)
	lead := !g.running
	g.running = true
	g.mu.Unlock()
	if lead {
		// What goes together is not for this caller alone: his going away must not stop it.
		g.round(context.WithoutCancel(ctx), background)
	}
	select {
	case err := <-j.done:
		return err
	case <-ctx.Done():
		g.mu.Lock()
		defer g.mu.Unlock()
		g.waiting = slices.DeleteFunc(g.waiting, func(other *joined) bool { return other == j })
		return fmt.Errorf("%d blobs: %w: %w", len(blobs), ErrNoMajority, ctx.Err())
	}
}

// round stores what waits, and sees to it that what came meanwhile is stored next: by another goroutine, since this
// one's caller has its answer.
func (g *groups) round(ctx context.Context, background func(func())) {
	time.Sleep(apart - time.Since(g.last))
	group, all := g.take()
	if len(group) == 0 {
		return
	}
	g.last = time.Now()
	err := g.put(ctx, all)
	if err != nil {
		g.recent.forget()
	}
	if err != nil || cap(g.bytes) > maxSpare {
		g.room, g.bytes = nil, nil
	}
	for _, j := range group {
		j.done <- err
	}
	background(func() { g.round(ctx, background) })
}

// take removes what goes together, and notes when nothing waits. all is what of it has to be stored: a copy, since a
// caller who goes away takes his bytes with him.
func (g *groups) take() (group []*joined, all []storage.Small) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, size := 0, 0
	for n < len(g.waiting) && (n == 0 || size+g.waiting[n].bytes <= maxGroup) {
		size += g.waiting[n].bytes
		n++
	}
	group, g.waiting = g.waiting[:n:n], g.waiting[n:]
	g.running = n > 0
	g.room = g.recent.without(group, g.room[:0])
	g.bytes = detach(g.room, g.bytes[:0])
	return group, g.room
}

// detach has blobs refer to copies of their contents, which it makes in room and returns.
func detach(blobs []storage.Small, room []byte) []byte {
	room = slices.Grow(room, storage.TotalSize(blobs))
	for i := range blobs {
		room = append(room, blobs[i].Bytes...)
		blobs[i].Bytes = room[len(room)-len(blobs[i].Bytes):]
	}
	return room
}

// recent remembers blobs that were stored on a majority a moment ago. Hosts that are given the same task return the
// same bytes, often at the same time: half of what comes is there already.
//
// It remembers blobs that belong to a group only, which nobody deletes before they are packed. A blob has one place,
// which it shares with others; the one that came last is there.
type recent struct {
	places []recentName // nil before the first
}

// recentName is 128 bits of a digest, with the group: nobody can find another blob with the same.
type recentName struct{ high, low uint64 }

const recentPlaces = 32 << 10

func nameOf(b *storage.Small) recentName {
	return recentName{
		high: binary.LittleEndian.Uint64(b.Digest[:]) ^ b.Group*0x9e3779b97f4a7c15,
		low:  binary.LittleEndian.Uint64(b.Digest[8:]) ^ b.Group,
	}
}

// without appends to kept the blobs of some batches that have to be stored, each once, and remembers them: where they
// cannot be stored, forget must be called. What would take no time if nothing were left is stored again: a host must
// not see by the clock that another one has returned the same (T3).
func (r *recent) without(batches []*joined, kept []storage.Small) []storage.Small {
	if r.places == nil {
		r.places = make([]recentName, recentPlaces)
	}
	count := 0
	for _, j := range batches {
		count += len(j.blobs)
	}
	kept = slices.Grow(kept, count)
	for _, j := range batches {
		for i := range j.blobs {
			if j.blobs[i].Group != 0 {
				n := nameOf(&j.blobs[i])
				place := &r.places[n.low%recentPlaces]
				if *place == n {
					continue
				}
				*place = n
			}
			kept = append(kept, j.blobs[i])
		}
	}
	if len(kept) == 0 {
		for _, j := range batches {
			kept = append(kept, j.blobs...)
		}
	}
	return kept
}

// forget forgets everything.
func (r *recent) forget() { clear(r.places) }
