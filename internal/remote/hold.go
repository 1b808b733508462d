package remote

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Hold asks the cluster to spare some blobs if its operator reclaims space, until release is called. It reports no
// failure, because the worst outcome is a repeated upload.
func (r *Remote) Hold(ctx context.Context, key ed25519.PrivateKey, blobs []task.Digest) (release func()) {
	ctx, release = context.WithCancel(ctx)
	for list := range slices.Chunk(task.EncodeIndex(blobs), protocol.MaxHold) {
		go r.hold(ctx, key, list)
	}
	return release
}

// hold asks the coordinators in turn. Each takes half a minute to answer, and one hold is enough for all of them.
func (r *Remote) hold(ctx context.Context, key ed25519.PrivateKey, list []byte) {
	for ; ctx.Err() == nil; pace.Sleep(ctx, 2*time.Second) {
		for _, at := range r.order() {
			if resp, err := r.ask(ctx, at, http.MethodPut, protocol.PathHolds, list, nil, key, 0); err == nil {
				drain(resp.Body)
			}
		}
	}
}
