package volumes

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"

	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// Record is what Put stores.
type Record struct {
	Entry
	// Bytes is Overhead bytes that Put overwrites, followed by the record. This saves a copy.
	Bytes []byte
}

// request is a call of Put that waits for its turn.
type request struct {
	records []pending
	done    chan error
}

// pending is a record on its way to the disk.
type pending struct {
	location
	bytes []byte
}

// cursor is where the next record goes.
type cursor struct {
	volume uint32
	slot   uint16
	offset int64

	unwritten []location // durable records whose slots are still unused
}

func (c *cursor) hasRoom() bool { return c != nil && c.slot < slotCount }

// place gives a record the next slot and offset.
func (c *cursor) place(l *location) {
	l.volume, l.slot, l.offset = c.volume, c.slot, uint32(c.offset)
	c.slot, c.offset = c.slot+1, l.end()
}

// Put stores records durably, together with those of concurrent calls. After an error, some may have been stored.
//
// A record that the set holds already is written over itself. That takes the same work as a new record, repairs damage,
// and leaves nothing to reclaim.
func (s *Set) Put(records []Record) error {
	r := &request{records: make([]pending, len(records)), done: make(chan error, 1)}
	for i, record := range records {
		body := record.Bytes[Overhead:]
		if err := storage.CheckSize(record.Digest, int64(len(body)), MaxRecord); err != nil {
			return err
		}
		l := location{digest: record.Digest, length: uint32(len(body)), crc: crc32.Checksum(body, castagnoli), size: uint32(record.Size)}
		r.records[i] = pending{l, record.Bytes}
	}
	s.queueMu.Lock()
	s.queue = append(s.queue, r)
	s.queueMu.Unlock()
	select {
	case err := <-r.done:
		return err
	case s.turn <- struct{}{}:
	}
	if len(r.done) == 0 {
		s.commitQueue()
	}
	<-s.turn
	return <-r.done
}

// commitQueue writes the records of every waiting request. The caller holds the turn.
func (s *Set) commitQueue() {
	s.queueMu.Lock()
	group := s.queue
	s.queue = nil
	s.queueMu.Unlock()

	var records []pending
	for _, r := range group {
		records = append(records, r.records...)
	}
	err := s.use.MayWrite()
	if err == nil {
		err = s.commit(records)
	}
	for _, r := range group {
		r.done <- err
	}
}

func (s *Set) commit(records []pending) error {
	var fresh []pending
	known := map[uint32][]pending{} // by volume
	seen := make(map[task.Digest]bool, len(records))
	for _, r := range records {
		old, ok := s.index.find(r.digest)
		switch {
		case seen[r.digest]:
		case ok && old.length == r.length && old.crc == r.crc: // otherwise a torn write would damage the old record
			known[old.volume] = append(known[old.volume], pending{old, r.bytes})
		default:
			fresh = append(fresh, r)
		}
		seen[r.digest] = true
	}
	for volume, again := range known {
		if len(fresh) > 0 && s.active.hasRoom() && s.active.volume == volume {
			continue // they share the sync of the fresh records
		}
		delete(known, volume)
		err := s.write(volume, nil, again)
		if errors.Is(err, fs.ErrNotExist) {
			fresh = append(fresh, again...)
		} else if err != nil {
			return err
		}
	}
	for len(fresh) > 0 {
		at, err := s.writable()
		if err != nil {
			return err
		}
		volume, n := at.volume, min(len(fresh), slotCount-int(at.slot))
		err = s.write(volume, fresh[:n], known[volume])
		switch {
		case err == nil:
			fresh = fresh[n:]
		case errors.Is(err, fs.ErrNotExist):
			fresh = append(fresh, known[volume]...)
		default:
			return err
		}
		delete(known, volume)
	}
	return nil
}

// write adds records to a volume, which must then be the active one, and rewrites others in it, with one sync.
func (s *Set) write(volume uint32, added, rewritten []pending) error {
	f, err := s.openVolume(volume, true)
	if errors.Is(err, fs.ErrNotExist) {
		s.endVolume(volume)
	}
	if err != nil {
		return err
	}
	slots := make([]location, len(added))
	for i := range added {
		s.active.place(&added[i].location)
		slots[i] = added[i].location
	}
	err = errors.Join(writeRecords(f, slices.Concat(added, rewritten)), f.Close())
	if err != nil {
		s.endVolume(volume)
		s.index.discard(volume, slots...)
		return s.use.Wrote(err)
	}
	s.index.insert(slots)
	if len(slots) > 0 {
		s.active.unwritten = append(s.active.unwritten, slots...)
	}
	return nil
}

// flushSlots writes the slots of the records that were added since its last call. It does not retry after an error,
// since Open finds those records by their labels. The caller holds the turn.
func (s *Set) flushSlots() {
	if s.active == nil || len(s.active.unwritten) == 0 || s.use.MayWrite() != nil {
		return
	}
	slots := s.active.unwritten
	s.active.unwritten = nil
	f, err := s.openVolume(s.active.volume, true)
	if err == nil {
		err = errors.Join(writeSlots(f, stateLive, slots), f.Close())
	}
	if !errors.Is(err, fs.ErrNotExist) {
		_ = s.use.Wrote(err) // records an error that ends writing
	}
}

// writeRecords writes records with their labels, durably.
func writeRecords(f folder.File, records []pending) error {
	for _, r := range records {
		appendSlot(r.bytes[:0], stateLive, r.location)
		if _, err := f.WriteAt(r.bytes, int64(r.offset)); err != nil {
			return err
		}
	}
	if planted.Is(planted.OutputsBeforeSync) {
		return nil
	}
	return f.Sync()
}

// writeSlots sets the slots of records to a state. It does not sync them.
func writeSlots(f folder.File, st state, records []location) error {
	var run []byte // consecutive slots
	for i, l := range records {
		run = appendSlot(run, st, l)
		if i+1 < len(records) && records[i+1].slot == l.slot+1 {
			continue
		}
		if _, err := f.WriteAt(run, int64(l.slot+1)*slotSize-int64(len(run))); err != nil {
			return err
		}
		run = run[:0]
	}
	return nil
}

// writable returns the cursor of a volume that has an unused slot. The caller holds the turn.
func (s *Set) writable() (*cursor, error) {
	if s.active.hasRoom() {
		return s.active, nil
	}
	s.flushSlots()
	s.newest++
	if err := s.use.Wrote(s.create(s.newest)); err != nil {
		_ = s.disk.Remove(newName) // or else the next attempt removes it
		s.index.discard(s.newest)
		return nil, fmt.Errorf("create %s: %w", volumeName(s.newest), err)
	}
	s.active = &cursor{volume: s.newest, offset: tableSize}
	return s.active, nil
}

// endVolume makes sure that no more records are added to a volume: it is about to be removed, or a sync has
// failed, after which the next one proves nothing. The caller holds the turn.
func (s *Set) endVolume(number uint32) {
	if s.active != nil && s.active.volume == number {
		s.active = nil
	}
}

// create makes an empty volume. A file has a volume's name only once its table is durable.
func (s *Set) create(number uint32) error {
	if err := s.disk.Mkdir(dirName); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := s.disk.Remove(newName); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	table := make([]byte, 0, tableSize)
	for slot := range uint16(slotCount) {
		table = appendSlot(table, stateUnused, location{volume: number, slot: slot})
	}
	if err := folder.WriteFile(s.disk, newName, table); err != nil {
		return err
	}
	if err := s.disk.Rename(newName, volumeName(number)); err != nil {
		return err
	}
	if err := s.disk.SyncDir(dirName); err != nil {
		return err
	}
	return s.disk.SyncDir(".")
}
