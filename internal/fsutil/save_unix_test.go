//go:build unix

package fsutil_test

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

func TestSaveWritesWhereItWasMeant(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, filepath.FromSlash(name)) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.MkdirAll(at("real/deep"), 0o755))
	must(os.WriteFile(at("real/old"), []byte("something longer"), 0o600))
	must(os.Symlink("real/old", at("link")))
	must(os.Symlink("real/deep", at("folder")))
	must(os.Symlink("../new", at("real/deep/up")))
	for _, c := range []struct {
		path, lands string
		mode        fs.FileMode
	}{
		{"plain", "plain", 0o640},
		{"plain", "plain", 0o640},
		{"link", "real/old", 0o600},
		{"folder/up", "real/new", 0o640}, // which is not there yet
	} {
		must(fsutil.Save(at(c.path), []byte("new"), 0o640))
		b, err := os.ReadFile(at(c.lands))
		must(err)
		info, err := os.Lstat(at(c.lands))
		must(err)
		if string(b) != "new" || info.Mode() != c.mode {
			t.Errorf("%s: %s holds %q with mode %v, want new and %v", c.path, c.lands, b, info.Mode(), c.mode)
		}
	}
	for _, link := range []string{"link", "real/deep/up"} {
		if info, err := os.Lstat(at(link)); err != nil || info.Mode().Type() != fs.ModeSymlink {
			t.Errorf("%s: %v, %v, want a link still", link, info.Mode(), err)
		}
	}
	if err := fsutil.Save(at("real"), nil, 0o600); err == nil || !strings.Contains(err.Error(), "is a directory, expected a file") {
		t.Errorf("a folder: got %v", err)
	}
}

func TestSaveLeavesPipesAndDevices(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	got := make(chan string)
	go func() {
		f, err := os.Open(pipe)
		if err != nil {
			got <- err.Error()
			return
		}
		b, _ := io.ReadAll(f)
		_ = f.Close()
		got <- string(b)
	}()
	if err := fsutil.Save(pipe, []byte("through"), 0o600); err != nil {
		t.Fatal(err)
	}
	if b := <-got; b != "through" {
		t.Errorf("the pipe gave %q", b)
	}
	if info, err := os.Lstat(pipe); err != nil || info.Mode().Type() != fs.ModeNamedPipe {
		t.Errorf("it is %v now, %v", info.Mode(), err)
	}
}
