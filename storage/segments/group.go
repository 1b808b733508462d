package segments

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// Groups are the groups of which there are blobs, in their order.
func (s *Store) Groups() []uint64 {
	groups := s.groups()
	slices.Sort(groups)
	return groups
}

// groups are the same in no order.
func (s *Store) groups() []uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	groups := make([]uint64, 0, len(s.index.groups))
	for g := range s.index.groups {
		if g != 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// DropGroup forgets all blobs of a group, at once and without reading them. Nothing of that is written down: after the
// next Open the group is there again, as far as its segments still are, and has to be dropped again. Segments of which
// nothing is needed any more are deleted.
func (s *Store) DropGroup(ctx context.Context, group uint64) error {
	return s.forget(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for number, c := range s.index.drop(group) {
			s.segment(number).loseMany(c)
		}
	})
}

// window is how much EachOf reads at once, in bytes: more than any record has.
const window = 1 << 20

// EachOf calls fn for each blob of some groups that can be read, in the order in which they stand on the disk. The
// bytes are fn's until it returns, and fn must not use the store. A blob that is damaged is passed over, and so is one
// that Compact moves meanwhile; one that was put twice may come twice.
func (s *Store) EachOf(ctx context.Context, groups []uint64, fn func(digest task.Digest, body []byte) error) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	var places []uint64
	s.mu.RLock()
	for _, group := range groups {
		places = s.index.appendPlaces(places, group)
	}
	s.mu.RUnlock()
	slices.Sort(places)
	for len(places) > 0 {
		n := 1
		for n < len(places) && places[n]>>32 == places[0]>>32 {
			n++
		}
		if err := s.eachAt(ctx, places[:n], groups, fn); err != nil {
			return err
		}
		places = places[n:]
	}
	return nil
}

// eachAt reads records of one segment, in windows. A place is the segment's number, in the upper 32 bits, and the
// offset.
func (s *Store) eachAt(ctx context.Context, places, groups []uint64, fn func(task.Digest, []byte) error) error {
	g, size := s.acquire(uint32(places[0] >> 32))
	if g == nil {
		return nil
	}
	defer g.leave()
	whole := s.windows.Get().(*[window]byte)
	defer s.windows.Put(whole)
	var buf []byte // the part of the segment that was read last
	var base int64 // where it begins
	for _, p := range places {
		if err := ctx.Err(); err != nil {
			return s.use.About(err)
		}
		at := location{segment: g.number, offset: uint32(p)}
		offset := int64(at.offset)
		h, body := recordAt(buf, base, at)
		if body == nil && (offset != base || len(buf) == 0) {
			read, err := folder.ReadUpTo(g.file, whole[:min(window, size)], offset)
			if err != nil {
				return fmt.Errorf("segments %s: %s: %w", s.config.Path, segmentName(g.number), err)
			}
			buf, base = read, offset
			h, body = recordAt(buf, base, at)
		}
		if body == nil || !slices.Contains(groups, h.group) || !h.matches(body) {
			continue
		}
		if err := fn(h.digest, body); err != nil {
			return err
		}
	}
	return nil
}

// recordAt returns the record at a location if all of it is in buf, which begins at base in the segment. Otherwise the
// body is nil.
func recordAt(buf []byte, base int64, at location) (h recordHeader, body []byte) {
	from, have := int64(at.offset)-base, int64(len(buf))
	if from < 0 || from+recordHeaderSize > have {
		return h, nil
	}
	h, ok := parseHeader(buf[from:have], at)
	if !ok || from+h.size() > have {
		return h, nil
	}
	return h, buf[from+recordHeaderSize : from+h.size()]
}

// dropAtOnce is how many blobs Drop forgets before it lets others write.
const dropAtOnce = 4096

// Drop forgets blobs that stand alone; those that are not there are no error. Segments of which nothing is needed any
// more are deleted at once, but for the newest; for the rest of the room, call Compact. Drop waits for no fsync but
// those of deletions: a power cut soon afterwards can bring blobs back. It works on a full disk. After an error some
// are forgotten and some are not.
func (s *Store) Drop(ctx context.Context, digests []task.Digest) error {
	if err := s.use.EnterWrite(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	for some := range slices.Chunk(digests, dropAtOnce) {
		if err := ctx.Err(); err != nil {
			return s.use.About(err)
		}
		err := s.inTurn(func() ([]*segment, error) {
			for _, d := range some {
				if at, ok := s.unindex(d); ok {
					s.pending = append(s.pending, at)
				}
			}
			return s.takeSpent(false), nil
		})
		if err != nil {
			return s.use.About(err)
		}
	}
	// Notes are written last: by now most of the segments that they would be about are gone.
	return s.use.About(s.inTurn(func() ([]*segment, error) { return nil, s.flushNotes() }))
}

// unindex forgets where a blob is that stands alone, and tells it. The caller holds turn.
func (s *Store) unindex(d task.Digest) (at location, ok bool) {
	var b [recordHeaderSize]byte
	m, ok, _ := s.locate(name{digest: d}, b[:]) // one that cannot be read is forgotten too
	if !ok {
		return at, false
	}
	s.mu.Lock()
	s.index.remove(0, s.index.key(name{digest: d}), m.at, m.size())
	m.segment.lose(m.size())
	s.mu.Unlock()
	m.segment.leave()
	return m.at, true
}

// size is that of the record, 0 where damage hides it.
func (m *match) size() int64 {
	if m.blurred {
		return 0
	}
	return m.header.size()
}

// EachAlone is Each for the blobs that stand alone. It reads their headers and nothing else, however much stands in
// groups between them. What Compact moves meanwhile may be passed over.
func (s *Store) EachAlone(ctx context.Context, fn func(digest task.Digest, size int64) error) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	for n, p := range s.placesAlone() {
		if n%eachSlice == eachSlice-1 {
			if ctx.Err() != nil {
				return s.use.About(ctx.Err())
			}
			time.Sleep(eachRest)
		}
		h, ok, err := s.aloneAt(location{segment: uint32(p >> 32), offset: uint32(p)})
		if err != nil {
			return s.use.About(err)
		}
		if !ok {
			continue
		}
		if err := fn(h.digest, int64(h.length)); err != nil {
			return err
		}
	}
	return nil
}

// placesAlone are the places of the blobs that stand alone, in the order in which they stand on the disk. There may be
// millions: writers wait for one table at a time.
func (s *Store) placesAlone() (places []uint64) {
	for i, more := 0, true; more; i++ {
		s.mu.RLock()
		alone := s.index.groups[0]
		more = alone != nil && i < len(alone.tables)
		if more {
			places = alone.tables[i].appendPlaces(places)
		}
		s.mu.RUnlock()
	}
	slices.Sort(places)
	return places
}

// aloneAt reads the header at a place, and reports whether a blob that stands alone is still there.
func (s *Store) aloneAt(at location) (h recordHeader, ok bool, err error) {
	g, _ := s.acquire(at.segment)
	if g == nil {
		return h, false, nil
	}
	defer g.leave()
	b, err := folder.ReadUpTo(g.file, make([]byte, recordHeaderSize), int64(at.offset))
	if err != nil {
		return h, false, fmt.Errorf("%s: %w", segmentName(g.number), err)
	}
	h, ok = parseHeader(b, at)
	return h, ok && s.isIndexed(name{digest: h.digest}, at), nil
}

// Forget drops a blob that stands alone as DropGroup drops a group: at once, and without a note. After the next Open it
// is there again, as far as its segment still is. So however many are dropped, nothing is written for it, and no note
// about them has to be carried along.
func (s *Store) Forget(ctx context.Context, digest task.Digest) error {
	return s.forget(ctx, func() { s.unindex(digest) })
}

// forget calls unindex while nobody else writes, and then deletes the segments that are no longer needed.
func (s *Store) forget(ctx context.Context, unindex func()) error {
	if err := s.use.EnterWrite(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	return s.use.About(s.inTurn(func() ([]*segment, error) {
		unindex()
		return s.takeSpent(false), nil
	}))
}
