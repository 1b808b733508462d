package coordinatortest_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/task"
)

func TestLeaderWithAFullDiskYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare sync.Map // bytes by node; none: the disk is full
		c := coordinatortest.NewOf(t, 3, func(p *coordinator.Parts) {
			name := p.Identity.Node
			p.Spare = func() (int64, error) {
				bytes, _ := spare.LoadOrStore(name, int64(0))
				return bytes.(int64), nil
			}
		})
		defer c.Stop()
		wantLeader := func(when string, want task.NodeID) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := c.LeaderNode().Name; got != want {
				t.Fatalf("%s: %s leads, want %s", when, got, want)
			}
		}
		first := c.LeaderNode().Name
		wantLeader("all disks are full", first)
		other := c.Nodes[0].Name
		if other == first {
			other = c.Nodes[1].Name
		}
		spare.Store(other, int64(100<<20))
		wantLeader("another disk is nearly full", first)
		spare.Store(other, int64(10<<30))
		wantLeader("another disk has room", other)
		spare.Store(first, int64(20<<30))
		wantLeader("the first disk has room again", other)
	})
}
