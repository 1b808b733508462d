package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
)

// gatherImage returns the folder of an image, which is fetched and unpacked if need be. Its layers stay in the cache
// as other files do, so the next version of the image fetches only those that differ.
func (r *run) gatherImage(ctx context.Context, manifest *cached) (*cached, error) {
	if runtime.GOOS == "js" || r.cfg.DescribeImage == nil { // the constant keeps this code out of a tab
		return nil, fmt.Errorf("%w cannot run here: this client was built without support for containers", imagedir.ErrImage)
	}
	text, err := io.ReadAll(manifest.content())
	if err != nil {
		return nil, diskError(err)
	}
	m, err := r.cfg.DescribeImage(text)
	if err != nil {
		return nil, err
	}
	return r.cache.takeImage(ctx, m, func(l imagedir.Layer) (*cached, error) {
		return r.take(ctx, wholeBlob(l.Blob, l.Size))
	})
}

// takeImage is take for the files of an image.
func (c *cache) takeImage(ctx context.Context, m *imagedir.Image, layer func(imagedir.Layer) (*cached, error)) (f *cached, err error) {
	name := m.Name
	e, err := c.lock(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { c.unlock(name, e, f) }()
	c.mu.Lock()
	e.image = true
	c.mu.Unlock()
	if now := time.Now(); os.Chtimes(c.path(name), now, now) != nil {
		if err := c.awaitRoom(ctx, e, m); err != nil {
			return nil, err
		}
		if err := c.unpack(ctx, m, layer); err != nil {
			return nil, err
		}
	}
	return c.open(name, m.Unpacked)
}

// awaitRoom waits until tasks that use other images have ended, if need be.
func (c *cache) awaitRoom(ctx context.Context, e *cacheEntry, m *imagedir.Image) error {
	for {
		if made, err := c.makeRoom(e, m); made || err != nil {
			return err
		}
		if !pace.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

// makeRoom gives an entry the bytes that an image will take, unless what is in use leaves too few.
func (c *cache) makeRoom(e *cacheEntry, m *imagedir.Image) (made bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	need, left := m.Disk, c.limit-c.reserved+pinnedAnyway
	if need > c.limit {
		return false, errImageRoom
	}
	for _, other := range c.entries {
		if other.pins > 0 && other != e {
			left -= other.size
		}
	}
	if need > left {
		return false, nil
	}
	for _, l := range m.Layers { // they are older than any image made from them, so they would be evicted first
		if layer := c.entries[l.Blob]; layer != nil {
			layer.used = time.Now()
		}
	}
	c.size += m.Unpacked - e.size
	e.size = m.Unpacked
	c.evict()
	return true, nil
}

// pinnedAnyway is room for the manifests of the tasks that wait, in bytes: they would wait for each other.
const pinnedAnyway = 256 << 10

func (c *cache) unpack(ctx context.Context, m *imagedir.Image, layer func(imagedir.Layer) (*cached, error)) error {
	var fetching error
	err := m.Unpack(ctx, c.path(m.Name), func(l imagedir.Layer) (io.ReadCloser, error) {
		f, err := layer(l)
		if err != nil {
			fetching = fmt.Errorf("layer %s: %w", l.Blob.Short(), err)
			return nil, fetching
		}
		return struct {
			io.Reader
			io.Closer
		}{f.content(), f}, nil
	})
	switch {
	case err == nil || fetching != nil || ctx.Err() != nil:
		return err
	case !errors.Is(err, imagedir.ErrImage):
		return diskError(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range m.Layers { // nothing stays of what was refused
		c.forget(l.Blob)
	}
	return err
}
