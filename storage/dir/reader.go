package dir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/storage/volumes"
	"github.com/sheafgrid/sheaf/task"
)

// source is a blob's file, or its record in a volume.
type source interface {
	io.ReaderAt
	io.Closer
}

// stored is the stored form of one blob, open for reading.
type stored struct {
	file   source
	header header
	length int64 // of the file
	path   string
}

// Open implements storage.Blobs. The blob stays readable after the store is closed.
func (s *Store) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	if err := s.use.Enter(ctx); err != nil {
		return nil, err
	}
	defer s.use.Leave()
	f, err := s.openStored(digest)
	if err != nil {
		return nil, err
	}
	return &blob{stored: f, cache: s.cache}, nil
}

// openStored opens a blob's record or file, and reads its header.
func (s *Store) openStored(digest task.Digest) (*stored, error) {
	record, err := s.volumes.Open(digest)
	if err == nil {
		return readHeader(record, record.Length(), digest, s.config.Path+"/"+record.Name())
	}
	if !errors.Is(err, storage.ErrNotFound) {
		return nil, folder.ReadError(digest, err)
	}
	name := blobName(digest)
	f, err := s.disk.Open(name, false)
	if err == nil && s.shards.hidden(digest) {
		_ = f.Close()
		err = fs.ErrNotExist
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("blob %s: %w", digest, storage.ErrNotFound)
	}
	if err != nil {
		return nil, folder.ReadError(digest, err)
	}
	length, err := f.Length()
	if err != nil {
		_ = f.Close()
		return nil, folder.ReadError(digest, err)
	}
	return readHeader(f, length, digest, s.config.Path+"/"+name)
}

// readHeader begins to read a blob. If it fails, it closes f.
func readHeader(f source, length int64, digest task.Digest, path string) (_ *stored, err error) {
	defer func() {
		if err != nil {
			_ = f.Close()
		}
	}()
	b, err := folder.ReadUpTo(f, make([]byte, headerSize), 0)
	if err != nil {
		return nil, folder.ReadError(digest, err)
	}
	h, err := parseHeader(b, digest, length)
	if err != nil {
		return nil, fmt.Errorf("blob %s: %w: %s: %w", digest, storage.ErrCorrupt, path, err)
	}
	return &stored{file: f, header: h, length: length, path: path}, nil
}

// entry reads a line of the table.
func (b *stored) entry(i int64) (entry, error) {
	var buf [entrySize]byte
	if err := b.readFull(buf[:], b.header.tableOffset(b.length)+i*entrySize); err != nil {
		return entry{}, err
	}
	e, err := parseEntry(buf[:], b.header, i, b.length)
	if err == nil && b.header.chunks() == 1 && e.sum != b.header.digest {
		err = errors.New("the digest of the only chunk differs from the blob's digest")
	}
	if err != nil {
		return entry{}, b.corrupt(i, err)
	}
	return e, nil
}

// chunk reads and checks chunk i. What it returns is u's and lasts until u is used again.
func (b *stored) chunk(u *unpacker, i int64, e entry) ([]byte, error) {
	n := b.header.chunkLen(i)
	space := &u.space
	if e.encoding == encodingZstd {
		space = &u.stored
	}
	*space = grow((*space)[:0], e.length)[:e.length]
	raw := *space
	if err := b.readFull(raw, e.offset); err != nil {
		return nil, err
	}
	if crc32.Checksum(raw, castagnoli) != e.crc {
		return nil, b.corrupt(i, errors.New("checksum mismatch"))
	}
	chunk := raw
	if e.encoding == encodingZstd {
		var err error
		if chunk, err = u.expand(n); err != nil {
			return nil, b.corrupt(i, err)
		}
	}
	if task.Sum(chunk) != e.sum {
		return nil, b.corrupt(i, errors.New("digest mismatch"))
	}
	return chunk, nil
}

// readFull fills p. A file that ends too early is damaged.
func (b *stored) readFull(p []byte, offset int64) error {
	n, err := b.file.ReadAt(p, offset)
	switch {
	case n == len(p):
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("blob %s: %w: %s ends at byte %d", b.header.digest, storage.ErrCorrupt, b.path, offset+int64(n))
	}
	return folder.ReadError(b.header.digest, err)
}

func (b *stored) corrupt(i int64, why error) error {
	return fmt.Errorf("blob %s: %w: %s, chunk %d of %d: %w", b.header.digest, storage.ErrCorrupt, b.path, i+1, b.header.chunks(), why)
}

// blob is a blob that a caller of Open reads.
type blob struct {
	*stored
	cache  *cache
	closed atomic.Bool
}

// ReadAt implements io.ReaderAt.
func (b *blob) ReadAt(p []byte, off int64) (int, error) {
	if b.closed.Load() {
		return 0, storage.About(b.header.digest, fs.ErrClosed)
	}
	return storage.ReadChunks(b.header.digest, b.header.size, p, off, func(p []byte, i int64, within int) (int, error) {
		return b.cache.read(chunkKey{b.header.digest, i}, p, within, func(u *unpacker) ([]byte, error) {
			e, err := b.entry(i)
			if err != nil {
				return nil, err
			}
			return b.chunk(u, i, e)
		})
	})
}

// Close implements io.Closer.
func (b *blob) Close() error {
	if b.closed.Swap(true) {
		return nil
	}
	return b.file.Close()
}

// Size implements storage.Blob.
func (b *blob) Size() int64 { return b.header.size }

// Pace is called before bytes more of the disk are read, and returns when that is welcome. Its error ends the reading.
type Pace = func(ctx context.Context, bytes int) error

// Verify reads a whole blob from the disk, whatever is in memory, and checks every byte of its file. Damage is
// ErrCorrupt.
func (s *Store) Verify(ctx context.Context, digest task.Digest) error {
	return s.verify(ctx, digest, func(context.Context, int) error { return nil })
}

// Scrub verifies all blobs whose digests are from or higher, in their order, at the pace given. It calls each with
// every blob and nil or ErrCorrupt: so a scrub that was interrupted can go on where it was. A file that the disk fails
// to read is as good as damaged. An error of each ends it and is returned as it is, as is any other failure.
func (s *Store) Scrub(ctx context.Context, from task.Digest, pace Pace, each func(task.Digest, error) error) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	return s.walk(ctx, from, func(d task.Digest, _ int64) error {
		err := s.verify(ctx, d, pace)
		if errors.Is(err, storage.ErrNotFound) {
			return nil // deleted meanwhile
		}
		if err != nil && !errors.Is(err, storage.ErrCorrupt) {
			return err
		}
		return each(d, err)
	})
}

func (s *Store) verify(ctx context.Context, digest task.Digest, pace Pace) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	b, err := s.openStored(digest)
	if err != nil {
		return err
	}
	err = s.verifyStored(ctx, b, pace)
	return cmp.Or(err, storage.About(digest, b.file.Close()))
}

// verifyStored checks what reading a range cannot: that the chunks follow each other without gaps, and that together
// they have the blob's digest.
func (s *Store) verifyStored(ctx context.Context, b *stored, pace Pace) error {
	sum, next := hashing.New(), int64(headerSize)
	for i := range b.header.chunks() {
		e, err := b.entry(i)
		if err != nil {
			return err
		}
		if e.offset != next {
			return b.corrupt(i, fmt.Errorf("the chunk starts at byte %d instead of %d", e.offset, next))
		}
		next += int64(e.length)
		if err := pace(ctx, e.length+entrySize); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return storage.About(b.header.digest, err)
		}
		err = s.cache.borrow(func(u *unpacker) error {
			chunk, err := b.chunk(u, i, e)
			sum.Write(chunk)
			return err
		})
		if err != nil {
			return err
		}
	}
	if table := b.header.tableOffset(b.length); next != table {
		return fmt.Errorf("blob %s: %w: %s: the chunks end at byte %d, but the table starts at %d", b.header.digest, storage.ErrCorrupt, b.path, next, table)
	}
	if got := sum.Digest(); got != b.header.digest {
		return fmt.Errorf("blob %s: %w: %s: the chunks have digest %s", b.header.digest, storage.ErrCorrupt, b.path, got)
	}
	return nil
}

// List implements storage.Blobs. It reads the header of each file, and keeps the names of one shard, a 256th of all, in
// memory.
func (s *Store) List(ctx context.Context, fn func(task.Digest, int64) error) error {
	if err := s.use.Enter(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	return s.walk(ctx, task.Digest{}, func(d task.Digest, size int64) error {
		if size != storage.UnknownSize {
			return fn(d, size)
		}
		b, err := s.openStored(d)
		if err == nil {
			size, err = b.header.size, b.file.Close()
		}
		if errors.Is(err, storage.ErrNotFound) {
			return nil // deleted meanwhile
		}
		if err != nil && !errors.Is(err, storage.ErrCorrupt) {
			return err
		}
		return fn(d, size)
	})
}

// walk calls fn for every blob from a digest on, in their order. The size is unknown for blobs that have their own file.
func (s *Store) walk(ctx context.Context, from task.Digest, fn func(digest task.Digest, size int64) error) error {
	for i := int(from[0]); i < shards; i++ {
		entries, err := s.appendFiles(s.volumes.List(byte(i)), i)
		if err != nil {
			return s.use.About(err)
		}
		for _, e := range entries {
			if bytes.Compare(e.Digest[:], from[:]) < 0 {
				continue
			}
			if err := ctx.Err(); err != nil {
				return s.use.About(err)
			}
			if err := fn(e.Digest, e.Size); err != nil {
				return err
			}
		}
	}
	return nil
}

// appendFiles adds the blobs that have a file in shard i to a sorted list, and keeps it sorted and free of duplicates.
func (s *Store) appendFiles(entries []volumes.Entry, i int) ([]volumes.Entry, error) {
	if !s.shards.has(i) {
		return entries, nil
	}
	shard := shardName(i)
	names, err := s.disk.List(shard)
	if err != nil {
		return nil, err
	}
	for _, n := range names {
		if d, ok := parseBlobName(shard, n); ok {
			entries = append(entries, volumes.Entry{Digest: d, Size: storage.UnknownSize})
		}
	}
	slices.SortStableFunc(entries, func(a, b volumes.Entry) int { return bytes.Compare(a.Digest[:], b.Digest[:]) })
	return slices.CompactFunc(entries, func(a, b volumes.Entry) bool { return a.Digest == b.Digest }), nil
}
