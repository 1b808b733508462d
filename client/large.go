package client

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// runsLarge reports whether the machine can compile large modules and keep their machine code.
func (r *run) runsLarge(rules *plan.Rules, memory uint64) bool {
	if r.cfg.RunsLarge != nil {
		return r.cfg.RunsLarge()
	}
	return shareOut(rules).code >= mostCode && (r.cfg.Batch == nil || memory >= wasm.LargeMemory) && !r.tooFullForLarge()
}

// largeDisk is enough free space for a large module, its machine code and a task's files.
const largeDisk = 1 << 30

// tooFullForLarge looks at the disk itself, which may have far less room than the owner's limit allows.
func (r *run) tooFullForLarge() bool {
	space := r.cfg.DiskSpace
	if space == nil {
		space = fsutil.Space
	}
	free, _, err := space(r.cfg.Dir)
	return err == nil && free < largeDisk
}

// largeTurn is for a machine that runs large modules, but images only of version 1. It cannot offer both at once, because
// the meter for large modules implies version 2. So when it is passed by, it offers large modules in place of images.
type largeTurn struct {
	on   bool
	next time.Time // no turn begins earlier
}

const betweenLargeTurns = 5 * time.Minute

// note takes the reply to a request for work. A turn lasts for as long as it brings large modules.
func (t *largeTurn) note(now time.Time, x *protocol.ExchangeReply, takesTurns bool) {
	if !t.on {
		// The scheduler gives only one reason, and prefers the others here to ReasonOutdated.
		reasons := []task.Reason{task.ReasonOutdated, task.ReasonNotAllowed, task.ReasonAllGiven, task.ReasonMemory, task.ReasonTime}
		t.on = takesTurns && slices.Contains(reasons, x.Reason) && !now.Before(t.next)
		return
	}
	t.on = slices.ContainsFunc(x.Attempts, func(a protocol.Attempt) bool { return wasm.Large(a.Task.Meter) })
	t.next = now.Add(betweenLargeTurns)
}
