package schedule

import (
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// clientNeeded is how new a client must be for a job: the version of the meter that it has to know (Host.Meter), or 0
// where every client will do. That version dates a client, so it also stands for what came with it.
func (f *JobFacts) clientNeeded() (meter uint16) {
	if f.Meter > wasm.BaseMeter && !task.PlatformOf(f.Meter).Native() && !task.UsesTensors(f.Meter) { // Host.TensorRoom stands for those
		meter = f.Meter
	}
	if f.Stdin || task.IsImage(f.Meter) {
		meter = max(meter, wasm.FolderMeter)
	}
	if f.Setup {
		meter = max(meter, task.SetupSupport)
	}
	if task.IsImage2(f.Meter) {
		meter = max(meter, task.ImageSupport)
	}
	if f.Image3 {
		meter = task.Image3Support
	}
	return meter
}

// Minimums returns the lowest Host.Meter and Host.ImageRoom or Host.TensorRoom with which a host is given tasks that have these needs.
func Minimums(n *protocol.Needs) (meter uint16, room uint64) {
	facts := JobFacts{Meter: n.Meter, Stdin: n.Stdin, Setup: n.Setup, Image3: n.Image3}
	if task.UsesTensors(n.Meter) {
		return facts.clientNeeded(), n.Disk
	}
	return facts.clientNeeded(), roundUp(n.Disk)
}
