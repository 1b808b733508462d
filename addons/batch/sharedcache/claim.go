package sharedcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// A node that downloads a missing entry announces this with a claim: a file that it creates exclusively and keeps
// extending. If a claim stops growing, the waiting nodes compete for the claim with the next number, so only one takes
// over. Where exclusive creation is unreliable, several nodes download the entry, which is harmless.
const (
	pollEvery   = 250 * time.Millisecond
	renewEvery  = 2 * time.Second
	deadAfter   = 10 * time.Second
	maxClaims   = 4
	longestWait = 5 * time.Minute
)

// Await returns an entry's unverified content, waiting for it if another node is downloading it. If it returns nil, the
// caller should download the entry and Put it; other nodes wait for that until ctx ends. size is negative if unknown.
func (c *Cache) Await(ctx context.Context, d task.Digest, size int64) io.ReadCloser {
	number, length, renewed := 0, int64(-1), time.Now()
	for end := time.Now().Add(longestWait); number < maxClaims && time.Now().Before(end); {
		if content := c.open(ctx, d); content != nil || size > c.limit || c.failing.Load() {
			return content
		}
		path := c.claimPath(d, number)
		err := c.do(ctx, 0, func() error { return c.claim(path) })
		if err == nil {
			c.claims.Go(func() { c.hold(ctx, d, number) })
			return c.open(ctx, d) // the previous holder may just have finished
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil
		}
		if now := c.claimLength(ctx, path); now != length {
			length, renewed = now, time.Now()
		} else if time.Since(renewed) > deadAfter {
			number, length, renewed = number+1, -1, time.Now()
		}
		if !pace.Sleep(ctx, pollEvery) {
			break
		}
	}
	return nil
}

func (c *Cache) claimPath(d task.Digest, number int) string {
	return fmt.Sprintf("%s.claim-%d", c.path(d), number)
}

func (c *Cache) claim(path string) error {
	f, err := c.create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteString(".") // a full disk still has room for empty files
	err = errors.Join(err, f.Close())
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// hold renews a claim until ctx ends, and then removes it together with the dead claims before it.
func (c *Cache) hold(ctx context.Context, d task.Digest, number int) {
	for pace.Sleep(ctx, renewEvery) {
		f, err := os.OpenFile(c.claimPath(d, number), os.O_WRONLY|os.O_APPEND, 0)
		if err == nil {
			_, _ = f.WriteString(".")
			_ = f.Close() // NFS shows a write to other nodes once the file is closed
		}
	}
	for n := range number + 1 {
		_ = os.Remove(c.claimPath(d, n))
	}
}

// claimLength returns the size of a claim, or -1. It opens the file, because NFS answers a plain stat from its cache.
func (c *Cache) claimLength(ctx context.Context, path string) int64 {
	var length int64
	err := c.do(ctx, 0, func() error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		length, err = f.Seek(0, io.SeekEnd)
		return err
	})
	if err != nil {
		return -1
	}
	return length
}
