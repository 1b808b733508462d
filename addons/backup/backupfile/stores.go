package backupfile

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Stores are the blobs of one node.
type Stores struct{ Public, Outputs storage.Blobs }

// Of returns the store for an area.
func (s *Stores) Of(a inventory.Area) storage.Blobs {
	if a == inventory.Public {
		return s.Public
	}
	return s.Outputs
}

// Losses are needed blobs that could not be found, by digest.
type Losses map[task.Digest]inventory.Needed

// Lines describes each loss for people, sorted by job.
func (l Losses) Lines() (lines []string) {
	for digest, n := range l {
		lines = append(lines, n.For+", "+digest.String())
	}
	slices.Sort(lines)
	return lines
}

// Missing returns the blobs that a state needs and the stores lack, except those that are Spent. A blob that proves
// damaged counts as missing. Other errors go to wrong, or end the search if wrong is nil.
func (s *Stores) Missing(ctx context.Context, st *state.State, wrong func(error)) (Losses, error) {
	missing := Losses{}
	return missing, inventory.Walk(ctx, st, inventory.Visitor(func(ctx context.Context, n inventory.Needed, fn func(io.Reader) error) error {
		switch err := s.read(ctx, n, fn); {
		case storage.IsMissingOrDamaged(err):
			if !n.Spent {
				missing[n.Digest] = n
			}
		case err == nil, wrong == nil, ctx.Err() != nil:
			return err
		default:
			wrong(err)
		}
		return nil
	}))
}

func (s *Stores) read(ctx context.Context, n inventory.Needed, fn func(io.Reader) error) error {
	if has, err := s.Of(n.Area).Has(ctx, n.Digest); !has {
		return cmp.Or(err, storage.ErrNotFound)
	}
	if fn == nil {
		return nil
	}
	b, err := s.Of(n.Area).Open(ctx, n.Digest)
	if err != nil {
		return err
	}
	defer b.Close()
	return fn(io.NewSectionReader(b, 0, b.Size()))
}
