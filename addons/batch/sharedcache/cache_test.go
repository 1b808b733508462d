package sharedcache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

func node(dir string) *Cache { return New(dir, 1000, slog.New(slog.DiscardHandler)) }

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestColdFileIsDownloadedOnce(t *testing.T) {
	for _, c := range []struct {
		deadClaims      int
		download, total time.Duration
	}{
		{0, deadAfter + 2*time.Second, deadAfter + 3*time.Second},
		{1, time.Second, deadAfter + 3*time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir, d, began := t.TempDir(), task.Digest{1}, time.Now()
			for n := range c.deadClaims {
				write(t, node(dir).claimPath(d, n), nil)
			}
			var downloads atomic.Int32
			var nodes sync.WaitGroup
			for range 20 {
				nodes.Go(func() {
					cache := node(dir)
					defer cache.Close()
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					content := cache.Await(ctx, d, 5)
					if content == nil {
						downloads.Add(1)
						time.Sleep(c.download + pollEvery/2) // Windows cannot remove a claim during a poll
						cache.Put(ctx, d, 5, strings.NewReader("input"))
						return
					}
					defer content.Close()
					if got, err := io.ReadAll(content); string(got) != "input" {
						t.Errorf("read %q, %v", got, err)
					}
				})
			}
			nodes.Wait()
			if files, _ := os.ReadDir(dir); downloads.Load() != 1 || len(files) != 1 || time.Since(began) > c.total {
				t.Errorf("%+v: %d downloads took %v, and left %v", c, downloads.Load(), time.Since(began), files)
			}
		})
	}
}

func TestWaitingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, dir, d := t.Context(), t.TempDir(), task.Digest{1}
		expect := func(when string, c *Cache, size int64, want time.Duration) {
			t.Helper()
			began := time.Now()
			if got := c.Await(ctx, d, size); got != nil || time.Since(began) != want {
				t.Errorf("%s: got %v after %v, want nil after %v", when, got, time.Since(began), want)
			}
		}
		holder := node(dir)
		t.Cleanup(holder.Close)
		expect("the first node", holder, -1, 0)
		expect("behind an endless download", node(dir), -1, longestWait)
		expect("a file over the limit", node(dir), 1001, 0)
		expect("an unusable directory", node(holder.claimPath(d, 0)), -1, 0)
		full := node(dir)
		full.Put(ctx, task.Digest{2}, 1, iotest.ErrReader(io.ErrShortWrite))
		expect("after a file could not be added", full, -1, 0)
		hung := node(dir)
		if err := hung.do(ctx, 0, func() error { <-ctx.Done(); return nil }); !errors.Is(err, errStalled) {
			t.Errorf("an operation that hangs: got %v", err)
		}
		expect("after the file system hung", hung, -1, 0)
	})
}

func TestSizeLimitSparesOtherFiles(t *testing.T) {
	c := node(t.TempDir())
	write(t, filepath.Join(c.dir, "thesis.blob"), make([]byte, 5000))
	for i := range byte(5) {
		c.Put(t.Context(), task.Digest{i}, 400, bytes.NewReader(make([]byte, 400)))
		if err := os.Chtimes(c.path(task.Digest{i}), time.Time{}, time.Unix(1e9+int64(i), 0)); err != nil {
			t.Fatal(err)
		}
	}
	if files, _ := os.ReadDir(c.dir); len(files) != 3 || files[2].Name() != "thesis.blob" || !fsutil.Exists(c.path(task.Digest{3})) {
		t.Errorf("got %v, want the two newest entries and the thesis", files)
	}
}

func FuzzOnlyOwnCodeIsLoaded(f *testing.F) {
	f.Add([]byte("machine code"), uint(40))
	f.Fuzz(func(t *testing.T, code []byte, damageAt uint) {
		code = code[:min(len(code), 500)]
		ctx, c := t.Context(), node(t.TempDir())
		own := Code{c, []byte("secret"), "node1"}
		own.Store(ctx, "key", code)
		var got bytes.Buffer
		if !own.Load(ctx, "key", 500, &got) || !bytes.Equal(got.Bytes(), code) {
			t.Fatalf("loaded %q", got.Bytes())
		}
		stored, err := os.ReadFile(c.path(own.name("key")))
		if err != nil {
			t.Fatal(err)
		}
		rejects := func(reader Code, key string) {
			t.Helper()
			write(t, c.path(reader.name(key)), stored)
			if reader.Load(ctx, key, 500, io.Discard) {
				t.Error("the code was accepted")
			}
		}
		rejects(own, "another key")
		rejects(Code{c, own.Secret, "node2"}, "key")
		rejects(Code{c, []byte("another secret"), own.Node}, "key")
		stored[damageAt%uint(len(stored))]++
		rejects(own, "key")
	})
}

func TestOnlyAClosedDirectoryIsPrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows lacks Unix permission bits")
	}
	dir := filepath.Join(t.TempDir(), "new")
	c := New(dir, 1<<20, slog.New(slog.DiscardHandler))
	if !c.IsPrivate(t.Context()) {
		t.Error("a directory that the cache creates is not private")
	}
	if err := os.Chmod(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	if c.IsPrivate(t.Context()) {
		t.Error("a directory that a group can read is private")
	}
}
