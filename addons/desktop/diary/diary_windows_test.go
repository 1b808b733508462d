package diary

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/wine"
)

// countResult opens a diary, adds one result, saves it, and returns the total.
func countResult(t *testing.T, path string) int {
	t.Helper()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	d.Spent(noon, Day{Results: 1})
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	return int(d.Days()[0].Results)
}

func TestSavingDuringAScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), FileName)
		countResult(t, path)
		done := wine.Scan(t, path, wine.ShareReading)
		countResult(t, path)
		countResult(t, path)
		done()
		countResult(t, path)
		if err := os.WriteFile(path+".next", []byte(`{"days":[`), 0o600); err != nil { // as a power cut leaves it
			t.Fatal(err)
		}
		if got := countResult(t, path); got != 5 {
			t.Errorf("got %d results, want 5", got)
		}
	})
}

func TestAScanIsNotDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), FileName)
		countResult(t, path)
		done := wine.Scan(t, path, wine.ShareNothing)
		if d, err := Open(path); d != nil || !fsutil.IsBusy(err) {
			t.Fatalf("an empty history would replace the real one: %v", err)
		}
		time.AfterFunc(20*time.Second, done)
		if got := countResult(t, path); got != 2 {
			t.Errorf("got %d results, want 2", got)
		}
	})
}
