package collect

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// unstored opens blobs as a node with a full disk does: from a peer, without keeping them.
type unstored struct {
	Blobs
	opened int
}

func (u *unstored) Open(context.Context, task.Digest) (storage.Blob, error) {
	u.opened++
	return storage.BytesBlob([]byte("output")), nil
}

func TestFullDiskEndsTheFetchingOfARound(t *testing.T) {
	empty, err := memory.New(memory.Config{})
	if err != nil {
		t.Fatal(err)
	}
	peers := &unstored{}
	c := New(Config{Read: Read{Outputs: peers}, Logger: slog.New(slog.DiscardHandler)})
	c.noRoomFor = math.MaxInt64 // as Round sets it
	for i := range byte(10) {
		c.lacking = false
		if err := c.fetchIfMissing(t.Context(), &Store{Blobs: empty}, task.OutputFile{Digest: task.Digest{i}}); err != nil || !c.lacking {
			t.Fatalf("output %d: lacking is %t; error: %v", i, c.lacking, err)
		}
	}
	if peers.opened != 1 {
		t.Errorf("%d outputs were downloaded and thrown away, want 1", peers.opened)
	}
}

// distant takes a minute to fetch each blob into a store.
type distant struct {
	Blobs
	into    *memory.Store
	outputs map[task.Digest][]byte
}

func (d distant) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	time.Sleep(time.Minute)
	b := d.outputs[digest]
	return storage.BytesBlob(b), d.into.PutBatch(ctx, []storage.Small{storage.SmallOf(b)})
}

func TestLongCatchUpDoesNotHoldUpDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, err := memory.New(memory.Config{})
		if err != nil {
			t.Fatal(err)
		}
		peers := distant{into: own, outputs: map[task.Digest][]byte{}}
		for i := range byte(100) {
			peers.outputs[task.Sum([]byte{i})] = []byte{i}
		}
		c := New(Config{Read: Read{Outputs: peers}, Logger: slog.New(slog.DiscardHandler)})
		c.noRoomFor = math.MaxInt64 // as Round sets it
		began := time.Now()
		for digest := range peers.outputs {
			if err := c.fetchIfMissing(t.Context(), &Store{Blobs: own}, task.OutputFile{Digest: digest}); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 30*time.Minute || !c.lacking {
			t.Errorf("the round fetched for %s, and lacking is %t; want 30 minutes, and the rest left to the next round", took, c.lacking)
		}
	})
}
