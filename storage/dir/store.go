// Package dir keeps blobs in a directory, compressed. Each has a file of its own, except that after EnableVolumes
// blobs of up to 1 MiB share files (package volumes), which makes storing them several times cheaper.
//
// What a Put has acknowledged is on the disk, file and name; what it has not is invisible, whenever the process or the
// power ends. Every byte read is checked before it is returned, and any bit that flips in a stored blob is found.
// Memory is bounded: a Put holds one chunk, and all reading together Config.Coders chunks. The package starts no
// goroutine but those that PutBatch waits for, writes nothing outside of its directory, and logs nothing.
//
// A store holds compressors, and those hold channels: a store that is opened in a testing/synctest bubble belongs to
// that bubble.
//
// # The directory
//
//	format        the text "sheaf blobs 1\n", or "sheaf blobs 2\n" if there may be volumes
//	lock          locked while a process has the store open
//	tmp/          files being written; emptied when the store is opened
//	00/ ... ff/   the blobs, as far as there are any:
//	              <first two digits>/<64 digits of the SHA-256>.blob
//	volumes/      the shared files; each record in them has the format of a blob's file
//
// A blob is written to tmp, synced, renamed to its place, and then its directory is synced. Putting a blob that is
// there already writes it again and replaces it. A storage.Staged file is linked into tmp instead of being copied. Files
// with other names are left alone.
//
// # The format of a file
//
// The bytes of the blob are cut into chunks of 1 MiB, the last one shorter, and each chunk is compressed alone, so that
// any range can be read by expanding the chunks it touches. All integers are big-endian.
//
//	header      56 bytes
//	chunks      one after the other, without gaps
//	table       56 bytes a chunk, up to the end of the file
//
// The header:
//
//	0   8   magic, the characters "sheafblb"
//	8   1   version, 1
//	9   1   20: chunks have 2^20 bytes
//	10  2   zero
//	12  8   size of the blob, in bytes
//	20  32  SHA-256 of the blob
//	52  4   CRC-32C of the 52 bytes before
//
// An entry of the table:
//
//	0   8   offset of the chunk in the file
//	8   4   its length there, in bytes
//	12  1   how it is stored: 0 as it is, 1 as one zstd frame
//	13  3   zero
//	16  4   CRC-32C of the chunk as stored
//	20  32  SHA-256 of the chunk itself
//	52  4   CRC-32C of the blob's SHA-256, the chunk's number (8 bytes), and the 52 bytes before
//
// The number of chunks, and with the size of the file the place of the table, follow from the size in the header. A
// chunk that zstd does not shorten by a sixteenth is stored as it is. Which bytes zstd makes may change with its
// version; nothing but this table depends on them.
package dir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/storage/volumes"
	"github.com/sheafgrid/sheaf/task"
)

// Store is a directory of blobs. Open one, and Close it.
type Store struct {
	config Config
	disk   folder.Disk

	packers *packers
	cache   *cache
	buffers sync.Pool // *[storage.ChunkSize]byte, for chunks on their way in

	volumes        *volumes.Set
	volumesEnabled atomic.Bool

	temp   atomic.Uint64
	shards shardSet
	usage  usage
	use    folder.Use
}

var _ storage.Blobs = (*Store)(nil)

// Open opens the store in a directory and makes it if there is none. It looks at the name and size of every file, to
// know what space is used: about a second for each 100,000 blobs. It works on a full disk.
//
// A directory that holds something else, one made by a newer version, and one that another process has open
// (fsutil.ErrLocked) are refused.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	d, err := folder.Open(c.Path, func(d folder.Disk) error {
		_, err := checkFormat(d, c.Path)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("blob store: %w", err)
	}
	s, err := openOn(ctx, c, d)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return s, nil
}

func newStore(c Config, d folder.Disk) *Store {
	c.MaxBlob, c.Coders = cmp.Or(c.MaxBlob, storage.MaxBlobSize), cmp.Or(c.Coders, defaultCoders)
	s := &Store{config: c, disk: d, packers: newPackers(c.Coders), cache: newCache(c.Coders)}
	s.use.Name = "blob store " + c.Path
	s.buffers.New = func() any { return new([storage.ChunkSize]byte) }
	s.usage.quota = c.Quota
	return s
}

// openOn opens the store on a disk that nobody else uses.
func openOn(ctx context.Context, c Config, d folder.Disk) (*Store, error) {
	s := newStore(c, d)
	made, err := checkFormat(d, c.Path)
	if err != nil {
		return nil, err
	}
	if !made {
		err = writeFormat(d, formatWithFiles)
	}
	if err == nil {
		err = emptyTmp(d)
	}
	if err == nil {
		err = s.load(ctx)
	}
	if err != nil {
		return nil, s.use.About(err)
	}
	return s, nil
}

// load finds out what the directory holds.
func (s *Store) load(ctx context.Context) (err error) {
	if err := s.shards.find(s.disk); err != nil {
		return err
	}
	s.volumes, err = volumes.Open(ctx, s.disk, &s.use)
	if err != nil {
		return err
	}
	s.usage.volumes = s.volumes
	return s.count(ctx)
}

// maintainAtClose bounds the time that Close spends on making deletions durable.
const maintainAtClose = 2 * time.Second

// Close waits for the calls that are running, whose contexts the caller may end before, and gives the directory back.
// Blobs that are open stay readable; every other use fails with fs.ErrClosed from now on.
func (s *Store) Close() error {
	first, mayWrite := s.use.End()
	if !first {
		return nil
	}
	var err error
	for more, until := mayWrite, time.Now().Add(maintainAtClose); more && err == nil && time.Now().Before(until); {
		more, err = s.volumes.Maintain(context.Background())
	}
	if errors.Is(err, storage.ErrNoSpace) {
		err = nil // the blobs come back, as after a power cut
	}
	s.volumes.Close()
	return s.use.About(errors.Join(err, s.disk.Close()))
}

// diskError names the blob that an error of the disk is about. nil stays nil.
func diskError(digest task.Digest, err error) error {
	return storage.About(digest, folder.NoSpace(err))
}

// Has implements storage.Blobs.
func (s *Store) Has(ctx context.Context, digest task.Digest) (bool, error) {
	if err := s.use.Enter(ctx); err != nil {
		return false, err
	}
	defer s.use.Leave()
	if s.volumes.Has(digest) {
		return true, nil
	}
	_, err := s.disk.Size(blobName(digest))
	if errors.Is(err, fs.ErrNotExist) || err == nil && s.shards.hidden(digest) {
		return false, nil
	}
	return err == nil, diskError(digest, err)
}

// Delete implements storage.Blobs. The space of a blob in a volume is freed by Maintain.
func (s *Store) Delete(ctx context.Context, digest task.Digest) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	s.volumes.Delete(digest)
	name, lock := blobName(digest), &s.shards.names[digest[0]]
	lock.Lock()
	defer lock.Unlock()
	size, err := s.disk.Size(name)
	if err == nil {
		err = s.disk.Remove(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return diskError(digest, err)
	}
	s.shards.show(digest)
	s.usage.remove(size)
	return nil
}

// Config says where a store is and what it may use.
type Config struct {
	// Path is the directory. Open makes it if it is missing.
	Path string

	// Quota bounds the space of all files together, in bytes, each file rounded up to 4 KiB as file systems do. A Put
	// needs room for the blob as if it did not compress. 0 means no limit.
	Quota int64

	// MaxBlob bounds one blob, in bytes. 0 means storage.MaxBlobSize.
	MaxBlob int64

	// Coders is how many chunks are compressed at once, and how many expanded ones are kept for the next reader: about
	// 5 MiB of memory for each, once used. 0 means 8.
	Coders int
}

const defaultCoders = 8

// Validate reports what is wrong with c.
func (c Config) Validate() error {
	switch {
	case c.Path == "":
		return errors.New("blob store: no directory specified")
	case c.Quota < 0:
		return fmt.Errorf("blob store %s: invalid quota of %d bytes", c.Path, c.Quota)
	case c.MaxBlob < 0 || c.MaxBlob > storage.MaxBlobSize:
		return fmt.Errorf("blob store %s: invalid maximum blob size %d; expected 0 to %d bytes", c.Path, c.MaxBlob, storage.MaxBlobSize)
	case c.Coders < 0 || c.Coders > 1024:
		return fmt.Errorf("blob store %s: invalid number of coders %d; expected 0 to 1024", c.Path, c.Coders)
	}
	return nil
}

// OpenReadOnly opens the store in a directory for looking: nothing is written there, no lock is taken, and nobody else
// may have it open. What would change something fails with fs.ErrPermission.
func OpenReadOnly(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	d, err := folder.OpenReadOnly(c.Path)
	if err != nil {
		return nil, fmt.Errorf("blob store: %w", err)
	}
	s := newStore(c, d)
	_ = s.use.Break(fs.ErrPermission)
	made, err := checkFormat(s.disk, c.Path)
	if err == nil && !made {
		err = fmt.Errorf("the directory is empty: %w", fs.ErrNotExist)
	}
	if err == nil {
		err = s.load(ctx)
	}
	if err != nil {
		_ = d.Close()
		return nil, s.use.About(err)
	}
	return s, nil
}
