// Package volumes keeps records in files of up to 1,024 each, so that concurrent writers share their syncs and no
// record costs a file of its own. Package dir stores blobs of up to 1 MiB this way. A record is named by a digest; its
// bytes are opaque here, and the reader checks them.
//
// A record is durable when Put returns, and invisible until then. Deleted records are punched out of their volume, so
// nothing is ever copied to make room. Opening a set reads only the table of each volume. The index takes 56 bytes of
// memory for each record. Only the volume that is being filled stays open, and the package starts no goroutine.
//
// # The format of a volume
//
// A volume is named volumes/NNNNNNNN.volume, by its number in hexadecimal. Only the process that made a volume adds to
// it. It begins with a table of 1,024 slots of 64 bytes. All integers are big-endian.
//
//	0   1   state: 1 unused, 2 live, 3 deleted, 4 deleted and punched out (then bytes 12 to 51 are zero)
//	1   1   zero
//	2   2   number of the slot
//	4   4   offset of the record's label in the file
//	8   4   length of the record
//	12  4   CRC-32C of the record
//	16  4   size of the blob that the record holds
//	20  32  digest
//	52  8   zero
//	60  4   CRC-32C of the 60 bytes before, XOR the volume's number
//
// Records follow in the order of their slots. Each begins with a label, a copy of its live slot, at the first multiple
// of 4 KiB after the previous record.
//
// # Crashes and damage
//
// A commit only writes labels and records, and syncs them. Their slots are written later, so a live slot always has its
// record. Where a slot is still unused after a crash, Open looks for its label after the previous record, and accepts
// the record if its checksum is right. The rest of the file is cut off.
//
// A slot that says deleted is synced before the record is punched out. The hole is synced before the slot is
// marked as punched out.
//
// A damaged slot is restored from the label, which Open then searches the file for.
package volumes

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// Set is the volumes in a store's directory. Its methods may be called concurrently.
type Set struct {
	disk   folder.Disk
	use    *folder.Use
	index  index
	damage []error // found by Open

	queueMu sync.Mutex
	queue   []*request

	turn      chan struct{}         // held by the goroutine that writes; guards the next four fields
	active    *cursor               // nil: the next record starts a volume
	file      folder.File           // of the active volume; nil: not open
	newest    uint32                // the highest number of a volume
	unwritten map[uint32][]location // by volume: durable records whose slots are still unused

	maintaining sync.Mutex
}

// Close closes the set's file. No Put may be running or follow.
func (s *Set) Close() {
	s.turn <- struct{}{}
	s.closeFile()
	<-s.turn
}

// Damage returns an error for each volume that Open found damaged. Unless the disk is read-only, Open has
// repaired the tables.
func (s *Set) Damage() []error { return s.damage }

// Has reports whether the set holds a record.
func (s *Set) Has(digest task.Digest) bool {
	_, ok := s.index.find(digest)
	return ok
}

// Entry describes a record.
type Entry struct {
	Digest task.Digest
	Size   int64 // of the blob that the record holds
}

// List returns the records whose digests begin with the given byte, in the order of their digests.
func (s *Set) List(first byte) []Entry { return s.index.list(first) }

// Usage returns the number of records and the bytes of disk that they take, without those that await Maintain.
func (s *Set) Usage() (records, bytes int64) { return s.index.usage() }

// Delete removes a record, if there is one. Maintain makes that durable and frees the space.
func (s *Set) Delete(digest task.Digest) { s.index.remove(digest) }

// Reader reads one record. After the record is deleted, reads fail with storage.ErrNotFound.
type Reader struct {
	set  *Set
	file folder.File
	at   location
}

// Open returns a reader for a record, or storage.ErrNotFound. The caller closes the reader.
func (s *Set) Open(digest task.Digest) (*Reader, error) {
	for {
		at, ok := s.index.find(digest)
		if !ok {
			return nil, storage.ErrNotFound
		}
		f, err := s.openVolume(at.volume, false)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the index has dropped the volume, and may have a newer copy
		}
		if err != nil {
			return nil, err
		}
		return &Reader{set: s, file: f, at: at}, nil
	}
}

// openVolume opens a volume's file. If somebody has removed the file, its records are dropped from the index.
func (s *Set) openVolume(number uint32, write bool) (folder.File, error) {
	f, err := s.disk.Open(volumeName(number), write)
	if errors.Is(err, fs.ErrNotExist) {
		s.index.dropVolume(number)
	}
	return f, err
}

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	n, err := io.NewSectionReader(r.file, int64(r.at.offset)+slotSize, int64(r.at.length)).ReadAt(p, off)
	// Checked after the read, which may have met the hole that the record left.
	if now, _ := r.set.index.find(r.at.digest); now == r.at {
		return n, err
	}
	newer, err := r.set.Open(r.at.digest)
	if err != nil {
		return 0, err
	}
	defer newer.Close()
	if newer.at.length != r.at.length || newer.at.crc != r.at.crc {
		return 0, fmt.Errorf("%w: the blob was replaced by another encoding while it was being read", storage.ErrUnavailable)
	}
	return newer.ReadAt(p, off)
}

// Length returns the length of the record.
func (r *Reader) Length() int64 { return int64(r.at.length) }

// Name returns the name of the record's volume, relative to the store's directory.
func (r *Reader) Name() string { return volumeName(r.at.volume) }

// Close implements io.Closer.
func (r *Reader) Close() error { return r.file.Close() }
