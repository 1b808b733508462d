package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Use counts the calls that a store is in, until it is closed. After a write or a sync that failed, for another reason
// than a full disk, there are no more of them: the system may have dropped what it could not write, and would call the
// next sync a success.
type Use struct {
	Name string // of the store, for errors

	mu     sync.Mutex
	closed bool
	broken error
	calls  sync.WaitGroup
}

// About adds the name of the store to an error. It returns nil for nil.
func (u *Use) About(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", u.Name, err)
}

// Enter begins a call; without an error, the caller must call Leave.
func (u *Use) Enter(ctx context.Context) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return u.About(fs.ErrClosed)
	}
	if err := ctx.Err(); err != nil {
		return u.About(err)
	}
	u.calls.Add(1)
	return nil
}

// EnterWrite is Enter for a call that writes.
func (u *Use) EnterWrite(ctx context.Context) error {
	if err := u.Enter(ctx); err != nil {
		return err
	}
	if err := u.MayWrite(); err != nil {
		u.Leave()
		return u.About(err)
	}
	return nil
}

// Leave ends a call.
func (u *Use) Leave() { u.calls.Done() }

// MayWrite refuses to write after what failed.
func (u *Use) MayWrite() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.broken != nil {
		return fmt.Errorf("the store rejects writes until it is reopened: %w", u.broken)
	}
	return nil
}

// Wrote passes on the error of a write or sync. A full disk is storage.ErrNoSpace, and passes, as does a sync that never
// began for lack of a file descriptor; any other error was the last.
func (u *Use) Wrote(err error) error {
	if err == nil || fsutil.IsNoSpace(err) || fsutil.IsOutOfDescriptors(err) {
		return NoSpace(err)
	}
	return u.Break(err)
}

// Break ends all writing because of an error, which it returns.
func (u *Use) Break(err error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.broken = cmp.Or(u.broken, err)
	return err
}

// End waits for the calls that are running; all later ones are fs.ErrClosed. It reports whether it is the first End,
// and may still write.
func (u *Use) End() (first, mayWrite bool) {
	u.mu.Lock()
	first, mayWrite = !u.closed, u.broken == nil
	u.closed = true
	u.mu.Unlock()
	u.calls.Wait()
	return first, mayWrite
}

// BadSector marks the error of a read as storage.ErrCorrupt if the disk could not deliver the bytes, so that callers
// look for another copy instead of retrying.
func BadSector(err error) error {
	if errors.Is(err, syscall.EIO) && !errors.Is(err, storage.ErrCorrupt) {
		return fmt.Errorf("%w: %w", storage.ErrCorrupt, err)
	}
	return err
}

// ReadError applies BadSector to an error, and names the blob that could not be read.
func ReadError(digest task.Digest, err error) error {
	return fmt.Errorf("blob %s: %w", digest, BadSector(err))
}

// NoSpace gives an error of the disk its sentinel, if it says that the disk is full.
func NoSpace(err error) error {
	if fsutil.IsNoSpace(err) && !errors.Is(err, storage.ErrNoSpace) {
		return fmt.Errorf("%w: %w", storage.ErrNoSpace, err)
	}
	return err
}
