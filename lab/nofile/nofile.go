//go:build unix

// Package nofile makes a test's process run out of file descriptors. That affects the whole process, so the test must
// not be parallel.
package nofile

import (
	"sync"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// UseUp takes all free descriptors until restore is called or the test ends. A descriptor that is closed meanwhile can
// be used again.
func UseUp(t *testing.T) (restore func()) {
	t.Helper()
	return takeAll(t, syscall.Rlimit{Cur: 512})
}

// Forbid makes every call that needs a new descriptor fail, until restore is called or the test ends.
func Forbid(t *testing.T) (restore func()) {
	t.Helper()
	return takeAll(t, syscall.Rlimit{Cur: 0})
}

func takeAll(t *testing.T, low syscall.Rlimit) (restore func()) {
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	low.Max = usual.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
		t.Fatal(err)
	}
	var taken []int
	restore = sync.OnceFunc(func() {
		for _, fd := range taken {
			_ = syscall.Close(fd)
		}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(restore)
	for {
		fd, err := syscall.Dup(syscall.Stderr)
		if fsutil.IsOutOfDescriptors(err) {
			return restore
		}
		if err != nil {
			t.Fatal(err)
		}
		taken = append(taken, fd)
	}
}
