package dir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/storage/volumes"
	"github.com/sheafgrid/sheaf/task"
)

// The names in a store's directory.
const (
	formatName = "format"
	formatPart = "format.part" // a format file being written
	tmpName    = "tmp"
	blobSuffix = ".blob"

	formatPrefix = "sheaf blobs "
)

// The versions of a store.
const (
	formatWithFiles   = 1
	formatWithVolumes = 2
)

func blobName(d task.Digest) string {
	hex := d.String()
	return hex[:2] + "/" + hex + blobSuffix
}

// parseBlobName reads the name of a file in a shard. ok is false for what is none of the store's.
func parseBlobName(shard, name string) (d task.Digest, ok bool) {
	hex, ok := strings.CutSuffix(name, blobSuffix)
	if !ok || !strings.HasPrefix(hex, shard) || hex != strings.ToLower(hex) {
		return task.Digest{}, false
	}
	d, err := task.ParseDigest(hex)
	return d, err == nil
}

// checkFormat reports whether a directory is a store (true), empty enough to become one (false), or neither (an error).
// It writes nothing.
func checkFormat(d folder.Disk, path string) (bool, error) {
	names, err := d.List(".")
	if err != nil {
		return false, fmt.Errorf("blob store %s: %w", path, err)
	}
	if !slices.Contains(names, formatName) {
		for _, n := range names {
			if n != folder.LockName && n != formatPart {
				return false, fmt.Errorf("%s contains %q but no file named %q, so it is not a blob store; choose an empty directory", path, n, formatName)
			}
		}
		return false, nil
	}
	text, err := readFormat(d)
	if err != nil {
		return false, fmt.Errorf("blob store %s: %w", path, err)
	}
	number, ok := strings.CutPrefix(text, formatPrefix)
	number, newline := strings.CutSuffix(number, "\n")
	version, err := strconv.ParseUint(number, 10, 32)
	switch {
	case !ok || !newline || err != nil || version == 0:
		return false, fmt.Errorf("%s contains a file named %q that starts with %q, so it is not a Sheaf blob store; choose an empty directory", path, formatName, text)
	case version > formatWithVolumes:
		return false, fmt.Errorf("the blob store %s was created by a newer version of sheaf (format %d; this version supports up to %d); update sheaf", path, version, formatWithVolumes)
	}
	return true, nil
}

// readFormat returns how the format file begins.
func readFormat(d folder.Disk) (string, error) {
	f, err := d.Open(formatName, false)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := folder.ReadUpTo(f, make([]byte, 32), 0)
	return string(b), err
}

// writeFormat turns an empty directory into a store, or changes a store's version. The format file is durable before
// anything else is made, so that a directory with anything else in it and no format file was never a store.
func writeFormat(d folder.Disk, version int) error {
	text := fmt.Appendf(nil, "%s%d\n", formatPrefix, version)
	if err := folder.ReplaceFile(d, formatPart, formatName, text); err != nil {
		return err
	}
	return d.SyncDir(".")
}

// emptyTmp makes the directory for temporary files, or removes what Puts left in it that never ended.
func emptyTmp(d folder.Disk) error {
	if err := d.Mkdir(tmpName); !errors.Is(err, fs.ErrExist) {
		return err
	}
	names, err := d.List(tmpName)
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := d.Remove(tmpName + "/" + n); err != nil {
			return err
		}
	}
	return nil
}

// shards is how many directories the blobs are spread over.
const shards = 256

func shardName(i int) string { return fmt.Sprintf("%02x", i) }

// shardSet knows which shards exist. A directory is made when the first blob comes for it, so that a small store stays
// small.
type shardSet struct {
	names [shards]sync.Mutex // each for the names in one shard, and what usage says of them

	mu   sync.Mutex
	made [shards]bool // durably

	unsynced sync.Map // the digests of new names that a power cut may take back
}

// hide keeps a new blob from everybody until its name is durable: whoever is told that a blob is there may count on it.
// Looking for it comes after looking for its file, or the file may appear in between.
func (s *shardSet) hide(d task.Digest) { s.unsynced.Store(d, nil) }

func (s *shardSet) show(d task.Digest) { s.unsynced.Delete(d) }

func (s *shardSet) hidden(d task.Digest) bool {
	_, unsynced := s.unsynced.Load(d)
	return unsynced
}

// find learns which shards a directory has. It syncs them all: what is in them may come from a process that died before
// it could.
func (s *shardSet) find(d folder.Disk) error {
	if err := d.SyncDir("."); err != nil {
		return err
	}
	names, err := d.List(".")
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.made {
		name := shardName(i)
		if !slices.Contains(names, name) {
			continue
		}
		if err := d.SyncDir(name); err != nil {
			return err
		}
		s.made[i] = true
	}
	return nil
}

func (s *shardSet) has(i int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made[i]
}

// makeShards makes those of the wanted shards that are missing, durably, with one sync.
func (s *Store) makeShards(wanted ...int) error {
	s.shards.mu.Lock()
	defer s.shards.mu.Unlock()
	missing := slices.DeleteFunc(slices.Clone(wanted), func(i int) bool { return s.shards.made[i] })
	if len(missing) == 0 {
		return nil
	}
	for _, i := range missing {
		if err := s.disk.Mkdir(shardName(i)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if err := s.use.Wrote(s.disk.SyncDir(".")); err != nil {
		return err
	}
	for _, i := range missing {
		s.shards.made[i] = true
	}
	return nil
}

// publish gives a finished file, of length bytes, the name of its blob. Its shard must be made. A blob that is new
// stays hidden until its shard is synced and show is called.
func (s *Store) publish(name string, digest task.Digest, length int64) error {
	to, lock := blobName(digest), &s.shards.names[digest[0]]
	lock.Lock()
	defer lock.Unlock()
	old, err := s.disk.Size(to)
	replaces := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return diskError(digest, err)
	}
	if !replaces {
		s.shards.hide(digest)
	}
	if err := s.disk.Rename(name, to); err != nil {
		if !replaces {
			s.shards.show(digest)
		}
		return diskError(digest, err)
	}
	if replaces {
		s.usage.remove(old)
	}
	s.usage.add(length)
	return nil
}

// blockSize is what file systems round files up to.
const blockSize = 4096

// onDisk is the space that a file of n bytes takes.
func onDisk(n int64) int64 { return (n + blockSize - 1) / blockSize * blockSize }

// usage counts what a store holds and what is being written. All sizes that it is given are those of files, in bytes.
type usage struct {
	quota   int64 // 0 means none
	volumes *volumes.Set

	mu       sync.Mutex
	blobs    int64 // in files of their own
	bytes    int64 // on disk
	reserved int64 // for files being written
}

// reserve keeps room for a file, or refuses. Whoever reserved must release the same size.
func (u *usage) reserve(size int64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := onDisk(size)
	if used := u.total().Bytes; u.quota > 0 && n > u.quota-used-u.reserved {
		return fmt.Errorf("%w: %d bytes needed, but the quota is %d bytes, with %d used and %d reserved",
			storage.ErrNoSpace, n, u.quota, used, u.reserved)
	}
	u.reserved += n
	return nil
}

// total returns the sum of files and volumes. u.mu is held.
func (u *usage) total() storage.Usage {
	blobs, bytes := u.volumes.Usage()
	return storage.Usage{Blobs: u.blobs + blobs, Bytes: u.bytes + bytes, Quota: u.quota}
}

func (u *usage) release(size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.reserved -= onDisk(size)
}

func (u *usage) add(size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.blobs++
	u.bytes += onDisk(size)
}

func (u *usage) remove(size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.blobs--
	u.bytes -= onDisk(size)
}

// Usage implements storage.Blobs. It counts files as Config.Quota does, and also damaged ones.
func (s *Store) Usage(ctx context.Context) (storage.Usage, error) {
	if err := s.use.Enter(ctx); err != nil {
		return storage.Usage{}, err
	}
	defer s.use.Leave()
	s.usage.mu.Lock()
	defer s.usage.mu.Unlock()
	return s.usage.total(), nil
}

// count looks at every blob once.
func (s *Store) count(ctx context.Context) error {
	for i := range shards {
		if err := ctx.Err(); err != nil {
			return err
		}
		entries, err := s.appendFiles(nil, i)
		if err != nil {
			return err
		}
		for _, e := range entries {
			size, err := s.disk.Size(blobName(e.Digest))
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return err
			}
			s.usage.add(size)
		}
	}
	return nil
}
