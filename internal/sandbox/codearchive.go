package sandbox

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// CodeArchive keeps machine code for a CodeCache whose directory is temporary.
type CodeArchive interface {
	// Load writes at most limit bytes to w, and reports whether they are exactly what was stored under the key.
	Load(ctx context.Context, key string, limit int64, w io.Writer) bool
	Store(ctx context.Context, key string, code []byte)
}

// restore copies code from the archive into the cache. It tries each key only once, so that code which was dropped as
// unusable is compiled again.
func (c *CodeCache) restore(ctx context.Context, key string) {
	if c.Archive == nil {
		return
	}
	_, tried := c.restored.LoadOrStore(key, true)
	if tried {
		return
	}
	_ = os.MkdirAll(c.dir, 0o700) // or the next call fails
	f, err := os.CreateTemp(c.dir, "restore-*")
	if err != nil {
		return
	}
	defer os.Remove(f.Name())
	authentic := c.Archive.Load(ctx, key, c.limit.Load(), f)
	err = f.Close()
	if authentic && err == nil {
		_ = fsutil.Rename(f.Name(), filepath.Join(c.dir, key))
		c.evict()
	}
}
