package container

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Whatever a checkpoint contains, nothing outside the working directory changes.
func FuzzRestore(f *testing.F) {
	for _, h := range []tar.Header{
		{Name: "file", Mode: 0o644},
		{Name: "dir", Typeflag: tar.TypeDir, Mode: 0o755},
		{Name: "../outside/kept"},
		{Name: "link/kept"},
		{Name: "link"},
		{Name: "link/kept", Typeflag: typeDeleted},
		{Name: "other", Typeflag: tar.TypeSymlink, Linkname: "../outside"},
	} {
		b := bytes.NewBuffer(make([]byte, 8))
		w := tar.NewWriter(b)
		if err := errors.Join(w.WriteHeader(&h), w.Close()); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, checkpoint []byte) {
		top := t.TempDir()
		out, outside := filepath.Join(top, "out"), filepath.Join(top, "outside")
		kept := filepath.Join(outside, "kept")
		err := errors.Join(os.Mkdir(out, 0o700), os.Mkdir(outside, 0o700), os.WriteFile(kept, []byte("kept"), 0o600), os.Symlink("../outside", filepath.Join(out, "link")))
		root, err2 := os.OpenRoot(out)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		defer root.Close()
		_, _ = restore(root, bytes.NewReader(checkpoint))
		beside, _ := os.ReadDir(top)
		within, _ := os.ReadDir(outside)
		if text, _ := os.ReadFile(kept); string(text) != "kept" || len(beside) != 2 || len(within) != 1 {
			t.Errorf("outside the directory are now %v, %v and %q", beside, within, text)
		}
	})
}
