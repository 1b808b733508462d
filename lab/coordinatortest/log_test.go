package coordinatortest_test

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// logAt reads the public log from one node.
type logAt struct {
	c *coordinatortest.Cluster
	n *coordinatortest.Node
}

func (l logAt) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.n.URL+protocol.PathLog+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := l.c.Client().Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		l.c.TB.Errorf("%s of node %s: %s", path, l.n.Name, res.Status)
	}
	return io.ReadAll(io.LimitReader(res.Body, limit))
}

// asking is a source of backups that notes which small blobs were wanted.
type asking struct {
	*source
	wanted map[task.Digest]bool
}

func (a asking) Batch(ctx context.Context, needed []inventory.Needed, fn func(int, []byte) error) error {
	for _, n := range needed {
		a.wanted[n.Digest] = true
	}
	return a.source.Batch(ctx, needed, fn)
}

// Every node shows the whole public log, also what has left the state: its bundles
// are kept for good, and are in backups. A new leader's log goes on from the old one's.
func TestPublicLogIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		host := c.NewHost(1, honest)
		host.Facts.Cores = 64
		finish := func(jobs int) {
			var last task.JobID
			for range jobs {
				last = p.Submit(spec(t, 1, 1))
			}
			c.WaitFor("the jobs to end", func() bool { host.Contact(100); return c.Job(last).State == "done" })
		}
		finish(90) // with three entries each
		var bundle task.Digest
		c.WaitFor("a bundle to leave the state", func() bool {
			c.Leader().State(func(s *state.State) { s.Log.Bundles(0, 1, func(b *state.Bundled) { bundle = b.Digest }) })
			return !bundle.IsZero()
		})

		later(t, c, 25*time.Hour)
		later(t, c, 25*time.Hour)
		if public, _ := c.Copies(bundle); public < 2 {
			t.Errorf("the bundle is on %d nodes two days later, want a majority", public)
		}
		src := asking{&source{c: c, reader: c.Operator()}, map[task.Digest]bool{}}
		if _, err := backupfile.Take(t.Context(), src, filepath.Join(t.TempDir(), "a.backup"), nil); err != nil || !src.wanted[bundle] {
			t.Errorf("the bundle is in the backup: %v, %v", src.wanted[bundle], err)
		}

		key := string(c.Get(protocol.PathLog + "key"))
		r, err := publiclog.Open(t.Context(), logAt{c, c.Nodes[0]}, key)
		if err != nil {
			t.Fatal(err)
		}
		before := r.Checkpoint
		c.Kill(c.LeaderNode())
		finish(3)
		for _, n := range c.Nodes {
			if n.Running() == nil {
				continue
			}
			r, err := publiclog.Open(t.Context(), logAt{c, n}, key)
			if err == nil {
				err = r.Extends(t.Context(), before)
			}
			seen := uint64(0)
			if err == nil {
				err = r.Entries(t.Context(), 0, r.Size, func(uint64, []byte) error { seen++; return nil })
			}
			if err != nil || seen != before.Size+9 || before.Size < 270 {
				t.Errorf("node %s shows %d entries after %d, %v; want 9 more, and 270 before that", n.Name, seen, before.Size, err)
			}
		}
	})
}
