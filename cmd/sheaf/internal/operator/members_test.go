package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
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

// A lone coordinator is not in an unknown state: there is no other state to compare with.
func TestLoneLeaderIsNotCompared(t *testing.T) {
	var out strings.Builder
	showMembers(&app{Stdout: &out}, &protocol.MembersView{Members: []protocol.MemberView{
		{Node: "n1", Leader: true, Reached: true, Digest: protocol.DigestUnknown},
	}})
	if got := out.String(); !strings.Contains(got, "not compared") || strings.Contains(got, "unknown") {
		t.Errorf("the state should be shown as not compared:\n%s", got)
	}
}
