//go:build unix

package consensus_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/lab/nofile"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

func TestLogAndSnapshotsGoOnWithoutFreeDescriptors(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir)
	n, err := openOne(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	large := storage.SmallOf(make([]byte, 6<<20)) // three of these fill a file of the log
	large.Group = 7
	var want task.Digest
	use(t, n, func() {
		restore := nofile.UseUp(t)
		defer restore()
		for i := range 5 {
			if err := n.ProposeOld(project(3+i), []storage.Small{large}); err != nil {
				t.Fatal(err)
			}
			if err := n.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		_, want = n.Digest()
	})
	if n, err = openOne(t, dir); err != nil {
		t.Fatal(err)
	}
	use(t, n, func() {
		if _, got := n.Digest(); got != want {
			t.Errorf("after a restart the state is %s, want %s", got.Short(), want.Short())
		}
	})
}
