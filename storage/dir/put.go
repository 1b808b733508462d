package dir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/storage/volumes"
	"github.com/sheafgrid/sheaf/task"
)

// Put implements storage.Blobs.
func (s *Store) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if err := s.use.EnterWrite(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	if err := storage.CheckSize(digest, size, s.config.MaxBlob); err != nil {
		return err
	}
	small, room := size <= storage.MaxSmallSize && s.goesIntoVolume(digest), maxFileSize(size)
	if small {
		room = maxRecordSize(size)
	}
	if err := s.usage.reserve(room); err != nil {
		return storage.About(digest, err)
	}
	defer s.usage.release(room)

	if small {
		blob, err := storage.ReadSmall(ctx, digest, size, r)
		if err != nil {
			return err
		}
		return diskError(digest, s.putInVolumes(ctx, []storage.Small{blob}))
	}
	name := s.tempName()
	if _, ok := r.(storage.Staged); ok {
		defer s.discard(name) // a rename does nothing if both names belong to the same file
	}
	length, err := s.receive(ctx, name, header{digest: digest, size: size}, r)
	if err == nil {
		err = diskError(digest, s.makeShards(int(digest[0])))
	}
	if err == nil {
		err = s.publish(name, digest, length)
	}
	if err != nil {
		s.discard(name)
		return err
	}
	if planted.Is(planted.DropDirectorySync) {
		s.shards.show(digest)
		return nil
	}
	if err := s.use.Wrote(s.disk.SyncDir(shardName(int(digest[0])))); err != nil {
		return diskError(digest, err)
	}
	s.shards.show(digest)
	return nil
}

func (s *Store) tempName() string {
	return tmpName + "/" + strconv.FormatUint(s.temp.Add(1), 10)
}

// discard removes a temporary file. Should that fail, Open does it later.
func (s *Store) discard(name string) { _ = s.disk.Remove(name) }

// receive writes a blob's file, synced, from what r delivers. It returns the length of the file. Errors of the disk are
// told from those of r here, where they arise: a sender whose own disk is full does not fill ours.
func (s *Store) receive(ctx context.Context, name string, h header, r io.Reader) (int64, error) {
	if staged, ok := r.(storage.Staged); ok {
		return s.adopt(ctx, name, h, staged)
	}
	f, err := s.disk.Create(name)
	if err != nil {
		return 0, diskError(h.digest, err)
	}
	w := &writer{store: s, file: f, header: h, pending: h.append(nil), offset: headerSize}
	err = w.copy(ctx, storage.NewBody(h.digest, h.size, r))
	if err == nil {
		err = w.finish()
	}
	return w.written, cmp.Or(err, diskError(h.digest, f.Close()))
}

// writer writes one blob's file from the front to the back.
type writer struct {
	store   *Store
	file    folder.File
	header  header
	pending []byte // goes before the next chunk
	offset  int64  // of the next chunk
	table   []byte
	index   int64
	written int64
	synced  int64 // offset at the last sync
}

// smallBuffer is how large a blob is, in bytes, that gets a buffer of its own and not one for a whole chunk.
const smallBuffer = 64 << 10

// copy writes all chunks of body. It holds a packer only while a chunk is compressed and written, never while it waits
// for the sender.
func (w *writer) copy(ctx context.Context, body *storage.Body) error {
	var buf []byte
	if w.header.size <= smallBuffer {
		buf = make([]byte, max(w.header.size, 1))
	} else {
		whole := w.store.buffers.Get().(*[storage.ChunkSize]byte)
		defer w.store.buffers.Put(whole)
		buf = whole[:]
	}
	for {
		chunk, err := body.Next(ctx, buf)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		err = w.chunk(ctx, chunk)
		if err == nil && w.offset-w.synced >= storage.SyncEvery {
			err = w.sync()
		}
		if err != nil {
			return err
		}
	}
}

func (w *writer) chunk(ctx context.Context, chunk []byte) error {
	k, err := w.store.packers.take(ctx)
	if err != nil {
		return storage.About(w.header.digest, err)
	}
	defer w.store.packers.give(k)
	k.out = append(k.out, w.pending...)
	w.pending = w.pending[:0]
	sum := w.header.digest // of a blob that is one chunk: body checks it before anyone sees the file
	if w.header.size > storage.ChunkSize {
		sum = task.Sum(chunk)
	}
	var e entry
	k.out, e, err = k.pack(k.out, chunk, sum, w.offset)
	if err != nil {
		return storage.About(w.header.digest, err)
	}
	w.table = e.append(w.table, w.header.digest, w.index)
	w.offset += int64(e.length)
	w.index++
	return w.write(k.out)
}

// finish writes the table and waits until all is on the disk.
func (w *writer) finish() error {
	if err := w.write(append(w.pending, w.table...)); err != nil {
		return err
	}
	return w.sync()
}

func (w *writer) sync() error {
	w.synced = w.offset
	return diskError(w.header.digest, w.store.use.Wrote(w.file.Sync()))
}

func (w *writer) write(b []byte) error {
	n, err := w.file.Write(b)
	w.written += int64(n)
	return diskError(w.header.digest, err)
}

const (
	// batchFiles is how many files of a batch are open at once. Each peer may send a dozen batches at a time.
	batchFiles = 16

	// batchSyncs is how many syncs are under way at once: file systems with a journal put them into one write of it.
	batchSyncs = 4
)

// PutBatch implements storage.Blobs.
func (s *Store) PutBatch(ctx context.Context, blobs []storage.Small) error {
	if err := s.use.EnterWrite(ctx); err != nil {
		return err
	}
	defer s.use.Leave()
	if err := storage.CheckBatch(blobs, s.config.MaxBlob); err != nil {
		return err
	}
	once := storage.Distinct(blobs)
	room := roomFor(once)
	if err := s.usage.reserve(room); err != nil {
		return fmt.Errorf("batch of %d blobs: %w", len(blobs), err)
	}
	defer s.usage.release(room)

	var shared, separate []storage.Small
	for _, b := range once {
		if s.goesIntoVolume(b.Digest) {
			shared = append(shared, b)
		} else {
			separate = append(separate, b)
		}
	}
	err := s.putInVolumes(ctx, shared)
	if err == nil && len(separate) > 0 {
		err = s.putInFiles(ctx, separate)
	}
	if err != nil {
		return fmt.Errorf("batch of %d blobs: %w", len(blobs), err)
	}
	return nil
}

// maxRecordSize returns the most bytes that a small blob takes, in a volume or in a file.
func maxRecordSize(size int64) int64 { return volumes.Overhead + maxFileSize(size) }

// roomFor returns the most disk space that small blobs take.
func roomFor(blobs []storage.Small) (room int64) {
	for _, b := range blobs {
		room += onDisk(maxRecordSize(int64(len(b.Bytes))))
	}
	return room
}

// putInFiles writes all files, then syncs them, then gives them their names, then syncs each directory once.
func (s *Store) putInFiles(ctx context.Context, blobs []storage.Small) error {
	var touched []int
	for _, b := range blobs {
		touched = append(touched, int(b.Digest[0]))
	}
	slices.Sort(touched)
	touched = slices.Compact(touched)
	if err := s.makeShards(touched...); err != nil {
		return folder.NoSpace(err)
	}
	for part := range slices.Chunk(blobs, batchFiles) {
		if err := s.putPart(ctx, part); err != nil {
			return err
		}
	}
	err := parallel(touched, func(i int) error { return s.use.Wrote(s.disk.SyncDir(shardName(i))) })
	if err != nil {
		return err
	}
	for _, b := range blobs {
		s.shards.show(b.Digest)
	}
	return nil
}

// batchFile is a file of a batch that has no name yet.
type batchFile struct {
	file   folder.File // nil once it is closed
	temp   string
	digest task.Digest
	length int64
}

func (s *Store) putPart(ctx context.Context, part []storage.Small) error {
	files, err := s.writePart(ctx, part)
	defer func() {
		for _, f := range files {
			if f.file != nil {
				_ = f.file.Close()
			}
			if f.temp != "" {
				s.discard(f.temp)
			}
		}
	}()
	if err != nil {
		return err
	}
	err = parallel(files, func(f *batchFile) error {
		err := cmp.Or(s.use.Wrote(f.file.Sync()), f.file.Close())
		f.file = nil
		return diskError(f.digest, err)
	})
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := s.publish(f.temp, f.digest, f.length); err != nil {
			return err
		}
		f.temp = ""
	}
	return nil
}

// writePart writes files and leaves them open. After an error it returns those that it made.
func (s *Store) writePart(ctx context.Context, part []storage.Small) (files []*batchFile, err error) {
	k, err := s.packers.take(ctx)
	if err != nil {
		return nil, err
	}
	defer s.packers.give(k)
	for _, b := range part {
		if err := ctx.Err(); err != nil {
			return files, err
		}
		k.out, err = k.appendFile(k.out[:0], b)
		if err != nil {
			return files, storage.About(b.Digest, err)
		}
		temp := s.tempName()
		f, err := s.disk.Create(temp)
		if err != nil {
			return files, diskError(b.Digest, err)
		}
		files = append(files, &batchFile{file: f, temp: temp, digest: b.Digest, length: int64(len(k.out))})
		if _, err := f.Write(k.out); err != nil {
			return files, diskError(b.Digest, err)
		}
	}
	return files, nil
}

// appendFile appends the whole file of a small blob.
func (k *packer) appendFile(out []byte, b storage.Small) ([]byte, error) {
	h := header{digest: b.Digest, size: int64(len(b.Bytes))}
	out = h.append(out)
	if h.size == 0 {
		return out, nil
	}
	out, e, err := k.pack(out, b.Bytes, b.Digest, headerSize)
	if err != nil {
		return out, err
	}
	return e.append(out, b.Digest, 0), nil
}

// parallel calls do for every item, a few at a time. It waits for all calls, and returns the first error.
func parallel[T any](items []T, do func(T) error) error {
	var g errgroup.Group
	g.SetLimit(batchSyncs)
	for _, item := range items {
		g.Go(func() error { return do(item) })
	}
	return g.Wait()
}
