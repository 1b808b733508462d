package schedule

import (
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Machines differ a hundredfold at matrix products, so jobs with them go to fast hosts first. A slow host leaves a new
// job until a fast one that is idle has called, for a moment at most (contact.leaves). Once a fast one helps, the slow one takes other projects'
// tasks first, unless the job's project falls behind with its share (contact.yields).
//
// Speed is what a host says of itself. One that boasts can so delay a job by some seconds, and keeps no machine idle.

const (
	// muchFaster is how many times as fast a host must be to come first.
	muchFaster = 2
	// stillHelps is for how long a host that took a task counts as helping with its job, in milliseconds.
	stillHelps = 600_000
)

// multiplies reports whether a job's program imports matrix products.
func (f *JobFacts) multiplies() bool { return wasm.Multiplies(f.Meter) }

// hasFaster reports whether a job multiplies matrices, and a much faster host than h helps with it.
func (j *job) hasFaster(h *Host) bool {
	return j.multiplies() && j.fastest.outruns(h, j.Model.Speed(h.Hardware), stillHelps)
}

// fastest is the fastest of the hosts that were met within some time.
type fastest struct {
	host  task.HostID
	speed uint32
	at    task.Millis
}

func (f *fastest) meet(h *Host, speed uint32, within task.Millis) {
	if speed >= f.speed || h.ID == f.host || h.Now-f.at >= within {
		*f = fastest{h.ID, speed, h.Now}
	}
}

// outruns reports whether it is another host than h, and much faster.
func (f *fastest) outruns(h *Host, speed uint32, within task.Millis) bool {
	return f.host != h.ID && h.Now-f.at < within && f.speed/muchFaster > speed
}
