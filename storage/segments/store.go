// Package segments keeps many small blobs in a few large files: the outputs of results that are not sealed yet, which
// come by the hundred thousand a second, live for seconds to days, and are then dropped in bulk.
//
// What a Put has acknowledged is on the disk, whenever the process or the power ends. Puts that come together share one
// write and one fsync. A blob that is there already is written again all the same: it takes the same time and gives the
// same answer, so that a sender learns nothing about who sent it before (T3), and a damaged copy is whole afterwards.
//
// Every byte is checked before it is returned, and any bit that flips in a segment is found. After a write or an fsync
// has failed, for another reason than a full disk, the store takes nothing more and goes on reading.
//
// A blob may be put under a group, a number: what it is needed for. Under each group it stands by itself, and a group
// is dropped whole, in no time.
//
// In memory a blob takes 20 to 30 bytes, without pointers; each segment has one file open. The package starts no
// goroutine: of the callers that put, one writes for all. It writes nothing outside of its directory and logs nothing.
//
// # The directory
//
//	lock               locked while a process has the store open
//	00000001.segment   the segments, by their numbers in hexadecimal
//
// Files whose names begin with a dot are left alone; any other means that the directory is not a store, and it is
// refused.
//
// A segment is written from the front to the back by the process that made it, never by another. Numbers go up: what
// stands in a higher segment, or further back in the same one, is newer. Segments whose blobs are all dropped are
// deleted; Compact copies what lives in others that are mostly dead.
//
// # The format of a segment
//
// All integers are big-endian. A segment begins with a header of 24 bytes:
//
//	0   8   magic, the characters "sheafseg"
//	8   1   version, 2
//	9   3   zero
//	12  4   number of the segment
//	16  4   zero
//	20  4   CRC-32C of the 20 bytes before
//
// Records follow without gaps. Each is a header of 56 bytes and a body:
//
//	0   4   mark, the bytes b1 73 72 9c
//	4   1   kind: 1 a blob, 2 notes
//	5   3   length of the body, 0 to 65,536
//	8   4   CRC-32C of the body
//	12  32  SHA-256 of the body
//	44  8   group, 0 for a blob that stands alone
//	52  4   CRC-32C of the segment's number (4 bytes), the record's offset in it (4 bytes), and the 52 bytes before
//
// The body of a blob is its bytes. Of two whole records with one digest and group the newer counts. The body of notes
// is a list of records, in this or in older segments, that do not count any more: each the number of the segment and
// the offset in it, 4 bytes each. A note is written after what makes it true is on the disk; one that is lost brings a
// dropped blob back, which does no harm.
//
// # Damage
//
// A record whose body fails its checksum is kept, and reading the blob is storage.ErrCorrupt; such a record never
// replaces a whole one.
//
// Where a header is damaged, the next record is searched for, by the mark. Since the bytes in between are a stranger's
// and may be made to look like records, from there to the end of the segment only records whose SHA-256 is right count,
// and notes do not. The bytes passed over are counted in Damage, and the blobs in them are storage.ErrNotFound.
//
// At the end of the last segment, the bytes after the last record are what a write left that did not come to its end:
// nobody was told that it did. They are cut off when the store is opened.
package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
)

// Store is a directory of segments. Open one, and Close it. All its methods may be called at the same time from
// anywhere.
type Store struct {
	config Config
	disk   folder.Disk
	damage Damage // found by Open
	queue  queue

	// turn is held by whoever changes something. What only its holder uses:
	turn    sync.Mutex
	active  *segment    // gets the next record; nil if there is none
	dirty   bool        // active has records that are not synced
	newest  uint32      // the highest number a segment ever had
	pending []location  // to be noted: they count no more
	out     []byte      // records on their way to the disk
	placed  []placement // what the last write put where
	written table       // which of placed has a key: the offset says it

	damaged map[location]recordHeader // used by Open alone

	// mu guards what readers see, for moments only; the holder of turn reads it without.
	mu       sync.RWMutex
	index    *index
	segments []*segment // by their numbers
	bytes    int64      // of all segments

	use folder.Use

	windows sync.Pool // of *[window]byte: what EachOf reads into
}

// Open opens the store in a directory and makes it if there is none. It reads all segments, at the speed of the disk or
// about a million blobs a second. It works on a full disk.
//
// A directory that holds something else, segments made by a newer version, and a store that another process has open
// (fsutil.ErrLocked) are refused, and so is one with a file that the disk cannot read. Damage is not: see Damage.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	d, err := folder.Open(c.Path, func(d folder.Disk) error {
		_, err := listSegments(d, c.Path)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("segments: %w", err)
	}
	s, err := openOn(ctx, c, d)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return s, nil
}

// openOn opens the store on a disk that nobody else uses.
func openOn(ctx context.Context, c Config, d folder.Disk) (*Store, error) {
	c.SegmentBytes = cmp.Or(c.SegmentBytes, defaultSegmentBytes)
	s := &Store{
		windows: sync.Pool{New: func() any { return new([window]byte) }},
		config:  c, disk: d,
		index: newIndex(), damaged: map[location]recordHeader{},
	}
	s.use.Name = "segments " + c.Path
	if err := s.recover(ctx); err != nil {
		s.closeFiles()
		return nil, err
	}
	return s, nil
}

// Close waits for the calls that are running, whose contexts the caller may end before, and gives the directory back.
// Every other use fails with fs.ErrClosed from now on.
func (s *Store) Close() error {
	first, mayWrite := s.use.End()
	if !first {
		return nil
	}
	var err error
	if mayWrite {
		if err = s.flushNotes(); err == nil {
			err = s.seal()
		}
	}
	s.closeFiles()
	return s.use.About(cmp.Or(err, s.disk.Close()))
}

func (s *Store) closeFiles() {
	for _, g := range s.segments {
		g.leave()
	}
}

// Usage tells what the store holds. Bytes are those of its files; what was dropped is among them until Compact has made
// room.
func (s *Store) Usage() storage.Usage {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return storage.Usage{Blobs: s.index.count, Bytes: s.bytes, Quota: s.config.Quota}
}

const (
	// MaxBlobSize bounds a blob, in bytes.
	MaxBlobSize = 64 << 10

	// MaxSegmentBytes bounds Config.SegmentBytes.
	MaxSegmentBytes = 1 << 30

	minSegmentBytes     = 4 << 10
	defaultSegmentBytes = 64 << 20
)

// Config says where a store is and how much it may hold.
type Config struct {
	// Path is the directory. It is made if it is missing.
	Path string

	// Quota is how many bytes all segments together may have. 0 means no limit but the disk. Compact and the notes
	// about what was dropped may exceed it for a moment, by what one segment holds, since that makes room.
	Quota int64

	// SegmentBytes is the size from which on a segment gets no more blobs: 4 KiB to MaxSegmentBytes. 0 means 64 MiB.
	SegmentBytes int64

	// Quiet is how long Compact leaves a segment alone after some of it was dropped, unless more than half of the quota
	// is used: where blobs go in the order in which they came, all of it goes soon, and copying what is left on the way
	// is work for nothing. 0 means no time.
	Quiet time.Duration
}

// Validate reports what is wrong with c.
func (c Config) Validate() error {
	switch {
	case c.Path == "":
		return errors.New("segments: no directory specified")
	case c.Quota < 0:
		return fmt.Errorf("segments %s: invalid quota of %d bytes", c.Path, c.Quota)
	case c.Quiet < 0:
		return fmt.Errorf("segments %s: invalid quiet period %s", c.Path, c.Quiet)
	case c.SegmentBytes != 0 && (c.SegmentBytes < minSegmentBytes || c.SegmentBytes > MaxSegmentBytes):
		return fmt.Errorf("segments %s: invalid segment size %d; expected %d to %d bytes", c.Path, c.SegmentBytes, minSegmentBytes, MaxSegmentBytes)
	}
	return nil
}
