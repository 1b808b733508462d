package fsutil_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/wine"
)

// scanned creates a file and keeps it open, as a virus scanner does.
func scanned(t *testing.T) *os.File {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func TestChangesWaitForAScanner(t *testing.T) {
	for name, change := range map[string]func(path string) error{
		"replace":    func(path string) error { return fsutil.WriteFileAtomic(path, []byte("new"), 0o600) },
		"rename":     func(path string) error { return fsutil.Rename(path, path+".old") },
		"remove":     fsutil.RemoveIfExists,
		"remove all": func(path string) error { return fsutil.RemoveAll(filepath.Dir(path)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := scanned(t)
			synctest.Test(t, func(t *testing.T) {
				if err := change(f.Name()); !fsutil.IsBusy(err) {
					t.Fatalf("while the file stays open: got %v, want an error that says so", err)
				}
				if b, _ := os.ReadFile(f.Name()); string(b) != "old" {
					t.Fatalf("after the failure, the file contains %q", b)
				}
				time.AfterFunc(time.Second, func() { f.Close() })
				if err := change(f.Name()); err != nil {
					t.Fatal(err)
				}
				if b, _ := os.ReadFile(f.Name()); string(b) == "old" {
					t.Error("the file is unchanged")
				}
			})
		})
	}
}

func TestLongPaths(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat(`Zoë Müller's files\`, 16))
	if err := fsutil.MkdirAllSync(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := fsutil.WriteFileAtomic(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Error(err)
	}
	if _, _, err := fsutil.Space(dir); err != nil {
		t.Error(err)
	}
	release, err := fsutil.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := release(); err != nil {
		t.Error(err)
	}
}

func TestAScannerDoesNotHoldALock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := scanned(t).Name()
		done := wine.Scan(t, path, wine.ShareReading)
		if _, err := fsutil.Lock(path); !fsutil.IsBusy(err) {
			t.Fatalf("got %v, want an error that says the file is open", err)
		}
		time.AfterFunc(20*time.Second, done)
		release, err := fsutil.Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		_ = release()
	})
}

func TestANewFileWaitsForItsScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := scanned(t)
		time.AfterFunc(20*time.Second, func() { f.Close() })
		if err := fsutil.RenameNew(f.Name(), f.Name()+".done"); err != nil {
			t.Error(err)
		}
	})
}

func TestSyncDirWaitsForABusyDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		time.AfterFunc(time.Second, wine.Scan(t, dir, wine.ShareReading))
		if err := fsutil.SyncDir(dir); err != nil {
			t.Error(err)
		}
	})
}
