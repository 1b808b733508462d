package manage

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// IsRunning reports whether a client is using the data directory. It waits up to a minute for a client that is
// starting or stopping.
func IsRunning(ctx context.Context, dir string) (bool, error) {
	for end := time.Now().Add(time.Minute); ; {
		if _, err := control.Ask(ctx, dir, nil); !errors.Is(err, control.ErrNotRunning) {
			return err == nil, err
		}
		if !fsutil.Exists(dir) {
			return false, nil
		}
		release, err := fsutil.Lock(filepath.Join(dir, "lock"))
		if err == nil {
			return false, release()
		}
		if !errors.Is(err, fsutil.ErrLocked) || time.Now().After(end) {
			return false, err
		}
		if !pause(ctx) {
			return false, ctx.Err()
		}
	}
}

// pause waits between two polls. It returns false if ctx is done first.
func pause(ctx context.Context) bool { return pace.Sleep(ctx, 100*time.Millisecond) }
