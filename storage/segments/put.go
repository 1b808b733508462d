package segments

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
)

// Put stores blobs of at most MaxBlobSize bytes; when it returns nil they are durable. It checks all of them first: if
// any is storage.ErrTooLarge or storage.ErrMismatch, none is stored. After any other error some may have been stored
// and the batch should be repeated. The same blob may be there already, or twice in the batch; under another group it
// is another one. Put does not keep or change the bytes.
//
// A full disk or quota is storage.ErrNoSpace; it passes when blobs are dropped, or Compact finds room. After any other
// error of a write or an fsync the store takes nothing more, and every later Put fails with the first error: what is
// acknowledged is safe, and whoever answers for the disk should stop.
func (s *Store) Put(ctx context.Context, blobs []storage.Small) error {
	return s.put(ctx, blobs, false)
}

// PutAccepted stores blobs that were acknowledged before they came here, as far as they are not here whole. No quota
// keeps them out: whoever brings them could not take them back.
func (s *Store) PutAccepted(ctx context.Context, blobs []storage.Small) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	var missing []storage.Small
	for _, b := range blobs {
		if _, ok := s.intact(name{b.Group, b.Digest}, MaxBlobSize); !ok {
			missing = append(missing, b)
		}
	}
	return s.put(ctx, missing, true)
}

func (s *Store) put(ctx context.Context, blobs []storage.Small, accepted bool) error {
	if err := s.use.EnterWrite(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	if err := storage.CheckBatch(blobs, MaxBlobSize); err != nil {
		return err
	}
	for len(blobs) > 0 { // in writes of some megabytes at most
		r := &request{accepted: accepted, ready: make(chan verdict, 1)}
		n := 0
		for n < len(blobs) && r.bytes < maxGroup {
			r.bytes += recordHeaderSize + int64(len(blobs[n].Bytes))
			n++
		}
		r.blobs, blobs = blobs[:n], blobs[n:]
		if err := s.submit(ctx, r); err != nil {
			return s.use.About(err)
		}
	}
	return nil
}

// submit returns when a request is written, by this goroutine or another.
func (s *Store) submit(ctx context.Context, r *request) error {
	if !s.queue.join(r) {
		if v := s.queue.wait(ctx, r); !v.lead {
			return v.err
		}
	}
	s.turn.Lock()
	s.commit(s.queue.take())
	s.turn.Unlock()
	s.queue.pass()
	return (<-r.ready).err
}

// commit writes a group of requests and gives each its verdict. The caller holds turn.
func (s *Store) commit(group []*request) {
	err := s.use.MayWrite()
	if err == nil {
		group = s.admit(group)
	}
	if err == nil && len(group) > 0 {
		err = s.write(group)
	}
	for _, r := range group {
		r.ready <- verdict{err: err}
	}
}

// admit returns the requests that the quota has room for, and refuses the others.
func (s *Store) admit(group []*request) []*request {
	if s.config.Quota == 0 {
		return group
	}
	left := s.config.Quota - s.bytes
	if s.active == nil || s.active.size >= s.config.SegmentBytes {
		left -= segmentHeaderSize
	}
	admitted := group[:0:0]
	for _, r := range group {
		if r.bytes > left && !r.accepted {
			r.ready <- verdict{err: fmt.Errorf("%w: %d bytes needed, but the quota is %d bytes, with %d used",
				storage.ErrNoSpace, r.bytes, s.config.Quota, s.config.Quota-max(left, 0))}
			continue
		}
		left -= r.bytes
		admitted = append(admitted, r)
	}
	return admitted
}

// placement is where a blob was written, and where it was before.
type placement struct {
	name name
	key  uint64
	at   location
	size int64 // of the record

	old        location // segment 0: it was not there
	oldSegment *segment
	oldSize    int64
}

// write puts a group onto the disk and then shows it to readers.
func (s *Store) write(group []*request) error {
	a, err := s.begin()
	if err != nil {
		return err
	}
	n := 0
	for _, r := range group {
		n += len(r.blobs)
	}
	s.placed = s.placed[:0]
	s.written.empty(n)
	buf := make([]byte, firstRead)
	for _, r := range group {
		for i := range r.blobs {
			blob := &r.blobs[i]
			p := placement{name: name{blob.Group, blob.Digest}}
			p.key = s.index.key(p.name)
			if s.isPlaced(&p) {
				continue
			}
			s.seek(&p, buf)
			h := recordHeader{kind: kindBlob, length: len(blob.Bytes), sum: crc32.Checksum(blob.Bytes, castagnoli), digest: blob.Digest, group: blob.Group}
			if p.at, err = a.add(h, blob.Bytes); err != nil {
				return err
			}
			p.size = h.size()
			s.written.insert(entry{p.key, location{1, uint32(len(s.placed))}})
			s.placed = append(s.placed, p)
		}
	}
	if err := a.finish(true); err != nil {
		return err
	}
	s.show(a.segment, s.placed)
	return nil
}

// seek looks where a blob was before. One that cannot be read is replaced all the same.
func (s *Store) seek(p *placement, buf []byte) {
	if !s.index.knows(p.name.group, p.key) {
		return // as nearly always
	}
	if m, ok, _ := s.locate(p.name, buf); ok {
		m.segment.leave() // only the holder of turn removes it
		p.old, p.oldSegment, p.oldSize = m.at, m.segment, m.size()
	}
}

// isPlaced reports whether the write that goes on has a blob already.
func (s *Store) isPlaced(p *placement) bool {
	var room [2]location
	for _, at := range s.written.find(room[:0], p.key) {
		if s.placed[at.offset].name == p.name {
			return true
		}
	}
	return false
}

// show lets readers find what was written. What it replaces is noted with the next write, since a note must not reach
// the disk before the new copy.
func (s *Store) show(g *segment, placed []placement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range placed {
		g.gain(p.size)
		if p.oldSegment == nil {
			s.index.insert(p.name.group, p.key, p.at, p.size)
			continue
		}
		s.index.replace(p.name.group, p.key, p.old, p.oldSize, p.at, p.size)
		p.oldSegment.lose(p.oldSize)
		s.pending = append(s.pending, p.old)
	}
}

const (
	// writeSize is from how many bytes on records are passed to the disk.
	writeSize = 1 << 20

	// notesAtOnce bounds the notes that go before other records.
	notesAtOnce = 1 << 20
)

// appender adds records to the newest segment. It uses what only the holder of Store.turn may use. After an error it
// has been undone.
type appender struct {
	store   *Store
	segment *segment
	offset  int64 // where Store.out goes
	noted   int   // of Store.pending
}

// begin starts to append, with the notes that are pending.
func (s *Store) begin() (*appender, error) {
	g, err := s.writable()
	if err != nil {
		return nil, err
	}
	a := &appender{store: s, segment: g, offset: g.size}
	s.out = s.out[:0]
	s.pending = slices.DeleteFunc(s.pending, s.isGone)
	a.noted = min(len(s.pending), notesAtOnce)
	return a, a.addNotes(s.pending[:a.noted])
}

// addNotes appends notes, in as many records as they need.
func (a *appender) addNotes(notes []location) error {
	for some := range slices.Chunk(notes, maxNotes) {
		body := appendNotes(nil, some)
		h := recordHeader{kind: kindNotes, length: len(body), sum: crc32.Checksum(body, castagnoli), digest: sha256.Sum256(body)}
		if _, err := a.add(h, body); err != nil {
			return err
		}
	}
	return nil
}

// add appends a record and returns its place.
func (a *appender) add(h recordHeader, body []byte) (location, error) {
	s := a.store
	at := location{a.segment.number, uint32(a.offset + int64(len(s.out)))}
	s.out = append(h.append(s.out, at), body...)
	if len(s.out) < writeSize {
		return at, nil
	}
	return at, a.flush()
}

func (a *appender) flush() error {
	s := a.store
	n, err := a.segment.file.WriteAt(s.out, a.offset)
	if err != nil {
		return a.undo(err)
	}
	a.offset += int64(n)
	s.out = s.out[:0]
	return nil
}

// finish writes the rest. With sync, all is on the disk afterwards; without, it is with the next sync of the segment.
func (a *appender) finish(sync bool) error {
	s, g := a.store, a.segment
	if err := a.flush(); err != nil {
		return err
	}
	if sync && !planted.Is(planted.OutputsBeforeSync) {
		err := s.use.Wrote(g.file.Sync())
		if errors.Is(err, storage.ErrNoSpace) {
			s.active, s.dirty = nil, false // a sync that failed is not repeated on the same file
			if e := a.abandon(); e != nil {
				return e
			}
		}
		if err != nil {
			return err
		}
	}
	s.dirty = !sync
	s.pending = s.pending[:copy(s.pending, s.pending[a.noted:])]
	s.mu.Lock()
	defer s.mu.Unlock()
	g.notes += int64(a.noted)
	s.bytes += a.offset - g.size
	g.size = a.offset
	return nil
}

// undo cuts off what a full disk did not take whole. Any other error was the last of the store.
func (a *appender) undo(err error) error {
	if fsutil.IsNoSpace(err) {
		if e := a.abandon(); e != nil {
			return e
		}
	}
	return a.store.use.Wrote(err)
}

// flushNotes writes all notes that are pending. On a full disk they stay so.
func (s *Store) flushNotes() error {
	for len(s.pending) > 0 {
		s.pending = slices.DeleteFunc(s.pending, s.isGone)
		if len(s.pending) == 0 {
			return nil
		}
		a, err := s.begin()
		if err == nil {
			err = a.finish(false)
		}
		if fsutil.IsNoSpace(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxGroup is how many bytes of records are gathered before they are written together, and the most that one request
// may have.
const maxGroup = 4 << 20

// queue holds what waits to be written. Whoever finds nobody leading leads: it writes what waits when its turn comes,
// its own first. What arrives meanwhile goes together with the next write, led by the first that waits.
type queue struct {
	mu      sync.Mutex
	led     bool
	waiting []*request
}

// request is a part of a Put.
type request struct {
	blobs    []storage.Small
	bytes    int64        // of the records
	accepted bool         // the quota does not count
	ready    chan verdict // of one, which is enough: lead is received before the other is sent
}

// verdict ends the waiting of a request: it was written or not, or it leads.
type verdict struct {
	lead bool
	err  error
}

// join adds a request and reports whether it leads.
func (q *queue) join(r *request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, r)
	lead := !q.led
	q.led = true
	return lead
}

// wait returns the verdict of a request that does not lead. When ctx ends and nobody has taken the request, it is
// withdrawn.
func (q *queue) wait(ctx context.Context, r *request) verdict {
	select {
	case v := <-r.ready:
		return v
	case <-ctx.Done():
	}
	q.mu.Lock()
	i := slices.Index(q.waiting, r)
	if i < 0 || len(r.ready) > 0 { // it is being written, or has to lead
		q.mu.Unlock()
		return <-r.ready
	}
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.mu.Unlock()
	return verdict{err: ctx.Err()}
}

// take returns the requests to write now; there is at least the leader's own.
func (q *queue) take() []*request {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, bytes := 0, int64(0)
	for n < len(q.waiting) && bytes < maxGroup {
		bytes += q.waiting[n].bytes
		n++
	}
	group := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	return group
}

// pass lets the next one lead.
func (q *queue) pass() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.led, q.waiting = false, nil
		return
	}
	q.waiting[0].ready <- verdict{lead: true}
}
