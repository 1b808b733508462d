package disk_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
)

func openDisk(t *testing.T, dir string, reserve int64) *disk.Disk {
	t.Helper()
	d, err := disk.Open(t.Context(), disk.Config{Dir: dir, Reserve: reserve, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// receive stores the first n bytes of a blob as an unfinished upload.
func receive(t *testing.T, d *disk.Disk, b []byte, n int) partial.Owner {
	t.Helper()
	o := partial.Owner{Digest: task.Sum(b), Size: int64(len(b))}
	if _, err := d.Uploads.Append(t.Context(), o, 0, bytes.NewReader(b[:n])); err != nil {
		t.Fatal(err)
	}
	return o
}

func bytesBelow(t *testing.T, dir string) (size int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if info, err := os.Stat(path); err == nil && !e.IsDir() {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return size
}

func TestAnUploadBecomesABlobWithoutFurtherSpace(t *testing.T) {
	dir, b := t.TempDir(), storagetest.Random(3<<20+5, 1)
	d := openDisk(t, dir, 1<<60) // it refuses every copy
	for name, store := range map[string]storage.Blobs{"public": d.Public, "private": d.Outputs} {
		o := receive(t, d, b, len(b))
		put := func(all storage.Staged) error { return store.Put(t.Context(), o.Digest, o.Size, all) }

		// If the peers fail after this node has the blob, the upload is still complete, and can be stored again.
		noPeers := errors.New("no majority")
		if err := d.Uploads.Finish(o, func(all storage.Staged) error { return errors.Join(put(all), noPeers) }); err.Error() != noPeers.Error() {
			t.Fatalf("%s: %v", name, err)
		}
		if n, err := d.Uploads.Length(o); n != o.Size || err != nil {
			t.Errorf("%s: %d bytes have arrived, %v", name, n, err)
		}
		if err := d.Uploads.Finish(o, put); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := storage.ReadAll(t.Context(), store, o.Digest, o.Size); err != nil || !bytes.Equal(got, b) {
			t.Errorf("%s: read %d bytes, %v", name, len(got), err)
		}
		if err := store.Delete(t.Context(), o.Digest); err != nil {
			t.Fatal(err)
		}
		if left := bytesBelow(t, dir); left >= o.Size {
			t.Errorf("%s: %d bytes are left after the blob was deleted", name, left)
		}
	}
}

func TestWrongBytesNeverBecomeABlob(t *testing.T) {
	dir, b := t.TempDir(), storagetest.Random(2<<20, 1)
	d := openDisk(t, dir, 0)
	o, other := receive(t, d, b, len(b)), task.Digest{1}
	err := d.Uploads.Finish(o, func(all storage.Staged) error { return d.Public.Put(t.Context(), other, o.Size, all) })
	if left := bytesBelow(t, dir); !errors.Is(err, storage.ErrMismatch) || left >= o.Size {
		t.Errorf("got %v, and %d bytes are left", err, left)
	}
}

func TestAFileThatCannotBeLinkedIsCopiedIfItFits(t *testing.T) {
	b := storagetest.Random(2<<20, 1)
	for reserve, want := range map[int64]error{0: nil, 1 << 60: storage.ErrNoSpace} {
		d := openDisk(t, t.TempDir(), reserve)
		err := d.Public.Put(t.Context(), task.Sum(b), int64(len(b)), storage.Staged{Reader: bytes.NewReader(b), Path: "nowhere"})
		if has, _ := d.Public.Has(t.Context(), task.Sum(b)); !errors.Is(err, want) || has != (want == nil) || d.Watch.Err() != nil {
			t.Errorf("with a reserve of %d: stored: %v, %v", reserve, has, err)
		}
	}
}

func TestUnfinishedUploadsAreListedAndReclaimed(t *testing.T) {
	dir := t.TempDir()
	d := openDisk(t, dir, 0)
	dead, awaited := receive(t, d, []byte("its sender died"), 5), receive(t, d, []byte("its sender is waiting"), 5)

	// Releases up to 0.3.0 wrote the bytes from offset 0 on, under the upload's ID.
	older := partial.Owner{Digest: awaited.Digest, Size: 1000}
	if err := os.WriteFile(filepath.Join(dir, "uploads", older.ID()), make([]byte, 500), 0o600); err != nil {
		t.Fatal(err)
	}
	before, err := d.View(t.Context())
	if err != nil || before.Uploads.Blobs != 3 || before.Uploads.Bytes != bytesBelow(t, filepath.Join(dir, "uploads")) {
		t.Errorf("listed %+v, %v", before.Uploads, err)
	}
	gone, err := d.Uploads.Reclaim(map[uint64]bool{binary.BigEndian.Uint64(awaited.Digest[:]): true})
	if err != nil || gone.Blobs != 2 || gone.Bytes != before.Uploads.Bytes-bytesBelow(t, filepath.Join(dir, "uploads")) {
		t.Errorf("reclaimed %+v, %v", gone, err)
	}
	for o, want := range map[partial.Owner]int64{dead: 0, older: 0, awaited: 5} {
		if n, err := d.Uploads.Length(o); n != want || err != nil {
			t.Errorf("an upload of %d bytes has %d, want %d (%v)", o.Size, n, want, err)
		}
	}
}
