package protocol_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestAWorkspaceNeedsDiskForItsLargestRow(t *testing.T) {
	const size = 3 << 30
	spec := task.JobSpec{Split: task.Split{Kind: task.SplitTable, Table: &task.Table{Sizes: task.FileSizes{Row: size}}}}
	inMemory := protocol.NeedsOf(&spec, 0).Disk
	spec.Setup = spec.Setup.WithWorkspace(&task.Workspace{})
	if onDisk := protocol.NeedsOf(&spec, 0).Disk; inMemory != 0 || onDisk != size {
		t.Errorf("a task needs %d bytes of disk without a workspace, and %d with one", inMemory, onDisk)
	}
}
