package publisher_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestLaterRowsMeetTheLimitOnInputs(t *testing.T) {
	cells, rows := publisher.CellReader{Dir: t.TempDir()}, [][]string{{"file"}}
	if err := os.WriteFile(filepath.Join(cells.Dir, "file"), []byte("abc"), 0o600); err != nil {
		t.Fatal(err)
	}
	plan := publisher.Plan{Spec: task.JobSpec{
		Inputs: []task.Input{{Path: "shared", Size: 2<<30 - 2}},
		Split:  task.Split{Kind: task.SplitTable, Table: &task.Table{Columns: []task.Column{{Name: "start", Input: "start"}}}},
	}}
	if _, err := plan.WithRows(t.Context(), rows, cells); err == nil || !strings.Contains(err.Error(), "use smaller files") {
		t.Errorf("inputs that do not fit into memory give %v", err)
	}
	plan.Spec.Setup = plan.Spec.Setup.WithWorkspace(&task.Workspace{})
	if _, err := plan.WithRows(t.Context(), rows, cells); err != nil {
		t.Errorf("a task with a workspace gives %v", err)
	}
}
