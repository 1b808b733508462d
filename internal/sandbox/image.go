//go:build !js

package sandbox

import (
	"archive/tar"
	"bytes"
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
	"github.com/sheafgrid/sheaf/internal/native"
	"github.com/sheafgrid/sheaf/task"
)

// layers opens the layers of an image.
type layers = func(image.Layer) (io.ReadCloser, error)

// Images keeps the images that somebody tries by hand, unpacked. A volunteer's client has a cache with a limit instead.
type Images struct {
	Dir       string
	Unpacking func(bytes int64) // is called before an image is unpacked, which takes seconds; may be nil

	mu sync.Mutex
}

func (c *Images) unpack(ctx context.Context, q *Request) (dir string, err error) {
	if c == nil || q.Layers == nil {
		return "", badRequest("its image is not unpacked")
	}
	m, err := image.Decode(q.Module)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrBadProgram, err)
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
		err = image.Unpack(ctx, m, dir, q.Layers)
	}
	switch {
	case errors.Is(err, image.ErrImage):
		return "", fmt.Errorf("%w: %w", ErrBadProgram, err)
	case err != nil:
		return "", fmt.Errorf("%w: unpacking the image in %s: %w", ErrInput, c.Dir, err)
	}
	return dir, nil
}

// Images keeps so many beside a new one, and those on which another process may still be at work.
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
				_ = os.RemoveAll(old) // or the next time
			}
		}
	}
}

// TryImage unpacks the smallest image in a folder, and runs it. Its error wraps ErrNoNative where this machine cannot
// run images from there.
func (r Runner) TryImage(ctx context.Context, folder string) error {
	if nativeMeter() == 0 {
		return errNoPlatform
	}
	program := native.Hello(nativeMeter())
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	err := w.WriteHeader(&tar.Header{Name: "hello", Mode: 0o755, Size: int64(len(program))})
	_, err2 := w.Write(program)
	dir, err3 := os.MkdirTemp(folder, image.Unfinished+"*")
	defer os.RemoveAll(dir)
	if err := errors.Join(err, err2, w.Close(), err3); err != nil {
		return err
	}
	m := &image.Manifest{Arch: NativePlatform().Arch, Unpacked: 1 << 20, Layers: []image.Layer{{Blob: task.Sum(layer.Bytes()), Size: int64(layer.Len())}}}
	q := Request{Module: m.Encode(), Meter: m.Meter(), Args: []string{"/hello"}, Image: filepath.Join(dir, "image")}
	if err := image.UnpackBriefly(ctx, m, q.Image, func(image.Layer) (io.ReadCloser, error) { return io.NopCloser(&layer), nil }); err != nil {
		return fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	return r.tryHello(ctx, q)
}

// nativeTries is how often a native program's process is started until the program begins in it.
const nativeTries = 5

func (r Runner) runNative(ctx context.Context, q Request, onProgress func(Progress)) (o Outcome, err error) {
	if err := q.load(); err != nil {
		return o, err
	}
	if q.image() && q.Image == "" {
		if q.Image, err = r.Images.unpack(ctx, &q); err != nil {
			return o, err
		}
	}
	for range nativeTries {
		if o, err = r.runChild(ctx, q, nil, nil, onProgress); !errors.Is(err, errNotBegun) {
			return o, err
		}
	}
	return o, fmt.Errorf("%w: %w", ErrChildDied, err)
}
