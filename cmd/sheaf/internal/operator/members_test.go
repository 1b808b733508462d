package operator

import (
	"os"
	"path/filepath"
	"testing"
)

// Whoever removes the coordinator whose folder holds the operator's key is told so.
func TestKeyInTheFolderOfARemovedCoordinator(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "node.json"), []byte(`{"format":2,"node":"n1"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(dir, "operator.key")
	if !inFolderOf(key, "n1") {
		t.Error("the key in the folder of n1 is not found there")
	}
	if inFolderOf(key, "n2") || inFolderOf(filepath.Join(t.TempDir(), "operator.key"), "n1") {
		t.Error("a key that lies elsewhere is taken for one in the folder of the removed coordinator")
	}
}
