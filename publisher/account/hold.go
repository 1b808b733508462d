package account

import (
	"context"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// uploadAgain marks the context of a submission that skips no upload.
type uploadAgain struct{}

// withFiles runs a submission, and keeps an operator from reclaiming its files meanwhile, unless they are too small to be
// worth the request. It repeats the submission once if the cluster lacks a file, which may have been deleted as unused,
// or turned out to be damaged.
func (a *Account) withFiles(ctx context.Context, blobs []publisher.Blob, submit func(context.Context) (task.JobID, error)) (task.JobID, error) {
	var digests []task.Digest
	var size int64
	for _, b := range blobs {
		digests = append(digests, b.Digest)
		size += b.Size
	}
	if size > large {
		defer a.Remote.Hold(ctx, a.Key, digests)()
	}
	id, err := submit(ctx)
	if protocol.HasCode(err, protocol.CodeMissingBlob) {
		return submit(context.WithValue(ctx, uploadAgain{}, true))
	}
	return id, err
}
