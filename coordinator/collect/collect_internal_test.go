package collect

import (
	"context"
	"log/slog"
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/internal/lab/memory"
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
