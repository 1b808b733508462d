package coordinatortest_test

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/storage"
)

// A chunk that is still being computed has no pack, so a node must fetch the outputs that it missed one by one.
func TestAReturningNodeFetchesTheSmallOutputsThatItMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		c.NewPublisher(1, program(t)).Submit(spec(t, 1000, 1))
		host := c.NewHost(1, honest)
		away := c.Nodes[(slices.Index(c.Nodes, c.LeaderNode())+1)%3]
		_, outputs := away.Stores()
		missing := func() (count int) {
			_, leaders := c.LeaderNode().Stores()
			err := inventory.WalkUnsealed(t.Context(), c.Leader().Node, inventory.Visitor(func(ctx context.Context, n inventory.Needed, fn func(io.Reader) error) error {
				if has, _ := outputs.Has(ctx, n.Digest); !has {
					count++
				}
				b, err := storage.ReadAll(ctx, leaders, n.Digest, storage.MaxSmallSize)
				if err != nil || fn == nil {
					return err
				}
				return fn(bytes.NewReader(b))
			}))
			if err != nil {
				t.Fatal(err)
			}
			return count
		}
		c.Kill(away)
		for range 20 {
			host.Contact(4)
		}
		c.Start(away)
		time.Sleep(time.Minute)
		if n := missing(); n < 40 {
			t.Fatalf("the node lacks only %d outputs before its audit has begun", n)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go away.Running().Audit(ctx, func() bool { return true })
		time.Sleep(3 * time.Second)
		if n := missing(); n > 0 {
			t.Errorf("the node still lacks %d outputs", n)
		}
	})
}
