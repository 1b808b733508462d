package consensus

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
)

const (
	// spareDescriptors is enough for a snapshot and for the files that the log needs until the next one.
	spareDescriptors = 16
	// descriptorRetry is the pause between attempts to open a file when no spare descriptor is left.
	descriptorRetry = 20 * time.Millisecond
	// descriptorTimeout ends the wait. Every request has timed out long before, so the descriptors have leaked, and only
	// a restart frees them.
	descriptorTimeout = 10 * time.Minute
)

// descriptors lets the log and the snapshots open files when the process has run out of file descriptors. They cannot
// refuse work as the blob stores do: after one failed write, raft-wal must be opened again.
//
// It keeps some descriptors open, and gives one up for each attempt that fails. When none is left, it waits.
type descriptors struct {
	log   *slog.Logger
	watch *diskwatch.Watch // nil until the node starts; before that nothing waits

	mu     sync.Mutex
	spare  []*os.File
	closed bool
}

// retry calls open until it no longer fails for lack of a descriptor. Such a failure must have had no effect.
func (d *descriptors) retry(open func() error) error {
	defer d.refill()
	for waited := time.Duration(0); ; waited += descriptorRetry {
		err := open()
		for fsutil.IsOutOfDescriptors(err) && d.release() { // another call may have taken spares back during the wait
			err = open()
		}
		if !fsutil.IsOutOfDescriptors(err) || d.watch == nil || waited >= descriptorTimeout {
			return err
		}
		if waited == 0 {
			d.log.Warn("the Raft log is waiting for a file descriptor; raise the limit (ulimit -n, LimitNOFILE under systemd)", "error", err)
		}
		d.watch.Excuse()
		time.Sleep(descriptorRetry)
	}
}

// retried is retry for a function with a result.
func retried[T any](d *descriptors, open func() (T, error)) (result T, err error) {
	err = d.retry(func() error {
		result, err = open()
		return err
	})
	return result, err
}

// release closes a spare descriptor, and reports whether there was one.
func (d *descriptors) release() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.spare) == 0 {
		return false
	}
	_ = d.spare[0].Close() // it was never written
	d.spare = d.spare[1:]
	return true
}

// refill takes back as many spare descriptors as it can get.
func (d *descriptors) refill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.watch != nil && !d.closed && len(d.spare) < spareDescriptors {
		f, err := os.Open(os.DevNull)
		if err != nil {
			return
		}
		d.spare = append(d.spare, f)
	}
}

// start takes the spare descriptors. From now on, waiting for one does not count as a hanging disk in watch.
func (d *descriptors) start(watch *diskwatch.Watch) {
	d.watch = watch
	d.refill()
}

// Close gives the spare descriptors back.
func (d *descriptors) Close() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.spare {
		err = errors.Join(err, f.Close())
	}
	d.spare, d.closed = nil, true
	return err
}

// retryingLog is the log's disk, with retries for what a running node does.
type retryingLog struct {
	logDisk
	fds *descriptors
}

// Create makes the next file of the log.
func (l retryingLog) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := retried(l.fds, func() (types.WritableFile, error) { return l.logDisk.Create(dir, name, size) })
	if err != nil {
		return nil, err
	}
	return &newLogFile{f, l, dir}, nil
}

// Delete removes a file of the log.
func (l retryingLog) Delete(dir, name string) error {
	return l.finishSync(dir, l.logDisk.Delete(dir, name))
}

// finishSync syncs the directory if raft-wal could not. That is the last step of a Delete, and of a new file's first
// Sync; calling Sync again would skip it.
func (l retryingLog) finishSync(dir string, err error) error {
	if !fsutil.IsOutOfDescriptors(err) && !isRefusedSync(dir, err) {
		return err
	}
	return l.fds.retry(func() error { return l.syncDir(dir) })
}

type newLogFile struct {
	types.WritableFile
	disk retryingLog
	dir  string
}

// Sync makes the file and its name durable.
func (f *newLogFile) Sync() error { return f.disk.finishSync(f.dir, f.WritableFile.Sync()) }

// retryingSnapshots is the snapshots' disk, with retries.
type retryingSnapshots struct {
	disk
	fds *descriptors
}

func (s retryingSnapshots) create(name string) (file, error) {
	return retried(s.fds, func() (file, error) { return s.disk.create(name) })
}

func (s retryingSnapshots) open(name string) (file, error) {
	return retried(s.fds, func() (file, error) { return s.disk.open(name) })
}

func (s retryingSnapshots) list(name string) ([]string, error) {
	return retried(s.fds, func() ([]string, error) { return s.disk.list(name) })
}

func (s retryingSnapshots) syncDir(name string) error {
	return s.fds.retry(func() error { return s.disk.syncDir(name) })
}

// retryingKeeper is a Keeper with retries, because Apply cannot refuse an entry.
type retryingKeeper struct {
	Keeper
	fds      *descriptors
	progress *progress
}

// PutLogged stores the blobs of an entry.
func (k retryingKeeper) PutLogged(ctx context.Context, blobs []storage.Small) error {
	return k.fds.retry(func() error {
		k.progress.steps.Add(1) // waiting for a descriptor is not a stall
		return k.Keeper.PutLogged(ctx, blobs)
	})
}
