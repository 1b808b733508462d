//go:build !js

package sandbox

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/task"
)

// The browser's client has placeholders for these types, so that it need not link the code for images.
type (
	// Images is a cache of unpacked images for local runs.
	Images = container.Images
	layers = container.Layers
)

// TryImage unpacks a minimal image under a directory, and runs it. Its error wraps ErrNoNative if this machine cannot
// run images of that version from there.
func (r Runner) TryImage(ctx context.Context, folder string, version int) error {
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
	m := &image.Manifest{Version: version, Arch: NativePlatform().Arch, Unpacked: 1 << 20, Layers: []image.Layer{{Blob: task.Sum(layer.Bytes()), Size: int64(layer.Len())}}}
	q := Request{Module: m.Encode(), Meter: m.Meter(), Args: []string{"/hello"}, Image: filepath.Join(dir, "image")}
	if err := image.UnpackBriefly(ctx, m, q.Image, func(image.Layer) (io.ReadCloser, error) { return io.NopCloser(&layer), nil }); err != nil {
		return fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	return r.tryHello(ctx, q)
}

// nativeTries is the maximum number of attempts to start a native program.
const nativeTries = 5

// runNative runs an executable or an image.
func (r run) runNative(ctx context.Context) (o Outcome, err error) {
	if err := r.load(); err != nil {
		return o, err
	}
	if r.image() && r.Image == "" {
		if r.Images == nil || r.Layers == nil {
			return o, badRequest("its image is not unpacked")
		}
		if r.Image, err = r.Images.Unpack(ctx, r.Module, r.Layers); err != nil {
			return o, err
		}
		release := r.Images.Hold(r.Image)
		defer release()
	}
	// The program's files are in memory too. /out, /tmp and the standard streams may each reach the output limit.
	memory := r.baseMemory() + 3*(r.Limits.Output+container.FileSlack) + uint64(len(r.Module))
	if task.IsImage2(r.Meter) {
		memory += container.WorkCopies
	}
	for range nativeTries {
		if o, err = r.runChild(ctx, memory); !errors.Is(err, child.ErrNotStarted) {
			return o, err
		}
	}
	return o, fmt.Errorf("%w: %w", ErrChildDied, err)
}
