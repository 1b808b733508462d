package dir_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/task"
)

func openWithVolumes(t testing.TB, c dir.Config) *dir.Store {
	t.Helper()
	s := open(t, c)
	if err := s.EnableVolumes(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSuiteWithVolumes(t *testing.T) { runSuite(t, openWithVolumes) }

func putAll(t *testing.T, s *dir.Store, blobs ...[]byte) {
	t.Helper()
	for _, b := range blobs {
		if err := s.Put(t.Context(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
	}
}

func matching(t *testing.T, path, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(path, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestFilesAndVolumesSideBySide(t *testing.T) {
	path := t.TempDir()
	s := open(t, dir.Config{Path: path})
	var blobs [][]byte
	for i := range 60 { // enough for some to share a shard
		blobs = append(blobs, storagetest.Text(1000+i, uint64(i)))
	}
	format := func() string { b, _ := os.ReadFile(filepath.Join(path, "format")); return string(b) }
	putAll(t, s, blobs[:30]...)
	if format() != "sheaf blobs 1\n" || len(matching(t, path, "volumes")) > 0 {
		t.Fatalf("released programs could not open the store: its format is %q", format())
	}
	if err := s.EnableVolumes(t.Context()); err != nil || format() != "sheaf blobs 2\n" {
		t.Fatalf("the format is %q; error: %v", format(), err)
	}
	blobs = append(blobs, storagetest.Random(storage.MaxSmallSize, 1), storagetest.Random(storage.MaxSmallSize+1, 2))
	putAll(t, s, blobs...)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	s = open(t, dir.Config{Path: path})
	putAll(t, s, blobs...) // each stays where it is, although volumes are not enabled
	if files := matching(t, path, "*/*.blob"); len(files) != 31 {
		t.Errorf("%d blobs have files, want the 30 old ones and the one over 1 MiB", len(files))
	}
	var listed []task.Digest
	err := s.List(t.Context(), func(d task.Digest, size int64) error {
		listed = append(listed, d)
		b, err := storage.ReadAll(t.Context(), s, d, size)
		if err == nil && int64(len(b)) != size {
			t.Errorf("a blob of %d bytes is listed with %d", len(b), size)
		}
		return err
	})
	usage, _ := s.Usage(t.Context())
	sorted := slices.IsSortedFunc(listed, func(a, b task.Digest) int { return bytes.Compare(a[:], b[:]) })
	if err != nil || len(listed) != len(blobs) || usage.Blobs != int64(len(blobs)) || !sorted {
		t.Errorf("of %d blobs, %d are listed (sorted: %t) and %d counted; error: %v", len(blobs), len(listed), sorted, usage.Blobs, err)
	}
}

func TestDeletingFromAVolumeFreesTheDisk(t *testing.T) {
	const size, count = 100_000, 20
	path := t.TempDir()
	s := openWithVolumes(t, dir.Config{Path: path})
	for i := range count {
		putAll(t, s, storagetest.Random(size, uint64(i)))
	}
	for i := 1; i < count; i++ {
		if err := s.Delete(t.Context(), task.Sum(storagetest.Random(size, uint64(i)))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	var stat syscall.Stat_t
	if err := syscall.Stat(matching(t, path, "volumes/*.volume")[0], &stat); err != nil {
		t.Fatal(err)
	}
	if used := stat.Blocks * 512; used > 3*size {
		t.Errorf("a volume with one blob of %d bytes takes %d", size, used)
	}
	if err := s.Verify(t.Context(), task.Sum(storagetest.Random(size, 0))); err != nil {
		t.Error(err)
	}
}

func TestDamagedBlobInAVolumeIsNamedAndRepaired(t *testing.T) {
	path, blob := t.TempDir(), storagetest.Random(100_000, 1)
	s := openWithVolumes(t, dir.Config{Path: path})
	putAll(t, s, blob)
	volume := matching(t, path, "volumes/*.volume")[0]
	file, err := os.ReadFile(volume)
	if err != nil {
		t.Fatal(err)
	}
	file[len(file)-1000] ^= 1
	if err := os.WriteFile(volume, file, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Verify(t.Context(), task.Sum(blob)); !errors.Is(err, storage.ErrCorrupt) || !strings.Contains(err.Error(), volume) {
		t.Errorf("got %v, want ErrCorrupt with the volume's path", err)
	}
	putAll(t, s, blob)
	if err := s.Verify(t.Context(), task.Sum(blob)); err != nil {
		t.Error(err)
	}
}
