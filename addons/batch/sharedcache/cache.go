// Package sharedcache lets the nodes of a site share downloads through a directory on a network file system.
//
// Nothing in the directory is trusted: clients copy a file to their own disk and verify it there. Correctness depends
// neither on locks nor on the nodes' clocks. If the directory is full, read-only or hangs, clients download for
// themselves.
package sharedcache

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

const (
	suffix    = ".blob"
	chunkSize = 1 << 20
	// A file system hangs if an operation takes longer than stallAfter, plus a second for each chunk that it moves.
	stallAfter = 30 * time.Second
)

// ownFiles matches entries, claims and unfinished files, so that pruning never deletes anything else.
var ownFiles = strings.Repeat("[0-9a-f]", 2*len(task.Digest{})) + suffix + "*"

var errStalled = errors.New("the file system is not responding")

// Cache is one process's handle on the directory. It is safe for concurrent use.
type Cache struct {
	dir   string
	limit int64
	log   *slog.Logger

	stalled atomic.Bool
	failing atomic.Bool // the latest Put failed, so those of other nodes are not worth waiting for
	pruned  atomic.Bool
	warning sync.Once
	claims  sync.WaitGroup
}

// New returns a cache of about limit bytes. The directory is created when it is first needed.
func New(dir string, limit int64, log *slog.Logger) *Cache {
	return &Cache{dir: dir, limit: limit, log: log}
}

// Close waits briefly for this process's claims to be withdrawn. The contexts passed to Await must have ended.
func (c *Cache) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.do(ctx, 0, func() error { c.claims.Wait(); return nil })
}

// IsPrivate reports whether the directory is closed to other users, as it is if Sheaf creates it.
func (c *Cache) IsPrivate(ctx context.Context) bool {
	return c.do(ctx, 0, func() error {
		_ = os.MkdirAll(c.dir, 0o700) // Stat fails too
		info, err := os.Stat(c.dir)
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			return os.ErrPermission
		}
		return err
	}) == nil
}

func (c *Cache) path(d task.Digest) string { return filepath.Join(c.dir, d.String()+suffix) }

// open returns an entry's content, or nil if it cannot be read.
func (c *Cache) open(ctx context.Context, d task.Digest) io.ReadCloser {
	var f *os.File
	err := c.do(ctx, 0, func() (err error) {
		info, err := os.Lstat(c.path(d))
		if err != nil || !info.Mode().IsRegular() {
			return os.ErrNotExist
		}
		userdir.Touch(c.path(d))
		f, err = os.Open(c.path(d))
		return err
	})
	if err != nil {
		return nil
	}
	return &entry{ctx, c, f}
}

// entry is an open file whose reads cannot hang.
type entry struct {
	ctx   context.Context
	cache *Cache
	file  *os.File
}

func (e *entry) Read(p []byte) (int, error) {
	buf := make([]byte, min(len(p), chunkSize)) // an abandoned read must not write to p later
	err := e.cache.do(e.ctx, 0, func() error {
		n, err := e.file.Read(buf)
		buf = buf[:n]
		return err
	})
	if err != nil {
		return 0, err
	}
	return copy(p, buf), nil
}

func (e *entry) Close() error { return e.cache.do(e.ctx, 0, e.file.Close) }

// Put adds or replaces an entry atomically. A failure is only logged.
func (c *Cache) Put(ctx context.Context, d task.Digest, size int64, content io.Reader) {
	if size > c.limit {
		return
	}
	err := c.do(ctx, size, func() error { return c.write(c.path(d), content) })
	failed := err != nil && ctx.Err() == nil
	c.failing.Store(failed)
	if failed {
		c.warn(err)
	}
	// Listing the directory is expensive. Each process does so once, and after that by chance: on average once for
	// every 32nd of the limit that the site writes.
	first := !c.pruned.Swap(true)
	if first || mathrand.Int64N(c.limit/32+1) < size {
		_ = c.do(ctx, 0, func() error { userdir.Prune(c.dir, ownFiles, c.limit, 0); return nil })
	}
}

func (c *Cache) write(path string, content io.Reader) error {
	f, err := c.create(path + ".tmp-" + rand.Text())
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.Copy(f, content)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fsutil.Rename(f.Name(), path)
}

// create makes a new file. The directory's permissions decide who else can use it.
func (c *Cache) create(path string) (*os.File, error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the directory: %v", err) // not wrapped: ErrExist would mean a claim
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
}

// do runs a file operation that moves size bytes, and abandons it if ctx ends or the file system hangs. After a hang
// the cache stays off. The caller may read what op wrote only if the error is nil.
func (c *Cache) do(ctx context.Context, size int64, op func() error) error {
	if c.stalled.Load() {
		return errStalled
	}
	done := make(chan error, 1)
	go func() { done <- op() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(stallAfter + time.Duration(size/chunkSize)*time.Second):
		c.stalled.Store(true)
		c.warn(errStalled)
		return errStalled
	}
}

func (c *Cache) warn(err error) {
	c.warning.Do(func() {
		c.log.Warn("cannot add to the shared cache, so other nodes will repeat these downloads; choose another directory with --shared-cache", "error", err)
	})
}
