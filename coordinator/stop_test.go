package coordinator_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
)

// freezableLog is a Raft log on a disk that can hang.
type freezableLog struct {
	raft.LogStore
	frozen atomic.Bool
	thawed chan struct{}
}

func (l *freezableLog) StoreLogs(entries []*raft.Log) error {
	if l.frozen.Load() {
		<-l.thawed
	}
	return l.LogStore.StoreLogs(entries)
}

// A coordinator stops all its parts as soon as consensus fails, so the others end first. Unless it learns that a write
// is still blocked, it unlocks its data directory and leaves its connections open.
func TestBlockedWriteIsReportedAlthoughOtherPartsEndFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &freezableLog{thawed: make(chan struct{})}
		defer close(log.thawed)
		c := coordinatortest.NewOf(t, 1, func(p *coordinator.Parts) { log.LogStore, p.Raft.Log = p.Raft.Log, log })
		node, running := c.LeaderNode(), c.Leader()
		log.frozen.Store(true)
		go func() { _, _ = running.Propose(t.Context(), &state.Leap{}) }()
		<-running.Failed()
		if err := node.Interrupt(); !errors.Is(err, halt.ErrStuck) {
			t.Errorf("the node ended with %v, want %v", err, halt.ErrStuck)
		}
	})
}
