//go:build unix

package disk_test

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/lab/nofile"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// onEOF calls a function when its reader has been read to the end.
type onEOF struct {
	*bytes.Reader
	then func()
}

func (r *onEOF) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if then := r.then; r.Len() == 0 && then != nil {
		r.then = nil
		then()
	}
	return n, err
}

// Without descriptors a store may refuse a call. It must not end the node, lose a blob, or stay broken.
func TestStoresSurviveALackOfDescriptors(t *testing.T) {
	t.Run("files", func(t *testing.T) { lackDescriptors(t, false) })
	t.Run("volumes", func(t *testing.T) { lackDescriptors(t, true) })
}

func lackDescriptors(t *testing.T, volumes bool) {
	d, err := disk.Open(t.Context(), disk.Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if volumes {
		if err := d.Outputs.EnableVolumes(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	refused := 0
	check := func(what string, err error) {
		t.Helper()
		if errors.Is(err, storage.ErrUnavailable) {
			refused++
		} else if err != nil {
			t.Errorf("%s: got %v, want success or ErrUnavailable", what, err)
		}
	}
	for _, store := range []storage.Blobs{d.Public, d.Outputs} {
		for _, size := range []int{100, 100 << 10, 4 << 20} {
			blob := bytes.Repeat([]byte{1}, size)
			digest := task.Sum(blob)
			put := func(then func()) error {
				return store.Put(t.Context(), digest, int64(size), &onEOF{bytes.NewReader(blob), then})
			}
			restore := nofile.Forbid(t)
			check("Put", put(nil))
			restore()
			check("Put that runs out half-way", put(func() { restore = nofile.Forbid(t) }))
			restore()
			if err := put(nil); err != nil {
				t.Fatalf("Put of %d bytes after the shortage: %v", size, err)
			}
			restore = nofile.Forbid(t)
			_, err := storage.ReadAll(t.Context(), store, digest, int64(size))
			check("reading", err)
			restore()
			if got, err := storage.ReadAll(t.Context(), store, digest, int64(size)); err != nil || !bytes.Equal(got, blob) {
				t.Errorf("reading %d bytes after the shortage: %d bytes, %v", size, len(got), err)
			}
		}
	}
	if err := d.Watch.Err(); err != nil || refused == 0 {
		t.Errorf("the disk has failed with %v after %d refusals, want refusals and no failure", err, refused)
	}
}
