package schedule

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/task"
)

// For a pinned image, all classes in the job's pool count as one. Classes leave the pool when their results differ.

// All classes check each other again if no class with a quorum asks for tasks in time.
const (
	staffWait  task.Millis = 3 * 60_000  // while no class has a quorum; hosts need time to call a new leader
	returnWait task.Millis = 15 * 60_000 // otherwise; the hosts of such a class may be busy, or gone for good
)

// joinPinned is join for a pinned image.
func (g *group) joinPinned(h *Host) bool {
	g.staffed = g.staffedClasses(g.kind.pool)
	hasQuorum := g.staffed&pinned.Of(h.Class) != 0
	if hasQuorum || g.since == 0 {
		g.since = h.Now
	}
	wait := returnWait
	if g.staffed == 0 {
		wait = staffWait
	}
	return hasQuorum || h.Now >= g.since+wait && g.staffedClasses(pinned.All) != 0
}

// staffedClasses returns the classes that, alone or as part of the pool, have enough voters for a quorum.
func (g *group) staffedClasses(pool pinned.Set) (staffed pinned.Set) {
	var pooled []voters.Voter
	for class := range pinned.All.Classes {
		asking := g.project.asking[g.kind.peers(class)]
		if pool&pinned.Of(class) != 0 {
			for _, v := range asking {
				pooled = append(slices.DeleteFunc(pooled, v.Overlaps), v)
			}
		} else if len(asking) >= int(g.kind.quorum) {
			staffed |= pinned.Of(class)
		}
	}
	if len(pooled) >= int(g.kind.quorum) {
		staffed |= pool
	}
	return staffed
}

// leavesToPeers reports whether the host leaves a task of a pinned image to the classes that began it. Classes with too
// few accounts keep no task, since they may have begun it before they left the pool.
func (c *contact) leavesToPeers(j *job, i uint64, given *picked) bool {
	if j.Pool == pinned.All {
		return false
	}
	var begun pinned.Set
	if i < j.Cursor {
		begun = c.view.BegunBy(j.Stage, i, c.host.Now)
	}
	if given.class != nil {
		begun |= pinned.Of(*given.class)
	}
	begun &= j.group.staffed
	return begun != 0 && begun&j.Pool.Peers(pinned.Of(c.host.Class)) == 0
}
