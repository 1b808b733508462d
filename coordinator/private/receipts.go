package private

import (
	"context"
	"encoding/binary"
	"io"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// A receipt is a tiny blob that is stored after an upload. Nobody else can compute its bytes, so its presence proves that the
// sender had the file. Nothing refers to it, so it is deleted after a day.

// AccountReceipt returns the receipt for a file that a publisher has uploaded for a private job.
func AccountReceipt(v *state.State, account task.Key, digest task.Digest) storage.Small {
	return storage.SmallOf(v.Cluster().Tag("sheaf account receipt 1\n", account[:], digest[:]))
}

// AttemptReceipt returns the receipt for an output or a checkpoint.
func AttemptReceipt(v *state.State, attempt task.AttemptID, digest task.Digest) storage.Small {
	return storage.SmallOf(v.Cluster().Tag("sheaf attempt receipt 1\n", binary.BigEndian.AppendUint64(nil, uint64(attempt)), digest[:]))
}

// Has reports whether a receipt is stored.
func (f *Files) Has(ctx context.Context, receipt storage.Small) (bool, error) {
	missing, err := f.store.Missing(ctx, []task.Digest{receipt.Digest})
	return err == nil && len(missing) == 0, err
}

// Putter stores blobs, after checking them against their digests.
type Putter interface {
	Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error
}

// WithReceipt is a Putter that stores a receipt after the blob.
type WithReceipt struct {
	Store   Putter
	Receipt storage.Small
}

// Put implements Putter.
func (w WithReceipt) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if err := w.Store.Put(ctx, digest, size, r); err != nil {
		return err
	}
	return w.Store.Put(ctx, w.Receipt.Digest, int64(len(w.Receipt.Bytes)), w.Receipt.Reader())
}
