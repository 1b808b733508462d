//go:build unix

package cpython_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/cpython"
)

func TestLibraryFindsTheRuntimeOfTheInstalledCommand(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	want := filepath.Join(dir, cpython.RuntimeName)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "sheaf"), nil, 0o755), os.WriteFile(want, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv("SHEAF_PYTHON", "")
	if got, err := (cpython.Tools{}).Runtime(t.Context()); got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
