//go:build unix

package cpython_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func TestLibraryFindsTheRuntimeOfTheInstalledCommand(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	want := filepath.Join(dir, software.Data.File())
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "sheaf"), nil, 0o755), os.WriteFile(want, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv("SHEAF_PYTHON", "")
	if got, err := (cpython.Tools{Stack: software.Data}).Runtime(t.Context()); got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
