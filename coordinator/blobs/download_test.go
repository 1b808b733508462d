package blobs_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// A large blob crosses a line that is slow and keeps breaking, and few of its bytes cross twice.
func TestLargeCopyResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		source := n.nodes[0]
		source.rate.Store(10_000)
		source.cutEvery.Store(1_500_000)
		b := content(1, 8<<20)
		if err := source.put(t.Context(), b); err != nil {
			t.Fatal(err)
		}
		if sent := source.sent.Load(); !n.nodes[1].has(task.Sum(b)) || sent > int64(len(b))*21/20 {
			t.Errorf("stored: %v, after sending %d bytes for %d", n.nodes[1].has(task.Sum(b)), sent, len(b))
		}
		if got := n.log.count("was interrupted; resuming"); got != 5 {
			t.Errorf("%d interruptions were logged, want 5", got)
		}
	})
}

// If the source stalls, goes down or finds its copy damaged, the rest comes from another node.
func TestFetchResumesAtAnotherPeer(t *testing.T) {
	const size = 4 << 20
	for _, c := range []struct {
		name     string
		fail     func(first, second *netNode)
		mostSent int64 // by the second
	}{
		{"stall", func(first, _ *netNode) { first.hangAt.Store(size / 2) }, size * 6 / 10},
		{"damage", func(first, _ *netNode) {
			reads := 0
			first.disk.Script(faulty.Fault{Op: faulty.ReadAt, Before: func(context.Context) error {
				if reads++; reads > 32 {
					return storage.ErrCorrupt
				}
				return nil
			}})
		}, size * 6 / 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, b := newNetwork(t, 3), content(1, size)
				n.nodes[1].plant(t, b)
				n.nodes[2].plant(t, b)
				c.fail(n.nodes[1], n.nodes[2])
				got, err := n.nodes[0].In(blobs.Outputs).ReadAll(t.Context(), task.Sum(b), 2*size)
				if sent := n.nodes[2].sent.Load(); err != nil || !bytes.Equal(got, b) || sent > c.mostSent {
					t.Errorf("read %d of %d bytes, %v; the second peer sent %d", len(got), len(b), err, sent)
				}
			})
		})
	}
}

// A fetch whose only source never comes back ends, and is not taken for proof that the blob does not exist.
func TestR1FetchGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := newNetwork(t, 3), content(1, 4<<20)
		n.nodes[1].plant(t, b)
		n.nodes[1].hangAt.Store(1 << 20)
		n.nodes[2].down.Store(true)
		began := time.Now()
		_, err := n.nodes[0].In(blobs.Outputs).Open(t.Context(), task.Sum(b))
		if !errors.Is(err, blobs.ErrUnsure) || errors.Is(err, storage.ErrNotFound) || time.Since(began) > 5*time.Minute {
			t.Errorf("got %v after %s, want ErrUnsure within five minutes", err, time.Since(began))
		}
	})
}

func TestFetchDoesNotKeepReadingABadSector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := newNetwork(t, 2), content(1, 4<<20)
		n.nodes[1].plant(t, b)
		reads := 0
		n.nodes[1].disk.Script(faulty.Fault{Op: faulty.ReadAt, Before: func(context.Context) error {
			if reads++; reads > 32 {
				return folder.BadSector(syscall.EIO)
			}
			return nil
		}})
		began := time.Now()
		_, err := n.nodes[0].In(blobs.Outputs).Open(t.Context(), task.Sum(b))
		if err == nil || errors.Is(err, storage.ErrNotFound) || time.Since(began) > 10*time.Second {
			t.Errorf("got %v after %s, want a quick failure other than ErrNotFound", err, time.Since(began))
		}
	})
}

// Impatient readers share one fetch, which finishes without them.
func TestFetchIsSharedAndOutlivesItsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := newNetwork(t, 2), content(1, 4<<20)
		n.nodes[1].plant(t, b)
		n.nodes[1].rate.Store(100_000)
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				if _, err := n.nodes[0].In(blobs.Outputs).Open(ctx, task.Sum(b)); !errors.Is(err, storage.ErrUnavailable) {
					t.Errorf("got %v, want ErrUnavailable", err)
				}
			})
		}
		readers.Wait()
		time.Sleep(time.Minute)
		if sent := n.nodes[1].sent.Load(); !n.nodes[0].has(task.Sum(b)) || sent > int64(len(b))*21/20 {
			t.Errorf("stored: %v, after the peer sent %d bytes for %d", n.nodes[0].has(task.Sum(b)), sent, len(b))
		}
	})
}

func TestR1PeerThatFindsNoSourceIsSentTheBlob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := newNetwork(t, 2), content(1, 2<<20)
		n.nodes[1].noSource.Store(true)
		if err := n.nodes[0].put(t.Context(), b); err != nil || !n.nodes[1].has(task.Sum(b)) {
			t.Errorf("got %v; the peer has the blob: %v", err, n.nodes[1].has(task.Sum(b)))
		}
	})
}

// R1: a peer that cannot store what it fetches does not count.
func TestR1FailedFetchDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		n.nodes[0].rate.Store(100_000)
		n.nodes[1].disk.Script(faulty.Fault{Op: faulty.Put, After: 1 << 20, Err: storage.ErrNoSpace})
		if err := n.nodes[0].put(t.Context(), content(1, 2<<20)); !errors.Is(err, blobs.ErrNoMajority) || !errors.Is(err, storage.ErrNoSpace) {
			t.Errorf("got %v, want ErrNoMajority for lack of space", err)
		}
	})
}
