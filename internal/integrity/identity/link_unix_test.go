//go:build unix

package identity_test

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
)

// A key whose place is a link, as to a folder that is copied elsewhere, is made where that leads.
func TestKeysAreMadeBehindLinks(t *testing.T) {
	dir := t.TempDir()
	link, file := filepath.Join(dir, "account.key"), filepath.Join(dir, "safe", "account.key")
	if err := os.Symlink(filepath.Join("safe", "account.key"), link); err != nil {
		t.Fatal(err)
	}
	key, created, err := identity.LoadOrCreate(link, identity.Account, rand.Reader)
	if err != nil || !created {
		t.Fatalf("made: %t, %v", created, err)
	}
	if there, err := identity.Load(file, identity.Account); err != nil || !there.Equal(key) {
		t.Errorf("it is not in %s: %v", file, err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode().Type() != fs.ModeSymlink {
		t.Errorf("the link is %v, %v", info.Mode(), err)
	}
}
