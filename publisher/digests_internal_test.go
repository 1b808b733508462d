package publisher

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestALargeInputIsHashedOnceUntilItChanges(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CACHE_HOME", dir)
	path := filepath.Join(dir, "model")
	write := func(name, start string) { // always with the same size and date
		t.Helper()
		err := errors.Join(os.WriteFile(name, []byte(start), 0o600), os.Truncate(name, memoFrom), os.Chtimes(name, time.Time{}, time.Unix(1e9, 0)))
		if err != nil {
			t.Fatal(err)
		}
	}
	hash := func(wantRead bool) hashed {
		t.Helper()
		reads, total := 0, 0
		file, err := fileBlob(t.Context(), "model", path, func(n int) {
			reads++
			total += n
		})
		if err != nil || total != memoFrom || (reads > 1) != wantRead {
			t.Fatalf("got %d bytes in %d steps, and %v; want the file to be read: %t", total, reads, err, wantRead)
		}
		return file
	}
	write(path, "a")
	first, second := hash(true), hash(false)
	if first.Digest != second.Digest || !bytes.Equal(first.pieces, second.pieces) {
		t.Error("the remembered digests differ from the file's")
	}

	memo := digestMemoOf(localFile{path: path, size: memoFrom})
	if err := os.Truncate(string(memo), 100); err != nil {
		t.Fatal(err)
	}
	hash(true)

	write(path, "b")
	if hash(true).Digest == first.Digest {
		t.Error("a changed file kept its digest")
	}

	write(path+".new", "a")
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	if hash(true).Digest != first.Digest {
		t.Error("a replaced file has the wrong digest")
	}
}
