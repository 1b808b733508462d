package segments

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strings"

	"github.com/sheafgrid/sheaf/storage/folder"
)

// Damage is what Open found to be wrong.
type Damage struct {
	// Blobs is how many records have a body that fails its checksum. Unless the same blob stands elsewhere, reading it
	// is storage.ErrCorrupt.
	Blobs int64

	// Headers is how many segments begin with a header that is damaged. Nothing is lost.
	Headers int64

	// LostBytes is how many bytes in the middle of segments make no sense. What blobs were there is not known: they are
	// storage.ErrNotFound. After a power cut it may be that they never were acknowledged.
	LostBytes int64

	// CutBytes is how many bytes were cut off the last segment: a write that the end of the process or of the power
	// interrupted.
	CutBytes int64
}

// Damage tells what Open found. The zero Damage means that all is well.
func (s *Store) Damage() Damage { return s.damage }

// listSegments returns the numbers of the segments in a directory, in their order. It refuses one that holds something
// else.
func listSegments(d folder.Disk, path string) ([]uint32, error) {
	names, err := d.List(".")
	if err != nil {
		return nil, fmt.Errorf("segments %s: %w", path, err)
	}
	var numbers []uint32
	for _, n := range names {
		number, ok := parseSegmentName(n)
		switch {
		case ok:
			numbers = append(numbers, number)
		case n != folder.LockName && !strings.HasPrefix(n, "."):
			return nil, fmt.Errorf("%s contains %q, so it is not a segment store; choose an empty directory", path, n)
		}
	}
	return numbers, nil
}

// recover reads all segments and fills the index. In the end everything it found is on the disk: the process before may
// have died before its sync.
func (s *Store) recover(ctx context.Context) error {
	numbers, err := listSegments(s.disk, s.config.Path)
	if err != nil {
		return err
	}
	for i, n := range numbers {
		if err := s.recoverSegment(ctx, n, i == len(numbers)-1); err != nil {
			return fmt.Errorf("segments %s: %s: %w", s.config.Path, segmentName(n), err)
		}
		s.newest = n
	}
	s.recoverDamaged()
	return s.use.About(s.disk.SyncDir("."))
}

// recoverSegment reads one segment, in the order of their numbers.
func (s *Store) recoverSegment(ctx context.Context, number uint32, last bool) error {
	f, err := s.disk.Open(segmentName(number), true)
	if err != nil {
		return err
	}
	g := newSegment(number, f, 0)
	s.segments = append(s.segments, g)
	if last { // the others were synced, or there would be no later one
		if err := f.Reread(); err != nil {
			return err
		}
	}
	if g.size, err = f.Length(); err != nil {
		return err
	}
	if g.size > math.MaxUint32 {
		return fmt.Errorf("%d bytes is too large for a segment; restore the original file", g.size)
	}
	begun, err := s.recoverHeader(g)
	if err != nil || !begun {
		return err
	}
	end, err := s.recoverRecords(ctx, g, last)
	if err != nil {
		return err
	}
	if end < g.size {
		if err := g.file.Truncate(end); err != nil {
			return err
		}
		s.damage.CutBytes += g.size - end
		g.size = end
	}
	s.bytes += g.size
	if last {
		return f.Sync()
	}
	return nil
}

// recoverHeader looks at how a segment begins. A file that does not even hold a whole header was being made when the
// process ended; it is deleted, and begun is false.
func (s *Store) recoverHeader(g *segment) (begun bool, err error) {
	b, err := folder.ReadUpTo(g.file, make([]byte, segmentHeaderSize), 0)
	if err != nil {
		return false, err
	}
	err = checkSegmentHeader(b, g.number)
	switch {
	case err == nil:
		return true, nil
	case !errors.Is(err, errDamagedHeader):
		return false, err
	case g.size > segmentHeaderSize:
		s.damage.Headers++
		return true, nil
	}
	s.damage.CutBytes += g.size
	s.segments = s.segments[:len(s.segments)-1]
	g.leave()
	if err := s.disk.Remove(segmentName(g.number)); !errors.Is(err, fs.ErrPermission) { // who only looks leaves it
		return false, err
	}
	return false, nil
}

// recoverRecords indexes what stands in a segment and returns where it ends: what follows, in the last segment, was
// never acknowledged.
func (s *Store) recoverRecords(ctx context.Context, g *segment, last bool) (end int64, err error) {
	scan := newScanner(g.file, g.number, g.size)
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return 0, ctx.Err()
		}
		f, err := scan.next()
		if errors.Is(err, io.EOF) {
			g.suspect = scan.suspect
			return g.size, nil
		}
		if err != nil {
			return 0, err
		}
		if last && f.torn() && f.offset+f.size == g.size {
			return f.offset, nil
		}
		switch {
		case f.gap, f.damaged && f.header.kind == kindNotes:
			s.damage.LostBytes += f.size
		case f.header.kind == kindBlob:
			s.recoverBlob(g, f)
		case !scan.suspect:
			s.recoverNotes(g, f)
		}
	}
}

// recoverBlob indexes a blob. Of two whole ones the newer counts, so that the older may be noted as dead. A damaged one
// is put aside: it may be what a power cut left of a copy.
func (s *Store) recoverBlob(g *segment, f found) {
	at := location{g.number, uint32(f.offset)}
	if f.damaged {
		s.damage.Blobs++
		s.damaged[at] = f.header
		return
	}
	key := s.index.key(f.header.name())
	m, ok, _ := s.locate(f.header.name(), make([]byte, recordHeaderSize)) // an error hides an older copy, and the newer counts
	if ok {
		m.segment.leave()
		m.segment.lose(m.size())
		s.index.replace(f.header.group, key, m.at, m.size(), at, f.header.size())
	} else {
		s.index.insert(f.header.group, key, at, f.header.size())
	}
	g.gain(f.header.size())
}

// recoverDamaged indexes the damaged blobs of which there is nothing better, so that reading them says what has
// happened.
func (s *Store) recoverDamaged() {
	for at, h := range s.damaged {
		m, ok, _ := s.locate(h.name(), make([]byte, recordHeaderSize))
		if ok {
			m.segment.leave()
			continue
		}
		s.index.insert(h.group, s.index.key(h.name()), at, h.size())
		s.segment(at.segment).gain(h.size())
	}
	s.damaged = nil
}

// recoverNotes forgets what notes say does not count.
func (s *Store) recoverNotes(g *segment, f found) {
	notes := parseNotes(f.body)
	g.notes += int64(len(notes))
	var b [recordHeaderSize]byte
	for _, at := range notes {
		about := s.segment(at.segment)
		if about == nil || about == g && int64(at.offset) >= f.offset {
			continue
		}
		delete(s.damaged, at)
		n, _ := about.file.ReadAt(b[:], int64(at.offset))
		if h, ok := parseHeader(b[:n], at); ok && s.index.remove(h.group, s.index.key(h.name()), at, h.size()) {
			about.lose(h.size())
		}
	}
}

// scanner reads a segment from a record on to its end, whatever is damaged.
type scanner struct {
	file   io.ReaderAt
	number uint32
	size   int64 // where the segment ends
	offset int64 // of what comes next

	// suspect is set once a record had to be searched for: what follows may be made up by whoever sent a blob.
	suspect bool

	buf  []byte // what was read
	base int64  // where buf begins
}

// found is a record, or a gap between records.
type found struct {
	offset int64
	size   int64 // to the next record
	header recordHeader
	body   []byte // until the next call of next; shorter than the header says at the end of a file that was cut

	gap     bool // no record that counts; if it was one, its header, where that is whole, and its body
	damaged bool // the body does not fit the header
}

// torn reports whether f could be what an interrupted write has left.
func (f *found) torn() bool { return f.gap || len(f.body) < f.header.length }

const readAhead = 1 << 20

func newScanner(f io.ReaderAt, number uint32, size int64) *scanner {
	return &scanner{file: f, number: number, size: size, offset: segmentHeaderSize}
}

// next returns what follows, and io.EOF at the end. Any other error is the disk's.
func (s *scanner) next() (found, error) {
	if s.offset >= s.size {
		return found{}, io.EOF
	}
	b, err := s.read(s.offset, recordHeaderSize+maxBody)
	if err != nil {
		return found{}, err
	}
	f, ok := s.record(b, s.offset)
	if !ok {
		if f, err = s.search(); err != nil {
			return found{}, err
		}
	}
	s.offset += f.size
	return f, nil
}

// record looks at the front of b, the bytes from offset on, for a record.
func (s *scanner) record(b []byte, offset int64) (found, bool) {
	f := found{offset: offset}
	at := location{s.number, uint32(offset)}
	h, ok := parseHeader(b, at)
	if !ok {
		return found{}, false
	}
	f.header = h
	f.body = b[recordHeaderSize:min(int64(len(b)), h.size())]
	f.size = recordHeaderSize + int64(len(f.body))
	f.damaged = !h.matches(f.body)
	if s.suspect && !h.proves(f.body) {
		return found{}, false
	}
	return f, true
}

// search passes over what is no record, up to the next one or the end.
func (s *scanner) search() (found, error) {
	s.suspect = true
	gap := found{offset: s.offset, gap: true}
	from := s.offset + 1
	for from < s.size {
		b, err := s.read(from, recordHeaderSize+maxBody)
		if err != nil {
			return found{}, err
		}
		i := bytes.Index(b, []byte(recordMark))
		if i == 0 {
			if _, ok := s.record(b, from); ok {
				break
			}
			i = 1
		} else if i < 0 {
			i = max(1, len(b)-len(recordMark)+1)
		}
		from += int64(i) // so that the whole record is in sight
	}
	gap.size = min(from, s.size) - gap.offset
	if gap.size <= recordHeaderSize || gap.size > recordHeaderSize+maxBody {
		return gap, nil
	}
	b, err := s.read(gap.offset, int(gap.size))
	if len(b) > recordHeaderSize {
		gap.header, _ = parseHeader(b, location{s.number, uint32(gap.offset)})
		gap.body = b[recordHeaderSize:]
	}
	return gap, err
}

// read returns the n bytes from offset on, fewer at the end of the segment.
func (s *scanner) read(offset int64, n int) ([]byte, error) {
	end := min(offset+int64(n), s.size)
	if offset < s.base || end > s.base+int64(len(s.buf)) {
		if s.buf == nil {
			s.buf = make([]byte, 0, max(recordHeaderSize+maxBody, min(readAhead, s.size)))
		}
		s.base = offset
		read, err := folder.ReadUpTo(s.file, s.buf[:min(int64(cap(s.buf)), s.size-offset)], offset)
		if err != nil {
			s.buf = s.buf[:0]
			return nil, err
		}
		s.buf = read
		end = min(end, offset+int64(len(read)))
	}
	return s.buf[offset-s.base : end-s.base], nil
}
