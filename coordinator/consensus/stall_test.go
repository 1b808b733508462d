package consensus_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/storage"
)

// blockedKeeper blocks Apply until it is closed.
type blockedKeeper chan struct{}

func (k blockedKeeper) PutLogged(context.Context, []storage.Small) error {
	<-k
	return nil
}

// A leader goes on sending heartbeats while its Apply is stalled. It must end and let the others elect a new leader,
// even if its process cannot exit.
func TestStalledLeaderEndsAndIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocked := make(blockedKeeper)
		c := newCluster(t, 3, func(m *member) {
			m.keeper = newKeeper()
			if m.name == "node-1" {
				m.keeper = blocked
			}
		})
		time.Sleep(5 * time.Minute)
		lead := c.members[0]
		if !lead.node.Serving() || lead.node.Stalled() {
			t.Fatal("want node-1 to be a healthy leader after an idle time")
		}
		stalled := lead.node
		output := storage.SmallOf([]byte("output"))
		output.Group = 7 // what the other keepers expect
		go func() { _ = stalled.ProposeOld(project(1), []storage.Small{output}) }()
		time.Sleep(12 * time.Second)
		if !stalled.Stalled() {
			t.Error("the node is still healthy 12 s after Apply has stalled")
		}
		select {
		case err := <-lead.done:
			if !errors.Is(err, consensus.ErrStalled) || !errors.Is(err, halt.ErrStuck) {
				t.Errorf("the node ended with %v, want that it stalled and is stuck", err)
			}
		case <-time.After(25 * time.Second):
			t.Fatal("the node has not ended")
		}
		lead.node = nil
		c.propose(project(2))
		close(blocked)
		c.stop()
	})
}
