package builtin_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/cpython/builtin"
)

func useCache(t *testing.T, dir string) {
	t.Setenv("XDG_CACHE_HOME", dir)
	t.Setenv("HOME", dir) // for macOS
}

func TestRuntimesAreUnpackedOnce(t *testing.T) {
	useCache(t, t.TempDir())
	for _, unpack := range []func() (string, error){builtin.Python, builtin.Llama} {
		path, err := unpack()
		if err != nil {
			t.Fatal(err)
		}
		module, err := os.ReadFile(path)
		if err != nil || !bytes.HasPrefix(module, []byte("\x00asm")) {
			t.Fatalf("%s begins with %.8q, %v; want a module", path, module, err)
		}
		first, _ := os.Stat(path)
		again, err := unpack()
		second, _ := os.Stat(again)
		if err != nil || !os.SameFile(first, second) {
			t.Errorf("the second call gave %s, %v; want the file of the first, %s", again, err, path)
		}
	}
}

func TestAnUnusableCacheIsNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	useCache(t, file)
	_, err := builtin.Llama()
	if err == nil || !strings.Contains(err.Error(), "set XDG_CACHE_HOME") {
		t.Errorf("got %v", err)
	}
}
