package blobs_test

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

func (n *netNode) upload(t *testing.T, b []byte) {
	if err := n.Uploads().Put(t.Context(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
		t.Error(err)
	}
}

// holders returns the names of the nodes that have a blob.
func (n *network) holders(b []byte) (names string) {
	synctest.Wait()
	for i, node := range n.nodes {
		if node.has(task.Sum(b)) {
			names += string(nodeName(i))
		}
	}
	return names
}

func TestR1UploadGoesToAMajorityAndThenToAll(t *testing.T) {
	for _, c := range []struct {
		nodes, receiver int
		majority, all   string
	}{{1, 0, "a", "a"}, {2, 1, "ab", "ab"}, {3, 1, "bc", "abc"}, {3, 2, "ac", "abc"}, {5, 3, "ade", "abcde"}} {
		synctest.Test(t, func(t *testing.T) {
			n, output := newNetwork(t, c.nodes), content(1, 100_000)
			n.nodes[c.receiver].upload(t, output)
			if got := n.holders(output); got != c.majority {
				t.Errorf("%d nodes: an acknowledged upload is on %q, want %q", c.nodes, got, c.majority)
			}
			time.Sleep(blobs.SendLaterDelay + time.Second)
			if got := n.holders(output); got != c.all {
				t.Errorf("%d nodes: a moment later it is on %q, want %q", c.nodes, got, c.all)
			}
		})
	}
}

func TestLastCopyWaitsForTheReceiversDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, output := newNetwork(t, 3), content(1, 100_000)
		time.AfterFunc(5*time.Second, n.nodes[0].freeze())
		n.nodes[0].upload(t, output)
		time.Sleep(blobs.SendLaterDelay + time.Second)
		if got := n.holders(output); got != "abc" {
			t.Errorf("the output is on %q", got)
		}
	})
}

func TestTwoUploadsOfOneOutputNeedNoThirdCopy(t *testing.T) {
	for first := range 3 {
		synctest.Test(t, func(t *testing.T) {
			n, output := newNetwork(t, 3), content(1, 100_000)
			n.nodes[first].upload(t, output)
			n.nodes[(first+1)%3].upload(t, output)
			if got := n.holders(output); got != "abc" {
				t.Errorf("the output is on %q", got)
			}
		})
	}
}

func TestUploadsGoAroundASickNeighbor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hosts, results = 32, 50
		n := newNetwork(t, 3)
		receiver, sick := n.nodes[0], n.nodes[1]
		thaw, began := sick.freeze(), time.Now()
		var all sync.WaitGroup
		digests := make([]task.Digest, hosts*results)
		for host := range hosts {
			all.Go(func() {
				for i := host * results; i < (host+1)*results; i++ {
					output := content(i, 1000)
					receiver.upload(t, output)
					digests[i] = task.Sum(output)
				}
			})
		}
		all.Wait()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the uploads took %s: they keep waiting for the sick node", took)
		}
		if most := sick.maxConns.Load(); most > maxConnsToPeer {
			t.Errorf("%d connections to the sick node were open, want at most %d", most, maxConnsToPeer)
		}
		thaw()
		time.Sleep(time.Minute)
		if lacks := slices.DeleteFunc(digests, sick.has); len(lacks) > 0 {
			t.Errorf("after its recovery, the node still lacks %d outputs", len(lacks))
		}
	})
}

func TestLastCopyIsSentOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, output := newNetwork(t, 3), content(1, 100_000)
		leader, last, receiver := n.nodes[0], n.nodes[1], n.nodes[2]
		var copies atomic.Int64
		last.disk.Script(faulty.Fault{Op: faulty.PutBatch, Before: func(context.Context) error {
			copies.Add(1)
			time.Sleep(100 * time.Millisecond)
			return nil
		}})
		receiver.upload(t, output)
		if err := leader.In(blobs.Outputs).Keep(t.Context(), task.Sum(output)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := copies.Load(); got != 1 {
			t.Errorf("the last node was sent %d copies, want 1", got)
		}
	})
}

func TestEveryUploadWaitsForASecondOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, output := newNetwork(t, 3), content(1, 100_000)
		n.nodes[0].upload(t, content(2, 100_000)) // starts the backlog's clock
		time.Sleep(900 * time.Millisecond)
		n.nodes[0].upload(t, output)
		time.Sleep(blobs.SendLaterDelay - time.Millisecond)
		if got := n.holders(output); got != "ab" {
			t.Errorf("before it is due, the output is on %q", got)
		}
	})
}

func TestSlowSendersDoNotQueueSmallBlobsBehindLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		node := n.nodes[0]
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		node.rate.Store(1 << 10)
		for i := range 8 {
			all.Go(func() { _ = node.put(ctx, content(i, storage.MaxSmallSize+1)) })
		}
		silent, sender := io.Pipe()
		defer sender.Close()
		for range 64 {
			all.Go(func() { _ = node.In(blobs.Outputs).Put(ctx, task.Digest{1}, storage.MaxSmallSize, silent) })
		}
		synctest.Wait()
		began := time.Now()
		node.upload(t, content(100, 100_000))
		if took := time.Since(began); took > time.Second {
			t.Errorf("a small upload took %s", took)
		}
	})
}

func TestLastCopyDoesNotWaitForALargeBlobInTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, output := newNetwork(t, 3), content(1, 100_000)
		receiver, last := n.nodes[0], n.nodes[2]
		last.down.Store(true)
		if err := receiver.put(t.Context(), content(2, storage.MaxSmallSize+1)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for _, source := range n.nodes[:2] {
			source.rate.Store(4 << 10)
		}
		last.down.Store(false)
		time.Sleep(time.Minute)
		receiver.upload(t, output)
		time.Sleep(blobs.SendLaterDelay + time.Second)
		if got := n.holders(output); got != "abc" {
			t.Errorf("the output is on %q", got)
		}
	})
}
