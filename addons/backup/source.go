package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Source reads a running cluster with an operator's key. It implements backupfile.Source.
type Source struct{ *admin.Client }

// Cluster returns the cluster's ID.
func (c Source) Cluster(ctx context.Context) (task.ClusterID, error) {
	v, err := c.Remote.Cluster(ctx)
	return v.Cluster, err
}

// Snapshot opens a snapshot of the cluster's state, and returns its log index.
func (c Source) Snapshot(ctx context.Context) (uint64, io.ReadCloser, error) {
	r, err := c.Remote.Stream(ctx, protocol.PathSnapshot, c.Key)
	if err != nil {
		return 0, nil, err
	}
	var index [8]byte
	if _, err := io.ReadFull(r, index[:]); err != nil {
		return 0, nil, errors.Join(fmt.Errorf("reading the cluster's snapshot: %w", err), r.Close())
	}
	return binary.BigEndian.Uint64(index[:]), r, nil
}

// batchLimit is an upper bound on the size of a batch of blobs, in bytes.
const batchLimit = 32 << 20

// Batch downloads several small blobs in one request.
func (c Source) Batch(ctx context.Context, needed []inventory.Needed, fn func(int, []byte) error) error {
	asked := make([]protocol.Asked, len(needed))
	for i, n := range needed {
		asked[i] = protocol.Asked{Blob: n.Digest, Stage: n.Stage, Index: n.Index}
	}
	list := protocol.EncodeAsked(asked)
	b, err := c.Remote.Post(ctx, protocol.OperatorBatchPath(needed[0].Area.String(), task.Sum(list)), list, batchLimit, c.Key)
	if err != nil {
		return err
	}
	return protocol.ReadBatch(bytes.NewReader(b), storage.MaxSmallSize, fn)
}

// Blob opens one blob of any size.
func (c Source) Blob(ctx context.Context, area inventory.Area, digest task.Digest) (int64, io.ReadCloser, error) {
	b, err := c.Open(ctx, protocol.OperatorBlobPath(area.String(), digest), 0, c.Key)
	if protocol.HasCode(err, protocol.CodeNotFound) {
		err = fmt.Errorf("%w: %w", storage.ErrNotFound, err)
	}
	return b.Size, b, err
}

// reportWithin is how long the coordinators have to record a backup.
const reportWithin = 10 * time.Second

// report tells the cluster that a backup up to a log index is complete, for its pages and alerts.
func (c Source) report(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, reportWithin)
	defer cancel()
	_, err := c.Remote.Post(ctx, fmt.Sprint(protocol.PathBackups, index), nil, 0, c.Key)
	return err
}
