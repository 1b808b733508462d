package container

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/lab/imagetest"
)

func TestHeldImageIsNotPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const moreThanAnyDisk = 1 << 60
		dir := t.TempDir()
		images := &Images{Dir: filepath.Dir(dir)}
		userdir.Touch(dir)
		survives := func() bool {
			time.Sleep(2 * maybeInUse)
			images.prune(moreThanAnyDisk)
			return fsutil.Exists(dir)
		}
		release := images.Hold(dir)
		held := survives()
		release()
		released := survives()
		if !held || released {
			t.Errorf("kept while held: %v; kept afterwards: %v", held, released)
		}
	})
}

func TestInterruptedTaskUnpacksNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	images := &Images{Dir: t.TempDir(), Unpacking: func(int64) { t.Fatal("it started to unpack") }}
	_, err := images.Unpack(ctx, imagetest.Manifest("amd64", imagetest.Tar()).Encode(), nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
