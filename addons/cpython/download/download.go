// Package download copies the large Python runtimes from a cluster, and checks them against their digests.
package download

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Cluster is a source of runtimes.
type Cluster struct {
	Account *account.Account
	Logf    func(format string, args ...any) // reports progress
}

// Fetch downloads one of the cluster's large runtimes to path, with its licenses beside it, unless the file is already
// that runtime. If the cluster has no runtime, any existing file is accepted. The file's name selects the runtime.
func (c Cluster) Fetch(ctx context.Context, path string) error {
	v, err := account.Get[protocol.PythonView](ctx, c.Account, protocol.PathPython)
	if err != nil {
		return err
	}
	name := filepath.Base(path)
	program := v.Science
	if name == software.Data.File() {
		program = v.Data
	}
	kept, err := os.ReadFile(path)
	if err == nil && (program.IsZero() || task.Sum(kept) == program) {
		return nil
	}
	if program.IsZero() {
		return fmt.Errorf("%s: %w or in the cluster", name, software.ErrNoRuntime)
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	c.Logf("downloading the runtime %s (%s) from the cluster (first time only)", program.Short(), name)
	// The licenses come first, so that an interruption leaves no runtime without them.
	if err := c.fetchLicenses(ctx, v.ScienceLicenses, filepath.Join(dir, cpython.LargeLicenses)); err != nil {
		return fmt.Errorf("downloading %s: %w", cpython.LargeLicenses, err)
	}
	module, err := c.fetchModule(ctx, program, name)
	if err != nil {
		return fmt.Errorf("downloading %s: %w", name, err)
	}
	return fsutil.WriteFileAtomic(path, module, 0o644)
}

func (c Cluster) fetchLicenses(ctx context.Context, blob task.Digest, path string) error {
	if blob.IsZero() {
		return nil
	}
	module, err := c.fetchModule(ctx, blob, filepath.Base(path))
	if err != nil {
		return err
	}
	text, err := cpython.UnwrapLicenses(module)
	if err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(path, text, 0o644)
}

// fetchModule downloads in compressed parts, and continues where a connection broke off.
func (c Cluster) fetchModule(ctx context.Context, blob task.Digest, name string) ([]byte, error) {
	transfer := remote.NewDownloader(c.Account.Remote).FromCoordinators(blob)
	size, err := transfer.Size(ctx)
	if err != nil {
		return nil, err
	}
	if size < 0 || size > wasm.MaxLargeBytes {
		return nil, fmt.Errorf("it has %d bytes, but the limit is %d; tell the cluster's operator", size, wasm.MaxLargeBytes)
	}
	got := &progressBuffer{data: make([]byte, 0, size), name: name, logf: c.Logf, toldAt: time.Now()}
	err = transfer.Fetch(ctx, 0, size, got)
	if err == nil && task.Sum(got.data) != blob {
		err = errors.New("the download has the wrong digest; try again, or tell the cluster's operator")
	}
	return got.data, err
}

// progressBuffer collects a download, and reports each further tenth unless it arrives quickly. Unlike a bar, these
// lines also reach notebooks and logs.
type progressBuffer struct {
	data   []byte // its capacity is the size of the download
	name   string
	logf   func(format string, args ...any)
	told   int // bytes at the last report
	toldAt time.Time
}

func (b *progressBuffer) Write(p []byte) (int, error) {
	b.data = append(b.data, p...)
	if len(b.data)-b.told >= cap(b.data)/10 && time.Since(b.toldAt) >= account.SlowAnswer {
		b.told, b.toldAt = len(b.data), time.Now()
		b.logf("%s: %s of %s", b.name, quantity.BytesText(len(b.data)), quantity.BytesText(cap(b.data)))
	}
	return len(p), nil
}
