package consensus_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/task"
)

func TestInspectionFallsBackOnOlderSnapshots(t *testing.T) {
	for _, file := range []string{"state.bin", "meta.json"} {
		dir := t.TempDir()
		fill(t, dir)
		n, err := openOne(t, dir)
		if err != nil {
			t.Fatal(err)
		}
		var want task.Digest
		use(t, n, func() {
			if _, err := n.Propose(t.Context(), project(3)); err != nil {
				t.Fatal(err)
			}
			if err := n.Snapshot(); err != nil {
				t.Fatal(err)
			}
			_, want = n.Digest()
		})
		whole, err := consensus.Inspect(dir, 0)
		files, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*", file))
		if err != nil || whole.Term < 3 || len(files) != 2 {
			t.Fatalf("after two elections: %+v, %v, with the snapshots %q", whole, err, files)
		}
		slices.Reverse(files) // the newest first; in the end, only the log is left
		for i, path := range files {
			if err := os.Truncate(path, 10); err != nil {
				t.Fatal(err)
			}
			in, err := consensus.Inspect(dir, 0)
			if err != nil || len(in.Damage) != i+1 || in.State == nil || in.State.Digest() != want || in.Term != whole.Term || (in.Snapshot > 0) != (i == 0) {
				t.Errorf("%d damaged %s: %+v, %v", i+1, file, in, err)
			}
		}
	}
}
