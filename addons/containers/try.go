package containers

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/task"
)

var errNoPlatform = fmt.Errorf("%w: they require Linux on amd64 or arm64, but this machine is %s on %s", sandbox.ErrNoNative, runtime.GOOS, runtime.GOARCH)

// TryNative runs the smallest native program. Its error wraps sandbox.ErrNoNative where this machine cannot.
func TryNative(ctx context.Context, r sandbox.Runner) error {
	meter := sandbox.NativeMeter()
	if meter == 0 {
		return errNoPlatform
	}
	return tryHello(ctx, r, sandbox.Request{Module: greeter.Hello(meter), Meter: meter})
}

// TryImage unpacks a minimal image under a directory, and runs it. Its error wraps sandbox.ErrNoNative if this machine cannot
// run images of that version from there.
func TryImage(ctx context.Context, r sandbox.Runner, folder string, version int) error {
	program := greeter.Hello(sandbox.NativeMeter())
	if program == nil {
		return errNoPlatform
	}
	saved, err := image.OfExecutables(ctx, map[string][]byte{"/hello": program})
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(folder, imagedir.Unfinished+"*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	saved.Version = version
	q := sandbox.Request{Module: saved.Encode(), Meter: saved.Meter(), Args: []string{"/hello"}, Image: filepath.Join(dir, "image")}
	if err := image.UnpackBriefly(ctx, &saved.Manifest, q.Image, func(l image.Layer) (io.ReadCloser, error) { return saved.Open(ctx, l) }); err != nil {
		return fmt.Errorf("%w: %w", sandbox.ErrNoNative, err)
	}
	return tryHello(ctx, r, q)
}

func tryHello(ctx context.Context, r sandbox.Runner, q sandbox.Request) error {
	q.Limits = task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 10, Wall: 60_000}
	o, err := r.Run(ctx, q, nil)
	if err == nil && (o.Exit != 0 || len(o.Contents) != 1 || string(o.Contents[0]) != greeter.HelloLine) {
		err = fmt.Errorf("%w: the test program gave an unexpected result: %s, with the outputs %.200q", sandbox.ErrNoNative, o.Exit, o.Contents)
	}
	return err
}
