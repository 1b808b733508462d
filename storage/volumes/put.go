package volumes

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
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
}

// place gives a record the next slot and offset.
func (c *cursor) place(l *location) {
	l.volume, l.slot, l.offset = c.volume, c.slot, uint32(c.offset)
	c.slot, c.offset = c.slot+1, l.end()
}

// Put stores records durably, together with those of concurrent calls. After an error, some may have been stored.
//
// A record that the set holds already is added again, and replaces the old copy. So it takes as long as a new record,
// and repairs damage.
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
	for len(records) > 0 {
		at, err := s.writable()
		if err != nil {
			return err
		}
		n := min(len(records), slotCount-int(at.slot))
		err = s.add(at, records[:n])
		if errors.Is(err, fs.ErrNotExist) { // somebody has removed the file
			s.active = nil
			continue
		}
		if err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// add appends records to the active volume, with one sync.
func (s *Set) add(at *cursor, records []pending) error {
	f, err := s.activeFile()
	if err != nil {
		return err
	}
	slots := make([]location, len(records))
	for i := range records {
		at.place(&records[i].location)
		slots[i] = records[i].location
	}
	if err := writeRecords(f, records); err != nil {
		s.active, s.file = nil, nil // after a failed sync, the next one on the same file proves nothing
		s.index.discard(at.volume, slots...)
		return s.use.Wrote(finish(f, err))
	}
	s.index.insert(slots)
	s.unwritten[at.volume] = append(s.unwritten[at.volume], slots...)
	return nil
}

// activeFile returns the file of the active volume, which stays open between commits. The caller holds the turn.
func (s *Set) activeFile() (_ folder.File, err error) {
	if s.file != nil && s.file.Removed() {
		s.closeFile()
	}
	if s.file == nil {
		s.file, err = s.openVolume(s.active.volume, true)
	}
	return s.file, err
}

// closeFile closes the file of the active volume, if it is open. The caller holds the turn.
func (s *Set) closeFile() {
	if s.file != nil {
		_ = s.file.Close() // all that was written through it has been synced
		s.file = nil
	}
}

// finish closes a file after a write that returned err. If the write failed, the system may still show bytes that it
// has given up on; finish has it forget them.
func finish(f folder.File, err error) error {
	if err != nil {
		err = errors.Join(err, f.Reread())
	}
	return errors.Join(err, f.Close())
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

// writable returns the cursor of a volume that has an unused slot. The caller holds the turn.
func (s *Set) writable() (*cursor, error) {
	if s.active != nil && s.active.slot < slotCount {
		return s.active, nil
	}
	s.closeFile()
	s.newest++
	if err := s.use.Wrote(s.create(s.newest)); err != nil {
		_ = s.disk.Remove(newName) // or else the next attempt removes it
		s.index.discard(s.newest)
		return nil, fmt.Errorf("create %s: %w", volumeName(s.newest), err)
	}
	s.active = &cursor{volume: s.newest, offset: tableSize}
	return s.active, nil
}

// create makes an empty volume. A file has a volume's name only once its table is durable.
func (s *Set) create(number uint32) error {
	if err := s.disk.Mkdir(dirName); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	table := make([]byte, 0, tableSize)
	for slot := range uint16(slotCount) {
		table = appendSlot(table, stateUnused, location{volume: number, slot: slot})
	}
	if err := folder.ReplaceFile(s.disk, newName, volumeName(number), table); err != nil {
		return err
	}
	if err := s.disk.SyncDir(dirName); err != nil {
		return err
	}
	return s.disk.SyncDir(".")
}
