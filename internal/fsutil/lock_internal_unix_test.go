//go:build unix

package fsutil

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

// Between its fork and its exec, a child has a copy of every descriptor.
func TestAForkedChildDoesNotProlongALock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	f, err := openLocked(path)
	if err != nil {
		t.Fatal(err)
	}
	inChild, err := syscall.Dup(int(f.Fd()))
	if err := errors.Join(err, closeLocked(f)); err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inChild)
	release, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	release()
}
