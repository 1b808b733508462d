//go:build unix

package control

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// leaveStaleEndpoint creates what a killed client leaves behind.
func leaveStaleEndpoint(t *testing.T, dir string) {
	t.Helper()
	path, err := socketOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}
