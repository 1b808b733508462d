package sandbox

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/wine"
)

func keeperWithState(t *testing.T) *keeper {
	k := &keeper{Checkpoint: Checkpoint{Path: filepath.Join(t.TempDir(), "1"), Tell: func(text string) { t.Log(text) }}}
	t.Cleanup(k.drop)
	k.take([]byte("first"))
	k.take(nil)
	return k
}

func wantState(t *testing.T, k *keeper, want string) {
	t.Helper()
	f, size, err := k.open()
	if f == nil {
		t.Fatalf("there is no checkpoint: %v", err)
	}
	defer f.Close()
	if got, err := io.ReadAll(io.LimitReader(f, size)); !strings.HasSuffix(string(got), want) {
		t.Errorf("the checkpoint is %q (%v), want %q", got, err, want)
	}
}

func TestCheckpointsAdvanceIfEachIsScanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, previous := keeperWithState(t), "first"
		for _, state := range []string{"second", "third"} {
			k.take([]byte(state))
			done := wine.Scan(t, k.nextPath(), wine.ShareWriting)
			k.take(nil)
			wantState(t, k, previous)
			done()
			previous = state
		}
		k.drop()
		wantState(t, k, "third")
	})
}

func TestAScannedCheckpointIsNotGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keeperWithState(t)
		done := wine.Scan(t, k.Path, wine.ShareNothing)
		if _, _, err := k.open(); !fsutil.IsBusy(err) {
			t.Errorf("got %v, want an error that says the file is in use", err)
		}
		done()
		wantState(t, k, "first")
	})
}
