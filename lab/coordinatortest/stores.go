package coordinatortest

import (
	"bytes"
	"context"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

func blobs(tb testing.TB) *faulty.Store {
	s, err := memory.New(memory.Config{})
	if err != nil {
		tb.Fatal(err)
	}
	return faulty.New(s)
}

// collected stands before a node's stores. The clock that says when something
// was put into them lives as long as they do.
func collected(tb testing.TB, n *Node) *coordinator.Collected {
	clock, err := collect.OpenClock("")
	if err != nil {
		tb.Fatal(err)
	}
	return &coordinator.Collected{Config: collect.Config{Public: collect.NewStore(n.public, clock), Outputs: collect.NewStore(n.outputs, clock)}, Clock: clock}
}

// CollectBlobs makes all running nodes delete the blobs that nobody refers to.
func (c *Cluster) CollectBlobs() {
	c.TB.Helper()
	for _, n := range c.Nodes {
		if n.Running() == nil {
			continue
		}
		if err := n.Running().CollectBlobs(context.Background()); err != nil {
			c.TB.Errorf("node %s: %v", n.Name, err)
		}
	}
}

// Copies is on how many nodes' own disks a public blob or an output is.
func (c *Cluster) Copies(digest task.Digest) (public, outputs int) {
	c.TB.Helper()
	for _, n := range c.Nodes {
		for store, count := range map[*collect.Store]*int{n.kept.Public: &public, n.kept.Outputs: &outputs} {
			ok, err := store.Has(context.Background(), digest)
			if err != nil {
				c.TB.Fatal(err)
			}
			if ok {
				*count++
			}
		}
	}
	return public, outputs
}

// TakeAway removes an output from a node's disk, and returns its bytes.
func (n *Node) TakeAway(digest task.Digest) []byte {
	ctx := context.Background()
	b, err := storage.ReadAll(ctx, n.kept.Outputs, digest, storage.MaxBlobSize)
	if err == nil {
		err = n.kept.Outputs.Delete(ctx, digest)
	}
	if err != nil {
		panic(err)
	}
	return b
}

// PutBack puts an output onto a node's disk.
func (n *Node) PutBack(b []byte) {
	if err := n.kept.Outputs.Put(context.Background(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
		panic(err)
	}
}
