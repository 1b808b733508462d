package client

import (
	"context"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// span is a range of a public blob, and the digest that its bytes must have.
type span struct {
	digest, blob   task.Digest
	offset, length int64 // the length of a program is remote.ToTheEnd
}

func wholeBlob(d task.Digest, size int64) span { return span{digest: d, blob: d, length: size} }

// take returns a span from the cache, downloading it if necessary. If the bytes from the nearest sources do not match
// the digest, the coordinators' copy replaces them and shows which mirror was wrong.
func (a *Agent) take(ctx context.Context, s span) (*cached, error) {
	limit := s.length
	if limit == remote.ToTheEnd {
		limit = sandbox.MaxModule
	}
	var transfers []*remote.Transfer
	f, err := a.cache.take(ctx, s.digest, limit, func(have int64, w io.Writer) error {
		t := a.downloader.FromCoordinators(s.blob)
		if len(transfers) == 0 {
			rules := a.Rules()
			t = a.downloader.FromNearest(ctx, s.blob, remote.Site{Cache: rules.Cache, Region: rules.Region})
		}
		transfers = append(transfers, t)
		left := s.length
		if left != remote.ToTheEnd {
			left -= have
		}
		err := t.Fetch(ctx, s.offset+have, left, w)
		if protocol.HasCode(err, protocol.CodeInvalid) { // a mirror may have overstated the blob's size
			err = fmt.Errorf("%w: it %w", err, errMismatch)
		}
		return err
	})
	if err == nil && len(transfers) > 1 {
		transfers[0].Blame(f, s.offset, f.size)
	}
	return f, err
}
