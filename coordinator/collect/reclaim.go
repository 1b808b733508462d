package collect

import (
	"context"

	"github.com/sheafgrid/sheaf/task"
)

// Pending is a set of uploads whose report or job is still to come, by the first eight bytes of their digests. Sparing
// them saves work, but safety does not depend on it: a request that names a deleted blob fails its Keep, and is refused.
type Pending map[uint64]bool

// Settle takes the place of the grace period. When it returns, this node has applied every entry that relies on a Put
// or Keep from before the call. If everyone is set, it fails unless all members answer.
type Settle func(ctx context.Context, everyone bool) (Pending, error)

// Reclaim deletes unused blobs without waiting for Kept. Blobs that are stored or kept during the call stay.
func (c *Collector) Reclaim(ctx context.Context, clock *Clock, settle Settle) (Deleted, error) {
	cutoff := clock.tick()
	pending, err := settle(ctx, false)
	if err != nil {
		return Deleted{}, err
	}
	return c.do(ctx, cutoff, pending)
}

// Reclaim deletes unused blobs without waiting for Kept. It puts them all aside first, so that any later request
// brings its blob back, and drops the rest once the earlier requests have settled.
func (c *SharedCollector) Reclaim(ctx context.Context, settle Settle) (Deleted, error) {
	if _, err := c.do(ctx, grace{}); err != nil {
		return Deleted{}, err
	}
	cutoff := c.leader.ServiceTime()
	pending, err := settle(ctx, true) // a silent member has no copies of its own to fall back on
	if err != nil {
		return Deleted{}, err
	}
	return c.do(ctx, grace{inPlace: Kept, cutoff: cutoff, pending: pending})
}

// tick returns the time and moves the clock past it, so that later requests can be told from earlier ones.
func (c *Clock) tick() task.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now++
	return c.now - 1
}
