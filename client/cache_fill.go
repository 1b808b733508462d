package client

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// fetchFunc writes a file's content to w, apart from the first have bytes.
type fetchFunc func(have int64, w io.Writer) error

// An interrupted download is kept, and resumed when the file is next needed. It counts against the cache's limit and is
// evicted like any other file.
const (
	minPartial  = 1 << 20            // bytes below which it is not worth a file
	keepPartial = 7 * 24 * time.Hour // after which a starting client deletes it
)

// partialPath is where a file is while it is downloaded. Older clients delete such files when they start.
func (c *cache) partialPath(d task.Digest) string { return filepath.Join(c.dir, unfinished+d.String()) }

// adoptPartial adds a file to the cache, and reports whether it did, if it is an interrupted download worth resuming.
func (c *cache) adoptPartial(f fs.DirEntry) bool {
	d, badName := task.ParseDigest(strings.TrimPrefix(f.Name(), unfinished))
	info, err := f.Info()
	if badName != nil || err != nil || !info.Mode().IsRegular() || info.Size() < minPartial || time.Since(info.ModTime()) > keepPartial {
		return false
	}
	if _, err := os.Lstat(c.path(d)); err == nil {
		return false
	}
	c.entries[d] = &cacheEntry{size: info.Size(), partial: true, used: info.ModTime()}
	c.size += info.Size()
	return true
}

// fill downloads a file of at most limit bytes, or what is missing of it. The caller has locked the entry.
func (c *cache) fill(d task.Digest, e *cacheEntry, limit int64, fetch fetchFunc) (*cached, error) {
	f, err := os.OpenFile(c.partialPath(d), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, diskError(err)
	}
	w := &growingFile{f: f, limit: limit, grown: func(size int64) { c.setSize(e, size) }}
	err = w.complete(d, fetch)
	// Not every system renames a file that is open.
	err = cmp.Or(err, diskError(f.Close()))
	if err == nil {
		err = diskError(fsutil.RenameNew(f.Name(), c.path(d)))
	}
	e.partial = err != nil && w.size >= minPartial && !errors.Is(err, errMismatch) && !errors.Is(err, errDisk)
	if err != nil {
		if !e.partial {
			_ = os.Remove(f.Name())
		}
		return nil, err
	}
	e.whole = time.Now()
	return c.open(d, w.size)
}

// setSize records the size of a file that is being written, and evicts others to make room for it.
func (c *cache) setSize(e *cacheEntry, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.size += size - e.size
	e.size = size
	c.evict()
}

// growingFile is a download on the disk.
type growingFile struct {
	f           *os.File
	size, limit int64
	grown       func(size int64)
}

// complete appends what is missing, and checks the digest of the whole file.
func (w *growingFile) complete(d task.Digest, fetch fetchFunc) (err error) {
	h := sha256.New()
	if w.size, err = io.Copy(h, w.f); err != nil {
		return diskError(err)
	}
	matches := func() bool { return task.Digest(h.Sum(nil)) == d }
	if w.size >= w.limit && !matches() { // damaged on the disk, which is no source's fault
		if _, err := w.f.Seek(0, io.SeekStart); err != nil {
			return diskError(err)
		}
		if err := w.f.Truncate(0); err != nil {
			return diskError(err)
		}
		w.size = 0
		h.Reset()
	}
	if w.size < w.limit && !matches() { // the client may have stopped just before the rename
		if err := fetch(w.size, io.MultiWriter(w, h)); err != nil {
			return err
		}
	}
	if !matches() {
		return fmt.Errorf("%s %w", d.Short(), errMismatch)
	}
	return nil
}

func (w *growingFile) Write(b []byte) (int, error) {
	if int64(len(b)) > w.limit-w.size {
		return 0, fmt.Errorf("the file is larger than expected, so it %w", errMismatch)
	}
	w.grown(w.size + int64(len(b)))
	n, err := w.f.Write(b)
	w.size += int64(n)
	return n, diskError(err)
}
