package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

const unfinished = imagedir.Unfinished // begins the names of files that are being written

var errMismatch = errors.New("does not match its digest") // the bytes do not have the digest that was asked for

var errDisk = errors.New("local disk error") // wrapped by errors of this machine's own disk

// fullDisk tells the machine's owner what to do. Which file met the end of the disk is of no use to them.
type fullDisk struct{ error }

func (e fullDisk) Unwrap() error { return e.error }

func (fullDisk) Error() string {
	return "the disk that holds the client's data directory is full. Free some space there; tasks will then resume automatically"
}

// diskError marks an error as one of this machine's disk. It returns nil for nil.
func diskError(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%w: %w", errDisk, err)
	if fsutil.IsNoSpace(err) {
		return fullDisk{err}
	}
	return err
}

// cache keeps programs and input ranges in files named by their digests, and unpacked images in folders. It drops those
// not used for longest. Files are verified when they are taken, so they need no sync. Its methods may be called from any
// goroutine.
type cache struct {
	dir      string
	removing sync.WaitGroup // of images, which takes seconds

	mu       sync.Mutex
	limit    int64
	entries  map[task.Digest]*cacheEntry
	size     int64 // of them all
	reserved int64 // of the limit, for outputs
}

type cacheEntry struct {
	size    int64
	image   bool // it is a folder
	partial bool // it is an interrupted download; written only while the entry is locked
	used    time.Time
	whole   time.Time     // when it was last found to match its digest; guarded by ready
	pins    int           // files that are in use are not dropped
	ready   chan struct{} // closed when nobody fetches or verifies it
}

// cached is a file of the cache that is in use. Close gives it back.
type cached struct {
	*os.File
	size    int64
	release func()
}

// content returns a reader of the whole file.
func (f *cached) content() *io.SectionReader { return io.NewSectionReader(f, 0, f.size) }

// Close gives the file back.
func (f *cached) Close() error {
	err := f.File.Close()
	if f.release != nil {
		f.release()
		f.release = nil
	}
	return err
}

func openCache(dir string, limit int64) (*cache, error) {
	c := &cache{dir: dir, limit: limit, entries: map[task.Digest]*cacheEntry{}}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), unfinished) {
			if !c.adoptPartial(f) {
				_ = os.RemoveAll(filepath.Join(dir, f.Name())) // what stays is tried again next time
			}
			continue
		}
		digest, err := task.ParseDigest(f.Name())
		if err != nil {
			continue // not ours
		}
		info, err := f.Info()
		if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
			continue
		}
		e := &cacheEntry{size: info.Size(), image: info.IsDir(), used: info.ModTime()}
		if !e.image && sandbox.IsShared(info) {
			e.used = time.Now()
		}
		if e.image {
			if e.size, err = imagedir.Size(c.path(digest)); err != nil {
				_ = c.remove(digest, e) // somebody has deleted parts of it
				continue
			}
		}
		c.entries[digest] = e
		c.size += e.size
	}
	c.evict()
	return c, nil
}

func (c *cache) path(d task.Digest) string { return filepath.Join(c.dir, d.String()) }

// take returns the content with a digest, of at most limit bytes, from the disk or from fetch. Errors wrap
// errMismatch after wrong bytes came twice, and errDisk where this machine's disk fails.
func (c *cache) take(ctx context.Context, d task.Digest, limit int64, fetch fetchFunc) (*cached, error) {
	e, err := c.lock(ctx, d)
	if err != nil {
		return nil, err
	}
	f, err := c.verified(d, e)
	for try := 0; f == nil && err == nil && try < 2; try++ {
		f, err = c.fill(d, e, limit, fetch)
		if errors.Is(err, errMismatch) && try == 0 && ctx.Err() == nil {
			err = nil // a mirror, or the start of an interrupted download, may be at fault
		}
	}
	c.unlock(d, e, f)
	return f, err
}

// touch reports whether the cache has a file, without verifying it, and counts that as a use.
func (c *cache) touch(d task.Digest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[d]
	if e == nil || e.ready != nil || e.partial {
		return false
	}
	e.used = time.Now()
	return true
}

// open opens a file or directory of the cache whose size is known.
func (c *cache) open(d task.Digest, size int64) (*cached, error) {
	f, err := os.Open(c.path(d))
	if err != nil {
		return nil, diskError(err)
	}
	return &cached{File: f, size: size}, nil
}

// lock waits until nobody else works on a digest's file, and pins it.
func (c *cache) lock(ctx context.Context, d task.Digest) (*cacheEntry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		e := c.entries[d]
		if e == nil {
			e = &cacheEntry{}
			c.entries[d] = e
		}
		if e.ready == nil {
			e.ready = make(chan struct{})
			e.pins++
			return e, nil
		}
		ready := e.ready
		c.mu.Unlock()
		select {
		case <-ready:
			c.mu.Lock()
		case <-ctx.Done():
			c.mu.Lock()
			return nil, context.Cause(ctx)
		}
	}
}

func (c *cache) unlock(d task.Digest, e *cacheEntry, f *cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(e.ready)
	e.ready = nil
	if e.partial && f == nil {
		e.pins, e.used = e.pins-1, time.Now()
		c.evict()
		return
	}
	c.size -= e.size
	if f == nil {
		delete(c.entries, d)
		return
	}
	e.size, e.used = f.size, time.Now()
	c.size += e.size
	f.release = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.pins--
		c.evict()
	}
	c.evict()
}

func (c *cache) resize(limit int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
	c.evict()
}

// reserve takes room for files that must stay, or gives it back.
func (c *cache) reserve(size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserved += size
	c.evict()
}

// mayReserve reports whether more bytes can be reserved now, and whether all of them ever can: half of the limit.
func (c *cache) mayReserve(more, all int64) (now, ever bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reserved+more <= c.limit/2, all <= c.limit/2
}

// evict drops the files used longest ago until the rest fits. The caller holds mu, or has the cache to itself.
func (c *cache) evict() {
	if c.size+c.reserved <= c.limit {
		return
	}
	var old []task.Digest
	for d, e := range c.entries {
		if e.pins == 0 {
			old = append(old, d)
		}
	}
	slices.SortFunc(old, func(a, b task.Digest) int {
		return cmp.Or(c.entries[a].used.Compare(c.entries[b].used), bytes.Compare(a[:], b[:]))
	})
	for _, d := range old {
		if c.size+c.reserved <= c.limit {
			return
		}
		c.forget(d)
	}
}

// forget drops what has a digest, unless it is in use. The caller holds mu.
func (c *cache) forget(d task.Digest) {
	e := c.entries[d]
	if e == nil || e.pins > 0 {
		return
	}
	if err := c.remove(d, e); err != nil && !errors.Is(err, os.ErrNotExist) {
		return // it goes on counting
	}
	c.size -= e.size
	delete(c.entries, d)
}

func (c *cache) remove(d task.Digest, e *cacheEntry) error {
	if e.partial {
		return os.Remove(c.partialPath(d))
	}
	if !e.image {
		return os.Remove(c.path(d))
	}
	old, err := imagedir.Discard(c.path(d))
	if err == nil {
		c.removing.Go(func() { _ = os.RemoveAll(old) }) // what stays is tried again at the next start
	}
	return err
}

// A file of largeFile bytes or more is verified once in verifyEvery: hashing Python takes as long as starting it.
const (
	largeFile   = 4 << 20
	verifyEvery = 5 * time.Second
)

// verifyInterval grows with the size of a large module, and more so in a browser, which hashes far more slowly.
func verifyInterval(size int64) time.Duration {
	extra := time.Duration(size/wasm.MaxBytes) * verifyEvery
	if runtime.GOOS == "js" {
		extra *= 20
	}
	return verifyEvery + extra
}

// verified opens a file that matches its digest; nil: there is none. It removes a damaged one.
func (c *cache) verified(d task.Digest, e *cacheEntry) (*cached, error) {
	f, err := c.open(d, e.size)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil || e.size >= largeFile && time.Since(e.whole) < verifyInterval(e.size) {
		return f, err
	}
	n, got, err := hashing.Read(f)
	if err != nil || got != d {
		_ = f.Close()
		return nil, diskError(os.Remove(c.path(d)))
	}
	f.size, e.whole = n, time.Now()
	if info, err := f.Stat(); err == nil && !sandbox.IsShared(info) {
		_ = os.Chtimes(c.path(d), e.whole, e.whole) // only the order after a restart depends on it
	}
	return f, nil
}
