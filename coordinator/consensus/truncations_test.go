package consensus_test

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/lab/slow"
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

// A node that is truncated has often just failed, and may restart again before the snapshot is due.
func TestTruncationBeforeARestartIsCompacted(t *testing.T) {
	slow.Test(t)
	dir := t.TempDir()
	fill(t, dir)
	truncateLog(t, dir)
	segments := func() int {
		files, _ := filepath.Glob(filepath.Join(dir, "log", "*.wal")) // the pattern is valid
		return len(files)
	}
	if got := segments(); got != 2 {
		t.Fatalf("the truncated log has %d segments, want 2", got)
	}
	n, err := openOne(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	use(t, n, func() {
		for i := range 2048 {
			if _, err := n.Propose(t.Context(), project(3+i)); err != nil {
				t.Fatal(err)
			}
		}
		for deadline := time.Now().Add(30 * time.Second); segments() > 1 && time.Now().Before(deadline); {
			time.Sleep(50 * time.Millisecond) // a node decides on a snapshot every second
		}
		if got := segments(); got != 1 {
			t.Errorf("the log has %d segments, want 1", got)
		}
	})
}

// truncateLog appends an entry to the log of a stopped node, and cuts it off again.
func truncateLog(t *testing.T, dir string) {
	t.Helper()
	stores, err := openStores(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	last, err := stores.Log.LastIndex()
	err = errors.Join(err,
		stores.Log.StoreLog(&raft.Log{Index: last + 1, Type: raft.LogNoop}),
		stores.Log.DeleteRange(last+1, last+1))
	for _, c := range stores.Close {
		err = errors.Join(err, c.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}
