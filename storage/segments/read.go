package segments

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// firstRead is how much of a record Get reads at once: most records are shorter.
const firstRead = 512

// match is the record of a blob that was looked up.
type match struct {
	at      location
	segment *segment // whoever gets a match must leave it
	header  recordHeader
	read    []byte // the front of the record
	blurred bool   // damage hides the header; the index says it is this blob
}

// locate finds the record of a blob of a group. It reads as much of it as fits into buf, at least a header. An error is
// one of the disk, and ok is true with it.
func (s *Store) locate(n name, buf []byte) (m match, ok bool, err error) {
	var room [2]location
	var held [2]*segment
	key := s.index.key(n)
	s.mu.RLock()
	places, segments := s.index.find(room[:0], n.group, key), held[:0]
	for _, at := range places {
		g := s.segment(at.segment)
		g.users.Add(1)
		segments = append(segments, g)
	}
	s.mu.RUnlock()
	for i, at := range places {
		g := segments[i]
		read, readErr := g.file.ReadAt(buf, int64(at.offset))
		h, whole := parseHeader(buf[:read], at)
		if errors.Is(readErr, io.EOF) || whole && int64(read) >= h.size() {
			readErr = nil // an error behind the record is another's
		}
		switch {
		case ok && !m.blurred, whole && h.name() != n, ok && !whole:
			g.leave()
			continue
		case ok:
			m.segment.leave()
		}
		m = match{at: at, segment: g, header: h, read: buf[:read], blurred: !whole}
		ok, err = true, readErr
	}
	return m, ok, err
}

// locateAnywhere finds a blob whatever it was put under: alone, or in any group.
func (s *Store) locateAnywhere(digest task.Digest, buf []byte) (m match, ok bool, err error) {
	if m, ok, err = s.locate(name{digest: digest}, buf); ok && !m.blurred {
		return m, ok, err
	}
	for _, group := range s.groups() {
		other, found, e := s.locate(name{group, digest}, buf)
		if !found {
			continue
		}
		if ok {
			m.segment.leave()
		}
		m, ok, err = other, true, e
		if !m.blurred {
			break
		}
	}
	return m, ok, err
}

// Get returns a blob of limit bytes at most, after comparing it with its digest. One that is not there is
// storage.ErrNotFound, a larger one storage.ErrTooLarge, one of which no copy is whole storage.ErrCorrupt. The caller
// owns the bytes.
func (s *Store) Get(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	if err := s.use.Enter(ctx); err != nil {
		return nil, err
	}
	defer s.use.Leave()
	m, ok, err := s.locateAnywhere(digest, make([]byte, firstRead))
	if !ok {
		return nil, fmt.Errorf("blob %s: %w", digest, storage.ErrNotFound)
	}
	body, err := m.checked(digest, limit, err)
	m.segment.leave()
	if errors.Is(err, storage.ErrCorrupt) {
		for _, group := range append(s.groups(), 0) {
			if other, ok := s.intact(name{group, digest}, limit); ok {
				return other, nil
			}
		}
	}
	return body, err
}

// intact returns the bytes of a blob in one group, and false if that copy is missing, damaged or larger than limit.
func (s *Store) intact(n name, limit int64) ([]byte, bool) {
	m, ok, err := s.locate(n, make([]byte, firstRead))
	if !ok {
		return nil, false
	}
	defer m.segment.leave()
	body, err := m.checked(n.digest, limit, err)
	return body, err == nil
}

// checked returns the bytes of a blob that was looked up, with an error or none, after comparing them with its digest.
func (m *match) checked(digest task.Digest, limit int64, err error) ([]byte, error) {
	if err != nil {
		return nil, folder.ReadError(digest, err)
	}
	if m.blurred {
		return nil, m.corrupt(digest, "invalid header")
	}
	if err := storage.CheckSize(digest, int64(m.header.length), limit); err != nil {
		return nil, err
	}
	body, err := m.body()
	if err != nil {
		return nil, folder.ReadError(digest, err)
	}
	if got := task.Sum(body); got != digest {
		return nil, m.corrupt(digest, fmt.Sprintf("its %d bytes have digest %s", len(body), got))
	}
	return body, nil
}

// body returns the bytes of a record, fewer where its file ends.
func (m *match) body() ([]byte, error) {
	end := int(m.header.size())
	if end <= len(m.read) {
		return m.read[recordHeaderSize:end:end], nil
	}
	body := make([]byte, m.header.length)
	done := copy(body, m.read[recordHeaderSize:])
	rest, err := folder.ReadUpTo(m.segment.file, body[done:], int64(m.at.offset)+recordHeaderSize+int64(done))
	return body[:done+len(rest)], err
}

func (m *match) corrupt(digest task.Digest, why string) error {
	return fmt.Errorf("blob %s: %w: %s at byte %d: %s", digest, storage.ErrCorrupt, segmentName(m.at.segment), m.at.offset, why)
}

// Has reports whether a blob is there. It does not read its bytes, so they may still turn out to be damaged.
func (s *Store) Has(ctx context.Context, digest task.Digest) (bool, error) {
	if err := s.use.Enter(ctx); err != nil {
		return false, err
	}
	defer s.use.Leave()
	m, ok, err := s.locateAnywhere(digest, make([]byte, recordHeaderSize))
	if ok {
		m.segment.leave()
	}
	return ok && err == nil, storage.About(digest, err)
}

// HasIn reports whether a blob is there as one of a group. See Has.
func (s *Store) HasIn(ctx context.Context, group uint64, digest task.Digest) (bool, error) {
	if err := s.use.Enter(ctx); err != nil {
		return false, err
	}
	defer s.use.Leave()
	m, ok, err := s.locate(name{group, digest}, make([]byte, recordHeaderSize))
	if ok {
		m.segment.leave()
	}
	return ok && err == nil, storage.About(digest, err)
}

// Each calls fn for every blob, in the order in which they stand on the disk, on the caller's goroutine; fn may call
// any method but Close. An error of fn ends it and is returned as it is. What is put or dropped meanwhile may be seen
// or not, and what is put again, or copied by Compact, may be seen twice. A blob whose header is hidden by damage is
// passed over, and a blob that is in several groups is seen in each.
func (s *Store) Each(ctx context.Context, fn func(storage.Listed) error) error {
	return s.eachRecord(ctx, func(f *found) error {
		if f.gap {
			return nil
		}
		return fn(storage.Listed{Digest: f.header.digest, Group: f.header.group, Size: int64(f.header.length)})
	})
}

// eachRecord calls fn for the record of every blob, and for gaps between records; see Each. What is found is fn's until
// it returns.
func (s *Store) eachRecord(ctx context.Context, fn func(*found) error) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	for after := uint32(0); ; {
		g, size := s.following(after)
		if g == nil {
			return nil
		}
		after = g.number
		err := s.eachIn(ctx, g, size, fn)
		g.leave()
		if err != nil {
			return err
		}
	}
}

// following returns the segment after a number, for use, and its size.
func (s *Store) following(number uint32) (*segment, int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, g := range s.segments {
		if g.number > number {
			g.users.Add(1)
			return g, g.size
		}
	}
	return nil, 0
}

// Going through many records takes a processor for as long as exchanges that people wait for. So it is done in slices,
// each with a rest after it in which others have the processor.
const (
	eachSlice = 1024 // records: about a millisecond
	eachRest  = time.Millisecond
)

// eachIn goes through one segment. It goes on where the segment has grown meanwhile: Compact may have copied there what
// was still to be seen.
func (s *Store) eachIn(ctx context.Context, g *segment, size int64, fn func(*found) error) error {
	scan := newScanner(g.file, g.number, size)
	for n := 0; ; n++ {
		if n%eachSlice == eachSlice-1 {
			if ctx.Err() != nil {
				return s.use.About(ctx.Err())
			}
			time.Sleep(eachRest)
		}
		f, err := scan.next()
		if errors.Is(err, io.EOF) {
			s.mu.RLock()
			grown := g.size > scan.size
			scan.size = g.size
			s.mu.RUnlock()
			if grown {
				continue
			}
			return nil
		}
		if err != nil {
			return fmt.Errorf("segments %s: %s: %w", s.config.Path, segmentName(g.number), err)
		}
		if f.header.kind == kindNotes || !f.gap && !s.isIndexed(f.header.name(), location{g.number, uint32(f.offset)}) {
			continue
		}
		if err := fn(&f); err != nil {
			return err
		}
	}
}

// isIndexed reports whether the record at a location is the current copy of a blob.
func (s *Store) isIndexed(n name, at location) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index.has(n.group, s.index.key(n), at)
}

// Scrub reads all blobs from the disk, in the order in which they stand there, and compares each with its digest. It
// calls pace before it goes on, with the bytes that a blob takes on the disk, and each with the blob and nil or
// storage.ErrCorrupt. Where the header of a record is damaged since before Open, nobody knows here whether the blob was
// dropped: that is storage.ErrNotFound, and peers may have it. Otherwise it is as Each.
func (s *Store) Scrub(ctx context.Context, pace func(ctx context.Context, bytes int) error, each func(task.Digest, error) error) error {
	return s.eachRecord(ctx, func(f *found) error {
		if err := pace(ctx, int(f.size)); err != nil {
			return err
		}
		digest := f.header.digest
		if f.gap && f.header.kind == 0 { // the bytes behind a damaged header tell which blob they are
			digest = task.Sum(f.body)
		}
		if !f.gap && !f.damaged && f.header.proves(f.body) {
			return each(digest, nil)
		}
		// Another record, in a group or written meanwhile, may be whole, and serves whoever asks.
		_, err := s.Get(ctx, digest, MaxBlobSize)
		switch {
		case f.gap && (err == nil || len(f.body) == 0):
			return nil
		case !f.gap && errors.Is(err, storage.ErrNotFound):
			err = nil // dropped meanwhile
		case err != nil && !storage.IsMissingOrDamaged(err):
			return err
		}
		return each(digest, err)
	})
}
