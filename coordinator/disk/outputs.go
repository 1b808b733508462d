package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/reserve"
	"github.com/sheafgrid/sheaf/storage/segments"
	"github.com/sheafgrid/sheaf/storage/tiered"
	"github.com/sheafgrid/sheaf/task"
)

// Segments is the folder of small outputs.
const Segments = "segments"

// Outputs keeps what hosts returned: small outputs, and the lists of all, in segments; large ones in a directory on
// this disk or in a bucket.
type Outputs struct {
	*tiered.Store
	Alone *collect.Store // stands before those of the small ones that belong to no group
	Large *collect.Store // stands before large ones; nil: they are in a bucket

	watched watched // the Store, of which only small outputs are put through here
	small   *segments.Store
	large   *dir.Store
	onDisk  watched       // large
	bucket  storage.Blobs // nil: none
	room    *reserve.Disk
}

// openOutputs opens them, large ones in a bucket if there is one.
func (d *Disk) openOutputs(ctx context.Context, bucket storage.Blobs) (*Outputs, error) {
	path, log := filepath.Join(d.cfg.Dir, Segments), d.cfg.Logger
	small, err := segments.Open(ctx, segments.Config{Path: path, Quota: d.cfg.Quota, Quiet: settleAfter})
	if err != nil {
		return nil, err
	}
	if found := small.Damage(); found != (segments.Damage{}) {
		log.Warn("some outputs are damaged; lost outputs will be fetched from other coordinators on demand", "folder", Segments, "damage", fmt.Sprintf("%+v", found))
	}
	largePath := filepath.Join(d.cfg.Dir, string(blobs.Outputs))
	large, err := dir.Open(ctx, dir.Config{Path: largePath, Quota: d.cfg.Quota})
	if err != nil {
		return nil, errors.Join(err, small.Close())
	}
	for _, damage := range large.Damage() {
		log.Warn("an output volume was damaged; lost outputs will be fetched from other coordinators", "error", damage)
	}
	o := &Outputs{small: small, large: large, onDisk: watched{large, d.Watch, largePath}, bucket: bucket, room: d.Disk}
	if bucket == nil {
		o.Large = collect.NewStore(reserve.NewStore(&o.onDisk, d.Disk), d.Clock)
	}
	o.Store = tiered.New(small, o.big())
	o.watched = watched{o.Store, d.Watch, path}
	o.Alone = collect.NewStore(&alone{o.watched, small}, d.Clock)
	return o, nil
}

// big is where large outputs are. A bucket is not on this disk: what it does says nothing about the disk, and takes
// none of its room.
func (o *Outputs) big() storage.Blobs {
	if o.bucket != nil {
		return o.bucket
	}
	return o.Large
}

// Keep reports which of some blobs are not here; the others are kept for a while.
func (o *Outputs) Keep(ctx context.Context, digests []task.Digest) (missing []task.Digest, err error) {
	others, err := o.Alone.Keep(ctx, digests)
	if err != nil {
		return nil, err
	}
	if o.Large != nil { // first: what is in memory is written down before somebody looks for one of those
		if others, err = o.Large.Keep(ctx, others); err != nil {
			return nil, err
		}
	}
	for _, d := range others {
		ok, err := o.copyGrouped(ctx, d)
		if err == nil && !ok && o.bucket != nil {
			ok, err = o.bucket.Has(ctx, d)
		}
		if err != nil {
			return nil, err
		}
		if !ok {
			missing = append(missing, d)
		}
	}
	return missing, nil
}

// copyGrouped reports whether a small output is here that stands in a group. It goes with that group, though the task
// that asks for it is of another: it is put here once more, alone.
func (o *Outputs) copyGrouped(ctx context.Context, digest task.Digest) (bool, error) {
	body, err := o.small.Get(ctx, digest, segments.MaxBlobSize)
	switch {
	case storage.IsMissingOrDamaged(err):
		return false, nil
	case err != nil:
		return false, err
	}
	return true, o.Put(ctx, digest, int64(len(body)), bytes.NewReader(body))
}

// Put stores one output.
func (o *Outputs) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if size < 0 || size > segments.MaxBlobSize {
		return o.big().Put(ctx, digest, size, r)
	}
	release, err := o.room.Take(1, size)
	if err != nil {
		return err
	}
	defer release()
	return o.Alone.Put(ctx, digest, size, r)
}

// PutBatch stores outputs of which most are small.
func (o *Outputs) PutBatch(ctx context.Context, batch []storage.Small) error {
	small, large := tiered.Split(batch)
	o.touchAlone(small)
	release, err := o.room.Take(1, int64(storage.TotalSize(small))) // small ones share a file
	if err != nil {
		return err
	}
	defer release()
	if err := o.watched.PutBatch(ctx, small); err != nil || len(large) == 0 {
		return err
	}
	return o.big().PutBatch(ctx, large)
}

// PutLogged stores small outputs that were in the log of an older version, unless they are here. The disk had room for
// them when they came.
func (o *Outputs) PutLogged(ctx context.Context, small []storage.Small) error {
	o.touchAlone(small)
	return o.watched.write(ctx, "small outputs", func(*diskwatch.Write) error { return o.small.PutAccepted(ctx, small) })
}

// touchAlone notes that the outputs which belong to no group are wanted now.
func (o *Outputs) touchAlone(small []storage.Small) {
	for i := range small {
		if small[i].Group == 0 {
			o.Alone.Touch(small[i].Digest)
		}
	}
}

// Delete removes an output.
func (o *Outputs) Delete(ctx context.Context, digest task.Digest) error {
	err := o.compacting(ctx, func() error {
		if err := o.small.Drop(ctx, []task.Digest{digest}); err != nil {
			return err
		}
		_, err := o.small.Compact(ctx)
		return err
	})
	return errors.Join(err, o.big().Delete(ctx, digest))
}

const (
	// forgetEvery is how often outputs are looked for that are in a pack by now.
	forgetEvery = 250 * time.Millisecond

	// settleAfter is when what stays behind in a file of which the rest was packed is copied out of it: a file goes
	// within seconds of its first chunk, unless a chunk waits for a straggler.
	settleAfter = 5 * time.Second

	// restAfterCopying gives exchanges that came meanwhile the disk and the processor.
	restAfterCopying = 5 * time.Millisecond
)

// forget drops small outputs of groups that are sealed: this node's replica says so, so a majority has the pack. It
// gives the room back, too.
func (o *Outputs) forget(ctx context.Context, node Node) error {
	return pace.Every(ctx, forgetEvery, func() error {
		if err := o.forgetSealed(ctx, node); err != nil && ctx.Err() == nil && !errors.Is(err, storage.ErrNoSpace) && !errors.Is(err, storage.ErrUnavailable) {
			return fmt.Errorf("outputs that were packed could not be dropped: %w", err)
		}
		return nil
	})
}

func (o *Outputs) forgetSealed(ctx context.Context, node Node) error {
	groups := o.small.Groups()
	node.View(func(s *state.State) {
		groups = slices.DeleteFunc(groups, func(g uint64) bool { return !s.Work.OutputGroupGone(g) })
	})
	for _, g := range groups {
		if err := o.compacting(ctx, func() error { return o.small.DropGroup(ctx, g) }); err != nil {
			return err
		}
	}
	for {
		more := false
		err := o.compacting(ctx, func() (err error) {
			more, err = o.small.Compact(ctx)
			return err
		})
		if err != nil || !more {
			return err
		}
		time.Sleep(restAfterCopying)
	}
}

func (o *Outputs) compacting(ctx context.Context, do func() error) error {
	return o.watched.write(ctx, "retention records for small outputs", func(*diskwatch.Write) error { return do() })
}

// EachOf calls fn for the small outputs of some groups.
func (o *Outputs) EachOf(ctx context.Context, groups []uint64, fn func(task.Digest, []byte) error) error {
	return o.small.EachOf(ctx, groups, fn)
}

// SmallUsage tells what small outputs take.
func (o *Outputs) SmallUsage() storage.Usage { return o.small.Usage() }

// Close closes both parts.
func (o *Outputs) Close() error { return errors.Join(o.small.Close(), o.large.Close()) }

// alone are the small outputs that belong to no group, as a store of their own: what hosts uploaded by itself, copies
// from peers, and packs that are small. No chunk's end takes them away: they go when nobody has referred to them for a
// while.
type alone struct {
	watched // takes them, with all others
	small   *segments.Store
}

// Has reports whether an output stands alone here.
func (a *alone) Has(ctx context.Context, digest task.Digest) (bool, error) {
	return a.small.HasIn(ctx, 0, digest)
}

// List calls fn for each, in no order.
func (a *alone) List(ctx context.Context, fn func(task.Digest, int64) error) error {
	return a.small.EachAlone(ctx, fn)
}

// Delete removes one. Its room comes back when the node looks for some, a moment later.
func (a *alone) Delete(ctx context.Context, digest task.Digest) error {
	return a.write(ctx, "the deletion of a small output", func(*diskwatch.Write) error { return a.small.Forget(ctx, digest) })
}
