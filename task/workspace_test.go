package task_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestWorkspaceCountsResults(t *testing.T) {
	w := task.Workspace{Results: []string{"stdout", "*.gro", "plots", "run-*/md.cpt"}}
	for name, want := range map[string]bool{
		"stdout": true, "out/a.gro": true, "out/plots/deep/a.png": true, "out/run-1/md.cpt": true,
		"stderr": false, "out/sub/a.gro": false, "out/plots2": false, "out/run-1/md.log": false,
	} {
		if got := w.Counts(name); got != want {
			t.Errorf("Counts(%q) = %t", name, got)
		}
	}
	if (task.Workspace{Results: []string{"*"}}).Counts(task.OutputStderr) {
		t.Error("* matches a stream")
	}
}

func TestWorkspaceIsChecked(t *testing.T) {
	for _, w := range []task.Workspace{
		{Results: []string{"../a"}},
		{Results: []string{"/a"}},
		{Results: []string{"["}},
		{Results: []string{"**/a"}},
		{Results: []string{""}},
		{Results: make([]string, task.MaxResults+1)},
		{Progress: "../p"},
		{Cores: task.MaxCores + 1},
		{Scratch: task.MaxNativeMemory + 1},
	} {
		if (&task.Setup{Workspace: &w}).Check() == nil {
			t.Errorf("%+v passes", w)
		}
	}
}

func TestChecksumCoversTheWorkspace(t *testing.T) {
	seen := map[task.Digest]bool{}
	for _, w := range []*task.Workspace{nil, {}, {Results: []string{"a"}}, {Cores: 2}, {Scratch: 2}, {Checkpoint: true}, {Progress: "a"}} {
		sum := (&task.Task{Setup: &task.Setup{Env: []string{"A=1"}, Workspace: w}}).Sum()
		if seen[sum] {
			t.Errorf("%+v has the checksum of another task", w)
		}
		seen[sum] = true
	}
}
