package publisher

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/iotest"
)

func TestArchiveReadsItsFilesAndNoticesChanges(t *testing.T) {
	dir, a, end := t.TempDir(), &archiveReader{index: []byte("index")}, int64(0)
	for i, text := range []string{"", "one", "", "three", ""} {
		name := filepath.Join(dir, strconv.Itoa(i))
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		file, local, err := openLocal(name)
		if err != nil {
			t.Fatal(err)
		}
		_ = file.Close()
		end += local.size
		a.files, a.ends = append(a.files, local), append(a.ends, end)
	}
	if err := iotest.TestReader(io.NewSectionReader(a, 0, 13), []byte("indexonethree")); err != nil {
		t.Error(err)
	}
	if err := os.Truncate(a.files[3].path, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := a.ReadAt(make([]byte, 13), 0); !errors.Is(err, ErrFileChanged) {
		t.Errorf("after a change: %v", err)
	}
}
