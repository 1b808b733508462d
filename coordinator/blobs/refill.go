package blobs

import (
	"context"
	"io"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// refill fetches the outputs of unsealed chunks that this node has missed. No backlog has the small ones, because their
// chunk's pack will go to every node, but a chunk can stay unsealed for weeks. Outputs that cannot be fetched now wait for
// the next call.
func (a *audit) refill(ctx context.Context) {
	peers, err := a.peers()
	if err != nil || len(peers.Voters) == 0 {
		return
	}
	a.healthyFirst(peers.Voters)
	if err := inventory.WalkUnsealed(ctx, a.node, &refiller{a.readIfHere, a, peers.Voters}); err != nil {
		a.log.Debug("could not fetch the outputs that this node has missed", "error", err)
	}
}

// readIfHere ignores errors, so that one missing or damaged list of outputs does not hide the others.
func (a *audit) readIfHere(ctx context.Context, n inventory.Needed, fn func(io.Reader) error) error {
	if b, err := a.local[Outputs].Open(ctx, n.Digest); err == nil {
		defer b.Close()
		_ = fn(io.NewSectionReader(b, 0, b.Size()))
	}
	return nil
}

// refiller is an inventory.Library that fetches small outputs in batches.
type refiller struct {
	inventory.Visitor
	*audit
	sources []Peer // that have not failed during this walk
}

func (r *refiller) Open(ctx context.Context, needed []inventory.Needed, fn func(int, []byte) error) error {
	if err := r.Take(ctx, needed); err != nil {
		return err
	}
	return r.Visitor.Open(ctx, needed, fn)
}

func (r *refiller) Take(ctx context.Context, needed []inventory.Needed) error {
	lacking := map[task.Digest]uint64{} // with their groups
	for _, n := range needed {
		if n.Spent || r.shared(Outputs, n.Size) {
			continue
		}
		switch has, _ := r.local[Outputs].Has(ctx, n.Digest); { // storing it will report a failing disk
		case has:
		case n.Size > storage.MaxSmallSize:
			_ = r.fetch(ctx, blobKey{Outputs, n.Digest}, fetchOptions{}) // the leader's audit reports losses
		default:
			lacking[n.Digest] = n.Group()
		}
	}
	for i := 0; i < len(r.sources) && len(lacking) > 0; {
		wanted := slices.Collect(maps.Keys(lacking))
		got, err := r.sources[i].GetBatch(ctx, Outputs, wanted[:min(len(wanted), copyBlobs)])
		if err != nil {
			r.sources = slices.Delete(r.sources, i, i+1)
		} else if err := r.keep(ctx, got, lacking); err != nil {
			return err
		} else if len(lacking) == len(wanted) { // this peer has no more of them
			i++
		}
	}
	return ctx.Err()
}

// keep stores outputs, and removes them from lacking.
func (r *refiller) keep(ctx context.Context, got []storage.Small, lacking map[task.Digest]uint64) error {
	for i, b := range got {
		if len(b.Bytes) <= sheaves.MaxPacked { // the pack will replace it
			got[i].Group = lacking[b.Digest]
		}
		delete(lacking, b.Digest)
	}
	if err := r.local[Outputs].PutBatch(ctx, got); err != nil {
		return err
	}
	return r.pacer.Wait(ctx, storage.TotalSize(got))
}
