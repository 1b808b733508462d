// Package archive reads results, wherever they are: from the state and from single blobs, or, once a chunk is
// sealed, from its sheaf and its pack. It also reads the records of archived jobs.
// It keeps the latest of these in memory.
package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

type Node interface {
	View(fn func(*state.State))
}

// Blobs reads the blobs of one area: public blobs such as sheaves, or outputs and packs.
type Blobs interface {
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
	Open(ctx context.Context, digest task.Digest) (storage.Blob, error)
}

const kept = 8 // how many sheaves, and indexes of packs, are kept decoded: about 1 MiB each

type Archive struct {
	node    Node
	blobs   Blobs
	outputs Blobs
	sheaves lru.Cache[task.Digest, *sheaves.Sheaf]
	merged  lru.Cache[task.Digest, *sheaves.Sheaf] // both sheaves of a chunk, by the later one
	packs   lru.Cache[task.Digest, *sheaves.PackIndex]
	pages   lru.Cache[task.Digest, []Record]
}

func New(node Node, blobs, outputs Blobs) *Archive {
	a := &Archive{node: node, blobs: blobs, outputs: outputs}
	a.sheaves.Capacity, a.merged.Capacity, a.packs.Capacity = kept, kept, kept
	a.pages.Capacity = cachedPages
	return a
}

// Chunk is the released tasks of a chunk, without late ones that are not; nil if there are none. The sheaf is shared:
// do not change it.
func (a *Archive) Chunk(ctx context.Context, stage task.StageID, chunk uint64) (*sheaves.Sheaf, error) {
	var sealed []state.Part
	var all *sheaves.Sheaf // first what has records
	a.node.View(func(s *state.State) {
		s.SealedParts(stage, chunk, chunk+1, func(p state.Part) { sealed = append(sealed, p) })
		all = s.Work.Recorded(stage, chunk, new(state.SheafRoom))
	})
	if len(sealed) == 2 {
		return a.whole(ctx, &sealed[0], &sealed[1])
	}
	for _, p := range sealed {
		kept, err := a.part(ctx, &p)
		if err == nil && all != nil {
			kept, err = sheaves.Merge(all, kept)
		}
		if err != nil {
			return nil, fmt.Errorf("sheaf %s: %w", p.Sheaf.Short(), err)
		}
		all = kept
	}
	return all, nil
}

func (a *Archive) whole(ctx context.Context, first, late *state.Part) (*sheaves.Sheaf, error) {
	if s, ok := a.merged.Get(late.Sheaf); ok {
		return s, nil
	}
	var parts [2]*sheaves.Sheaf
	for k, p := range []*state.Part{first, late} {
		var err error
		if parts[k], err = a.part(ctx, p); err != nil {
			return nil, fmt.Errorf("sheaf %s: %w", p.Sheaf.Short(), err)
		}
	}
	s, err := sheaves.Merge(parts[0], parts[1])
	if err == nil && !late.Completes(s) {
		err = errOther
	}
	if err != nil {
		return nil, fmt.Errorf("sheaves %s and %s: %w", first.Sheaf.Short(), late.Sheaf.Short(), err)
	}
	a.merged.Put(late.Sheaf, s, 1)
	return s, nil
}

// errOther: a sheaf is not what the state says it is.
var errOther = errors.New("its results differ from the released results")

func (a *Archive) part(ctx context.Context, p *state.Part) (*sheaves.Sheaf, error) {
	if s, ok := a.sheaves.Get(p.Sheaf); ok {
		return s, nil
	}
	from := a.blobs
	if p.Private {
		from = a.outputs
	}
	b, err := from.ReadAll(ctx, p.Sheaf, sheaves.MaxBytes)
	if err != nil {
		return nil, blobs.AsLost(p.Sheaf, err)
	}
	kept, err := sheaves.Decode(b)
	if err != nil {
		return nil, err
	}
	if !p.Fits(kept) {
		return nil, errOther
	}
	a.sheaves.Put(p.Sheaf, kept, 1)
	return kept, nil
}

// Task is what is known of one task, or nil where it is not released.
func (a *Archive) Task(ctx context.Context, stage task.StageID, i uint64) (*sheaves.Task, error) {
	s, err := a.Chunk(ctx, stage, i/state.ChunkTasks)
	if s == nil || err != nil {
		return nil, err
	}
	return s.Task(i), nil
}

// Provisional is the results that only the job's publisher may read, of the tasks from ≤ i < to of one chunk, and
// perhaps of others; nil if there are none. The sheaf is shared: do not change it.
func (a *Archive) Provisional(ctx context.Context, stage task.StageID, from, to uint64) (kept *sheaves.Sheaf, err error) {
	var last state.Part
	a.node.View(func(s *state.State) {
		s.KeptParts(stage, from/state.ChunkTasks, from/state.ChunkTasks+1, func(p state.Part) { last = p })
		kept = s.Work.Provisional(stage, from, to, new(state.SheafRoom))
	})
	if !last.Provisional {
		return kept, nil
	}
	if kept, err = a.part(ctx, &last); err != nil {
		return nil, fmt.Errorf("sheaf %s: %w", last.Sheaf.Short(), err)
	}
	return kept, nil
}

// OpenOutput opens the list of outputs of a decided task, one of the outputs, or the trail of one of its attempts: in
// the chunk's pack, or as a blob of its own.
func (a *Archive) OpenOutput(ctx context.Context, stage task.StageID, i uint64, digest task.Digest) (storage.Blob, error) {
	pack, place := a.packOf(stage, i)
	b, err := a.open(ctx, pack, place, digest)
	if !errors.Is(err, storage.ErrNotFound) {
		return b, err
	}
	// The chunk may have been sealed since it was looked at.
	if now, place := a.packOf(stage, i); now != pack {
		b, err = a.open(ctx, now, place, digest)
	}
	return b, blobs.AsLost(digest, err)
}

// ReadOutput returns all bytes of what OpenOutput opens, limit at most.
func (a *Archive) ReadOutput(ctx context.Context, stage task.StageID, i uint64, digest task.Digest, limit int64) ([]byte, error) {
	b, err := a.OpenOutput(ctx, stage, i, digest)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	if err := storage.CheckSize(digest, b.Size(), limit); err != nil {
		return nil, err
	}
	all := make([]byte, b.Size())
	if _, err := io.ReadFull(io.NewSectionReader(b, 0, b.Size()), all); err != nil {
		return nil, fmt.Errorf("output %s: %w", digest.Short(), err)
	}
	return all, nil
}

// packOf is the pack that a task is in, and where; zero if it has none yet, or none at all.
func (a *Archive) packOf(stage task.StageID, i uint64) (pack task.Digest, place uint64) {
	a.node.View(func(s *state.State) { pack, place = s.Work.PackOf(stage, i) })
	return pack, place
}

func (a *Archive) open(ctx context.Context, pack task.Digest, place uint64, digest task.Digest) (storage.Blob, error) {
	if pack.IsZero() {
		return a.outputs.Open(ctx, digest)
	}
	b, err := a.outputs.Open(ctx, pack)
	if err != nil {
		return nil, fmt.Errorf("pack %s: %w", pack.Short(), err)
	}
	part, err := a.inPack(b, pack, place, digest)
	if part != nil && err == nil {
		return part, nil
	}
	err = cmp.Or(err, b.Close())
	if err != nil {
		return nil, fmt.Errorf("pack %s: %w", pack.Short(), err)
	}
	return a.outputs.Open(ctx, digest) // a large one
}

// inPack finds a blob in the part of a task; it is nil where it is not there.
func (a *Archive) inPack(b storage.Blob, pack task.Digest, place uint64, digest task.Digest) (storage.Blob, error) {
	index, ok := a.packs.Get(pack)
	if !ok {
		var err error
		if index, err = sheaves.ReadPackIndex(b, b.Size()); err != nil {
			return nil, err
		}
		a.packs.Put(pack, index, 1)
	}
	at, part := index.Part(place)
	end := at + int64(part.List) + int64(part.Outputs)
	var list task.OutputList
	if part.List > 0 {
		encoded := make([]byte, part.List)
		if _, err := b.ReadAt(encoded, at); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if task.Sum(encoded) == digest {
			return packed{io.NewSectionReader(b, at, int64(part.List)), b}, nil
		}
		var err error
		if list, err = task.DecodeOutputList(encoded); err != nil {
			return nil, err
		}
		at += int64(part.List)
	}
	for _, f := range list {
		switch {
		case f.Size > sheaves.MaxPacked:
			continue
		case f.Digest == digest:
			return packed{io.NewSectionReader(b, at, f.Size), b}, nil
		}
		at += f.Size
	}
	return inTrails(b, at, end, digest)
}

func inTrails(b storage.Blob, at, end int64, digest task.Digest) (storage.Blob, error) {
	if end <= at || end-at > int64(sheaves.MaxTrails) {
		return nil, nil
	}
	trails := make([]byte, end-at)
	if _, err := b.ReadAt(trails, at); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	offset, size := sheaves.FindTrail(trails, digest)
	if size == 0 {
		return nil, nil
	}
	return packed{io.NewSectionReader(b, at+int64(offset), int64(size)), b}, nil
}

type packed struct {
	*io.SectionReader
	io.Closer // the pack
}
