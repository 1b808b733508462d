package blobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// blobName tells copies that are kept for different things apart.
type blobName struct {
	digest task.Digest
	group  uint64
}

// flush copies the blobs that were noted, the small ones together.
func (l *levelling) flush(ctx context.Context, area Area) error {
	pending := l.pending
	l.pending, l.bytes = nil, 0
	batches := map[*holder][]storage.Small{} // by target
	needs := map[blobName]int{}
	contents := l.readGrouped(ctx, area, pending)
	for _, b := range pending {
		if b.Size > storage.MaxSmallSize {
			if err := l.large(ctx, area, b); err != nil {
				return err
			}
			continue
		}
		content, ok := contents[blobName{b.Digest, b.Group}]
		var err error
		if !ok {
			content, err = l.read(ctx, area, b)
		}
		if err != nil {
			l.unreadable(ctx, area, b, err)
			continue
		}
		needs[blobName{b.Digest, b.Group}] = b.need
		for _, t := range b.targets {
			batches[t] = append(batches[t], storage.Small{Digest: b.Digest, Bytes: content, Group: b.Group})
		}
	}
	return l.send(ctx, area, batches, needs)
}

// send gives each target what it lacks, and counts what is on enough now.
func (l *levelling) send(ctx context.Context, area Area, batches map[*holder][]storage.Small, needs map[blobName]int) error {
	for t, batch := range batches {
		if t.err != nil {
			continue
		}
		for part := range parts(batch) {
			err := l.put(ctx, area, t, part)
			if err != nil && (t.peer == nil && !errors.Is(err, storage.ErrNoSpace) || ctx.Err() != nil) {
				return err
			}
			if err != nil {
				t.err = err // it is not asked again; its list says so later
				break
			}
			for i := range part {
				needs[blobName{part[i].Digest, part[i].Group}]--
			}
		}
	}
	for _, need := range needs {
		l.count(need <= 0)
	}
	return ctx.Err()
}

func (l *levelling) count(enough bool) {
	if enough {
		l.found.Copied++
	} else {
		l.found.Short++
	}
}

func (l *levelling) put(ctx context.Context, area Area, t *holder, part []storage.Small) error {
	size := int64(0)
	for i := range part {
		size += int64(len(part[i].Bytes))
	}
	var err error
	if t.peer == nil {
		err = l.store.local[area].PutBatch(ctx, part)
	} else {
		err = t.peer.PutBatch(ctx, area, NewParcel(part))
	}
	if err != nil {
		return err
	}
	l.came(t, len(part), size)
	return l.pace.Wait(ctx, int(size))
}

// came counts what came to this node.
func (l *levelling) came(t *holder, blobs int, bytes int64) {
	if l.done != nil && t.peer == nil {
		l.done.add(blobs, bytes)
	}
}

// readGrouped gets from each peer, with one message, the small blobs that it is the first to have listed. What does not
// come is read by itself.
func (l *levelling) readGrouped(ctx context.Context, area Area, pending []shortBlob) map[blobName][]byte {
	wanted := map[*holder][]Listed{}
	for _, b := range pending {
		if first := b.holders[0]; first.peer != nil && b.Size <= storage.MaxSmallSize {
			wanted[first] = append(wanted[first], b.Listed)
		}
	}
	contents := map[blobName][]byte{}
	for h, want := range wanted {
		got, err := getGrouped(ctx, h.peer, area, want)
		if err != nil {
			continue
		}
		for i := range got {
			contents[blobName{got[i].Digest, got[i].Group}] = got[i].Bytes
		}
	}
	return contents
}

// read returns a small blob from the first holder that has it whole.
func (l *levelling) read(ctx context.Context, area Area, b shortBlob) ([]byte, error) {
	var failed []error
	for _, h := range b.holders {
		if h.peer == nil {
			content, err := storage.ReadAll(ctx, l.store.local[area], b.Digest, storage.MaxSmallSize)
			if err == nil {
				return content, nil
			}
			failed = append(failed, err)
			continue
		}
		got, err := getGrouped(ctx, h.peer, area, []Listed{b.Listed})
		if err == nil && len(got) == 1 && got[0].Digest == b.Digest {
			return got[0].Bytes, nil
		}
		if err == nil {
			err = storage.ErrNotFound
		}
		failed = append(failed, fmt.Errorf("node %s: %w", h.name, err))
	}
	return nil, errors.Join(failed...)
}

// unreadable counts a blob that no holder could give. Where each said that it has it no more, or damaged, nothing is
// gained by waiting.
func (l *levelling) unreadable(ctx context.Context, area Area, b shortBlob, err error) {
	if b.Group != 0 && l.change.Unneeded(b.Group) {
		return // it went while the lists were compared
	}
	if gone(err) {
		err = cmp.Or(l.confirmDamage(ctx, area, b), err)
	}
	if gone(err) && b.Group == 0 && l.done == nil { // a group may have been dropped just now
		l.found.Lost++
		l.store.log.Error("a blob may be lost: no reachable coordinator has a readable copy", "blob", b.Digest, "error", err)
		return
	}
	l.found.Short++
	l.cutOff = l.cutOff || !gone(err)
	l.remember(fmt.Errorf("blob %s: %w", b.Digest.Short(), err))
}

// confirmDamage returns an error if a node that will have no vote lists the blob as damaged, but may have it intact: a
// list cannot tell damage from a temporary I/O error (R1). Voters are not asked, since their copies stay in the cluster.
func (l *levelling) confirmDamage(ctx context.Context, area Area, b shortBlob) error {
	for _, h := range b.damaged {
		if h.voter {
			continue
		}
		if h.unconfirmed != nil {
			return h.unconfirmed
		}
		var opened io.Closer
		var err error
		if h.peer == nil {
			opened, err = l.store.local[area].Open(ctx, b.Digest)
		} else {
			_, opened, err = h.peer.Get(ctx, area, b.Digest, 0)
		}
		if err == nil {
			err = errors.Join(errors.New("the blob was unreadable a moment ago"), opened.Close())
		}
		if statusOf(err) != http.StatusNotFound {
			h.unconfirmed = fmt.Errorf("not checked, because node %s could not read blob %s", h.name, b.Digest.Short())
			return fmt.Errorf("node %s: %w", h.name, err)
		}
	}
	return nil
}

// gone reports whether all that went wrong is that copies are not there whole.
func gone(err error) bool {
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(e error) bool { return !gone(e) })
	case interface{ Unwrap() error }:
		return gone(e.Unwrap())
	}
	return err == storage.ErrNotFound || err == storage.ErrCorrupt
}

// large copies one blob as a stream, to one target after the other.
func (l *levelling) large(ctx context.Context, area Area, b shortBlob) error {
	need := b.need
	var failed error
	for _, t := range b.targets {
		if need == 0 || t.err != nil {
			continue
		}
		err := l.stream(ctx, area, b, t)
		switch {
		case err == nil:
			need--
		case ctx.Err() != nil:
			return ctx.Err()
		default:
			failed = errors.Join(failed, err)
		}
	}
	if need == 0 {
		l.count(true)
		return nil
	}
	if failed == nil {
		failed = errors.New("none of the members that need a copy is reachable")
	}
	l.unreadable(ctx, area, b, failed)
	return nil
}

// stream copies a blob from the first holder that can give it to a target.
func (l *levelling) stream(ctx context.Context, area Area, b shortBlob, t *holder) error {
	var failed []error
	for _, h := range b.holders {
		err := l.streamFrom(ctx, area, b.Digest, h, t)
		if err == nil {
			l.came(t, 1, b.Size)
			return l.pace.Wait(ctx, int(b.Size))
		}
		failed = append(failed, fmt.Errorf("from %s to %s: %w", h.name, t.name, err))
	}
	return errors.Join(failed...)
}

func (l *levelling) streamFrom(ctx context.Context, area Area, d task.Digest, h, t *holder) error {
	blob := blobKey{area, d}
	switch {
	case t.peer != nil && h.peer == nil:
		return l.store.copyTo(ctx, t.peer, blob)
	case t.peer != nil:
		err := t.peer.Fetch(ctx, area, d, h.name)
		if !errors.Is(err, storage.ErrNotFound) { // otherwise this node relays the blob
			return err
		}
	}
	r, err := l.store.download(ctx, blob, []Peer{h.peer})
	if err != nil {
		return err
	}
	defer r.Close() // its bytes are verified by the target
	if t.peer == nil {
		return l.store.local[area].Put(ctx, d, r.size, r)
	}
	return t.peer.Put(ctx, area, d, r.size, r)
}
