package volumes

import (
	"errors"
	"hash/crc32"
	"io"
	"syscall"

	"github.com/sheafgrid/sheaf/storage/folder"
)

// table is the table of a volume that is being opened.
type table struct {
	file    folder.File
	volume  uint32
	length  int64 // of the file
	states  [slotCount]state
	slots   [slotCount]location
	changed bool // it differs from the table in the file
	synced  bool
	ioError bool // a part of the file could not be read
}

func readTable(f folder.File, volume uint32) (*table, error) {
	length, err := f.Length()
	if err != nil {
		return nil, err
	}
	t := &table{file: f, volume: volume, length: length}
	b, err := t.read(0, tableSize)
	if err != nil {
		return nil, err
	}
	for slot := range uint16(slotCount) {
		st, l, ok := parseSlot(b[int(slot)*slotSize:], volume)
		if !ok || l.slot != slot {
			st, l = stateDamaged, location{volume: volume, slot: slot}
		}
		t.states[slot], t.slots[slot] = st, l
	}
	return t, nil
}

// read returns bytes of the file, with zeros where the file ends early or the disk has a bad sector.
func (t *table) read(offset, length int64) ([]byte, error) {
	b := make([]byte, length)
	n, err := t.file.ReadAt(b, offset)
	clear(b[n:])
	t.ioError = t.ioError || errors.Is(err, syscall.EIO)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) {
		return b, nil
	}
	return b, err
}

// with returns the slots that have a state.
func (t *table) with(st state) (slots []location) {
	for i, l := range t.slots {
		if t.states[i] == st {
			slots = append(slots, l)
		}
	}
	return slots
}

func (t *table) set(st state, l location) {
	t.states[l.slot], t.slots[l.slot], t.changed = st, l, true
}

// restoreDamaged searches the file for the records of damaged slots. A slot without a whole record becomes unused. The
// search skips over records, since their bytes are a stranger's and may look like labels.
func (t *table) restoreDamaged() error {
	ends := map[int64]int64{}
	for i, l := range t.slots {
		if t.states[i] >= stateLive {
			ends[int64(l.offset)] = l.end()
		}
	}
	for offset := int64(tableSize); offset < min(t.length, maxVolumeSize); {
		end, known := ends[offset]
		if !known {
			var err error
			if end, err = t.adopt(offset); err != nil {
				return err
			}
		}
		offset = end
	}
	lost := t.with(stateDamaged)
	if len(lost) == slotCount && t.length > tableSize {
		return errors.New("neither its table nor any record can be read; if the file was renamed, restore its name, and otherwise move it away")
	}
	for _, l := range lost {
		t.set(stateUnused, l)
	}
	return nil
}

// recoverUnwritten fills in the slots of records that were synced, but whose slots did not reach the disk.
func (t *table) recoverUnwritten() error {
	next := int64(tableSize) // where the next slot's record begins; 0: not known
	for slot := range t.slots {
		if t.states[slot] == stateUnused && next != 0 && next < t.length {
			if _, err := t.adopt(next); err != nil {
				return err
			}
		}
		next = 0
		if t.states[slot] != stateUnused {
			next = t.slots[slot].end()
		}
	}
	return nil
}

// adopt makes the record at offset live, if there is a whole one whose slot is damaged or unused. It returns the next
// offset at which a label may begin.
func (t *table) adopt(offset int64) (next int64, err error) {
	if !t.synced { // the last process may have died before its sync, and the record is about to be trusted
		if err := errors.Join(t.file.Reread(), t.file.Sync()); err != nil {
			return 0, err
		}
		t.synced = true
	}
	label, err := t.read(offset, slotSize)
	st, l, ok := parseSlot(label, t.volume)
	if err != nil || !ok || st != stateLive || int64(l.offset) != offset {
		return offset + blockSize, err
	}
	record, err := t.read(offset+slotSize, int64(l.length))
	whole := err == nil && offset+slotSize+int64(l.length) <= t.length && crc32.Checksum(record, castagnoli) == l.crc
	if whole && t.states[l.slot] < stateLive {
		t.set(stateLive, l)
	}
	return l.end(), err
}

// save writes the table if it has changed, and cuts the file off after its last live record. A file with an unreadable
// part is not cut, since whole records may lie behind that part.
func (t *table) save() error {
	end := int64(tableSize)
	b := make([]byte, 0, tableSize)
	for i, l := range t.slots {
		b = appendSlot(b, t.states[i], l)
		if t.states[i] == stateLive {
			end = max(end, l.end())
		}
	}
	if t.changed {
		if _, err := t.file.WriteAt(b, 0); err != nil {
			return err
		}
		if err := t.file.Sync(); err != nil {
			return err
		}
	}
	if t.length > end && !t.ioError {
		return t.file.Truncate(end)
	}
	return nil
}
