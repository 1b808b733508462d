package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// Images is a cache of unpacked images for local runs. A volunteer's client uses its own cache, which has a size limit.
type Images struct {
	Dir       string
	Unpacking func(bytes int64) // is called before an image is unpacked, which takes seconds; may be nil

	mu sync.Mutex
}

// Layers opens a layer of an image.
type Layers = func(image.Layer) (io.ReadCloser, error)

// Unpack returns the directory of the image with the given manifest, unpacking the image unless it is cached.
func (c *Images) Unpack(ctx context.Context, manifest []byte, layers Layers) (dir string, err error) {
	m, err := image.Decode(manifest)
	if err != nil {
		return "", fmt.Errorf("%w: %w", child.ErrBadProgram, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	dir = filepath.Join(c.Dir, m.Files().String())
	if now := time.Now(); os.Chtimes(dir, now, now) == nil {
		return dir, nil
	}
	if c.Unpacking != nil {
		c.Unpacking(m.Unpacked)
	}
	c.prune()
	if err = os.MkdirAll(c.Dir, 0o700); err == nil {
		err = image.Unpack(ctx, m, dir, layers)
	}
	switch {
	case errors.Is(err, image.ErrImage):
		return "", fmt.Errorf("%w: %w", child.ErrBadProgram, err)
	case err != nil:
		return "", fmt.Errorf("%w: unpacking the image in %s: %w", child.ErrInput, c.Dir, err)
	}
	return dir, nil
}

// When an image is added, the keptImages most recent ones stay, as do any that another process may still be using.
const (
	keptImages = 2
	maybeInUse = 2 * time.Hour
)

func (c *Images) prune() {
	entries, _ := os.ReadDir(c.Dir)
	var list []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			list = append(list, info)
		}
	}
	slices.SortFunc(list, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for i, info := range list {
		if (i >= keptImages || strings.HasPrefix(info.Name(), image.Unfinished)) && time.Since(info.ModTime()) > maybeInUse {
			if old, err := image.Discard(filepath.Join(c.Dir, info.Name())); err == nil {
				_ = os.RemoveAll(old) // if this fails, the next call tries again
			}
		}
	}
}
