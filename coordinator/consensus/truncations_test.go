package consensus_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Each truncation leaves a segment of the log open until a snapshot drops it, however small the log is.
func TestTruncatedLogIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		c.equal() // every member knows the others
		deposed := c.leader()
		for _, m := range c.members {
			m.transport.Disconnect(raft.ServerAddress(deposed.name))
		}
		deposed.transport.DisconnectAll()
		if _, err := deposed.node.Propose(t.Context(), project(1)); err == nil {
			t.Fatal("a leader without followers committed an entry")
		}
		c.propose(project(2))
		c.connect(deposed)
		c.equal()
		truncatedBy, _ := deposed.stores.Log.LastIndex()
		compacted := func(m *member) bool {
			time.Sleep(2 * time.Second) // virtual time; a node decides on a snapshot every second
			first, _ := m.stores.Log.FirstIndex()
			return first >= truncatedBy
		}
		if compacted(deposed) {
			t.Error("entries were dropped that a slow follower may need")
		}
		for n := range 2048 {
			c.propose(project(3 + n))
		}
		for _, m := range c.members {
			if got, want := compacted(m), m == deposed; got != want {
				t.Errorf("%s dropped the entries before the truncation: %t, want %t", m.name, got, want)
			}
		}
	})
}
