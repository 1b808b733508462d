package mirror_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestDamagedBlobIsFetchedAgain(t *testing.T) {
	c := &cluster{}
	digest, blob := c.add(1, mib)
	for _, path := range []string{protocol.PathBlobs + digest.String(), protocol.PartPath(digest, 0, mib)} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			m := open(t, dir, c)
			get(m, path, "")
			synctest.Wait()
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}

			name := filepath.Join(dir, "blobs", digest.String()[:2], digest.String()+".blob")
			stored, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			stored[len(stored)/2] ^= 1
			if err := os.WriteFile(name, stored, 0o600); err != nil {
				t.Fatal(err)
			}

			m = open(t, dir, c)
			defer m.Close()
			get(m, path, "") // finds the damage
			if status, got := get(m, path, ""); !bytes.Equal(got, blob) {
				t.Errorf("%s: the next reader got %d bytes with status %d, want all %d", path, len(got), status, len(blob))
			}
		})
	}
}
