package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/halt"
)

// A stall is measured in ticks that the watchdog itself has seen, not in wall time. A process that was stopped, or got
// no CPU, has missed those ticks, and is not mistaken for a hung one.
const (
	stallTick      = time.Second
	unhealthyTicks = 10
	fatalTicks     = 30
)

// ErrStalled is wrapped by the error of a node whose state machine has stopped making progress.
var ErrStalled = errors.New("the state machine has stalled")

// progress is what the watchdog knows about the state machine. Reading it takes no lock.
type progress struct {
	applying atomic.Bool   // ApplyBatch is running
	steps    atomic.Uint64 // entries applied, attempts to store their blobs, and probes that got the lock
	stalled  atomic.Int32  // ticks since the last step
}

// Stalled reports whether the state machine has made no progress for several seconds. Unless it recovers, Run returns
// ErrStalled soon. Stalled never blocks.
func (n *Node) Stalled() bool { return n.fsm.progress.stalled.Load() >= unhealthyTicks }

// watchApply fails the node when its state machine stalls.
func (n *Node) watchApply(ctx context.Context) error {
	tick := time.NewTicker(stallTick)
	defer tick.Stop()
	n.fsm.watch(ctx, tick.C, func() {
		halt.LogGoroutines(n.cfg.Logger, ErrStalled.Error())
		_ = n.fatal.Fail(fmt.Errorf("%w for %s; restart the node, and report this with the goroutine stacks from its log", ErrStalled, fatalTicks*stallTick))
	})
	return nil
}

// watch counts the ticks without progress until ctx ends, or until there are too many and it has called fail.
//
// While there is nothing to apply, it takes the write lock as Apply would. A view that never returns can hold up
// everything that would propose an entry, and must be noticed all the same.
func (f *fsm) watch(ctx context.Context, ticks <-chan time.Time, fail func()) {
	p := &f.progress
	var probes sync.WaitGroup
	defer probes.Wait()
	for seen := p.steps.Load(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		if steps := p.steps.Load(); steps != seen {
			seen = steps
			p.stalled.Store(0)
			continue
		}
		if p.stalled.Add(1) == fatalTicks {
			fail()
			return
		}
		if !p.applying.Load() {
			probes.Go(func() {
				f.mu.Lock()
				defer f.mu.Unlock()
				p.steps.Add(1)
			})
		}
	}
}
