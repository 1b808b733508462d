package gateway

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestASmallMachineIsNotCalledOutdated(t *testing.T) {
	for _, k := range []struct {
		meter  uint16
		memory uint64
		disk   float64
		want   task.Reason
	}{
		{wasm.NewestMeter, 1 << 30, largeDisk, task.ReasonLarge},
		{wasm.NewestMeter, wasm.LargeMemory, 1 << 30, task.ReasonLarge},
		{wasm.NewestMeter, wasm.LargeMemory - applicationMemory, largeDisk, task.ReasonOutdated},
		{wasm.FolderMeter, 1 << 30, largeDisk, task.ReasonOutdated},
	} {
		c := contact{request: &request{}, facts: protocol.HostFacts{Memory: k.memory}, application: &formats.Version{Meter: k.meter}}
		c.diskFree = k.disk
		if got := c.whyPassedBy(task.ReasonOutdated); got != k.want {
			t.Errorf("%+v: got %q", k, got)
		}
	}
}
