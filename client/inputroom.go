package client

import (
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lacksDisk gives back an attempt that exceeds the owner's disk limit. If it has a checkpoint, it waits for a higher limit.
func (r *run) lacksDisk(h *held, err error) error {
	if !r.saved.has(h.attempt.ID) {
		return r.fail(h, protocol.FailureAbandoned, err.Error())
	}
	h.stage, h.lackedDisk = plan.StageAccepted, new(r.Rules()).Room()
	r.nudge()
	return nil
}

// waitingForDisk returns the accepted attempts that must not be fetched yet. A task with a workspace keeps all its inputs
// in the cache until it ends, so together with those of earlier tasks they could exceed the owner's limit.
func (r *run) waitingForDisk() map[*held]bool {
	var waiting map[*held]bool
	var total uint64
	disk := new(r.Rules()).Room()
	counted, room := map[task.Digest]bool{}, uint64(0)
	add := func(d task.Digest, size int64) {
		if !counted[d] {
			counted[d], total = true, total+uint64(size)
		}
	}
	for _, fetched := range []bool{true, false} {
		for _, h := range r.queue {
			t := &h.attempt.Task
			if !t.Setup.HasWorkspace() || h.stage > plan.StageHeld || h.lackedDisk >= disk || fetched == (h.stage == plan.StageAccepted) {
				continue
			}
			first := room == 0 // a task that does not even fit alone is given back when it is fetched
			if first {
				room, waiting = ImageRoom(new(r.Rules())), map[*held]bool{}
			}
			if h.bundle != nil && h.bundle.image != nil {
				add(t.Program, h.bundle.image.size)
			}
			for _, in := range t.Inputs {
				add(in.Digest, in.Length)
			}
			waiting[h] = !fetched && !first && total > room
		}
	}
	return waiting
}
