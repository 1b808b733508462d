package virtual

import (
	"context"

	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Disk is where the leader keeps sheaves, so that it can read again what is
// sealed. Outputs are not there: a simulated result is nothing but its digest.
type Disk struct{ *memory.Store }

// ReadAll reads a blob.
func (d Disk) ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	return storage.ReadAll(ctx, d.Store, digest, limit)
}

// EachOf finds nothing.
func (Disk) EachOf(context.Context, []uint64, func(task.Digest, []byte) error) error { return nil }

// Publish has nothing to do: everybody may read.
func (Disk) Publish(context.Context, task.Digest) error { return nil }
