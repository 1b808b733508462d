package coordinator

import (
	"context"
	"errors"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/reclaim"
	"github.com/sheafgrid/sheaf/protocol"
)

func (a *Assembly) newReclaimer() *reclaim.Reclaimer {
	return reclaim.New(reclaim.Config{
		Name: a.parts.Identity.Node, Node: a.Node, Peers: a.parts.Peers.Client(), Delete: a.deleteUnused, Alarm: a.entriesLost,
		Finish:  func(ctx context.Context) error { return errors.Join(a.api.Requests.Finish(ctx), a.sweep.Finish(ctx)) },
		Pending: func() collect.Pending { return a.api.Uploads.Awaited() },
	})
}

// entriesLost returns an error while any member, even one that has since stopped, is known to keep entries that the
// cluster lost. Their blobs may be on any node, and look unused.
func (a *Assembly) entriesLost() error {
	for _, p := range a.members.Monitor.Health().Problems {
		if p.Kind == "kept-entries" {
			return errors.New(p.Cause + "; " + p.Remedy)
		}
	}
	return a.Node.Alarm()
}

// deleteUnused reclaims space on this node's disk and, if the node leads, in the bucket.
func (a *Assembly) deleteUnused(ctx context.Context, settle collect.Settle) (gone collect.Deleted, err error) {
	if c := a.parts.Collect; c != nil {
		var small int64
		if c.Disk != nil {
			small = c.Disk.Outputs.SmallUsage().Bytes
		}
		var awaited collect.Pending
		gone, err = a.collect.Reclaim(ctx, c.Clock, func(ctx context.Context, everyone bool) (_ collect.Pending, err error) {
			awaited, err = settle(ctx, everyone)
			return awaited, err
		})
		if c.Disk != nil && (err == nil || protocol.HasCode(err, protocol.CodeDamaged)) { // a repair needs room too
			unfinished, failed := c.Disk.Uploads.Reclaim(awaited)
			err = errors.Join(err, failed, c.Disk.Compact(ctx, a.Node))
			// The collector does not count the small outputs that go with their chunks.
			gone.Bytes = max(gone.Bytes, small-c.Disk.Outputs.SmallUsage().Bytes) + unfinished.Bytes
			gone.Blobs += unfinished.Blobs
		}
	}
	if err != nil || a.shared == nil || !a.Node.Serving() {
		return gone, err
	}
	more, err := a.shared.Reclaim(ctx, settle)
	return collect.Deleted{Blobs: gone.Blobs + more.Blobs, Bytes: gone.Bytes + more.Bytes}, err
}

func (a *Assembly) serveReclaim(w http.ResponseWriter, r *http.Request) error {
	if leads, err := a.api.Forward.Relay(w, r, nil); !leads {
		return err
	}
	if err := a.api.OperatorOnly(r, protocol.RoleAdmin); err != nil {
		return err
	}
	id, err := answer.PathNumber(r, "request", 64)
	if err != nil || id == 0 {
		return protocol.Refuse(protocol.CodeMalformed, "expected a positive number that identifies the request")
	}
	answer.SendJSON(w, http.StatusOK, a.reclaim.Everywhere(r.Context(), id))
	return nil
}
