package account

import (
	"context"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// hold keeps an operator from reclaiming the files of a job that is being submitted. A job with next to no data is not
// worth the request: if a file goes missing, againIfMissing sends it again at once.
func (a *Account) hold(ctx context.Context, blobs []publisher.Blob) (release func()) {
	var digests []task.Digest
	var size int64
	for _, b := range blobs {
		digests = append(digests, b.Digest)
		size += b.Size
	}
	if size <= large {
		digests = nil
	}
	return a.Remote.Hold(ctx, a.Key, digests)
}
