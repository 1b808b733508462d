package blobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// maxLost is how many losses a node lists. It finds further ones as these are repaired.
const maxLost = 1000

// losses is the set of lost blobs. A failed read adds a damaged copy at once. Only the audit can add a missing
// blob, because it finds out whether the state needs that blob.
type losses struct {
	path     string // "": the set is not saved
	suspects chan blobKey
	missed   atomic.Bool  // a public blob was not found; anybody can cause that, so it makes no suspect
	starved  atomic.Value // see Store.Starved

	mu   sync.Mutex   // held while list is replaced and saved
	list atomic.Value // []protocol.Loss
}

// lossFile is the saved form of the set.
type lossFile struct {
	Format int             `json:"format"`
	Lost   []protocol.Loss `json:"lost"`
}

// UseLossFile keeps the set of lost blobs in a file, so that it survives a restart.
func (s *Store) UseLossFile(path string) {
	var saved lossFile
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot read the list of lost blobs; the next scans will rebuild it", "file", path, "error", err)
	}
	s.losses.path = path
	s.losses.list.Store(slices.DeleteFunc(saved.Lost, func(l protocol.Loss) bool { return s.local[Area(l.Area)] == nil }))
}

// Lost returns the blobs that should exist, but of which no node that answers has a good copy. Do not modify the slice.
func (s *Store) Lost() []protocol.Loss {
	list, _ := s.losses.list.Load().([]protocol.Loss)
	return list
}

func keyOf(l protocol.Loss) blobKey { return blobKey{Area(l.Area), l.Digest} }

func (b blobKey) is(l protocol.Loss) bool { return b == keyOf(l) }

func (s *Store) isLost(blob blobKey) bool { return slices.ContainsFunc(s.Lost(), blob.is) }

// editLost applies a change to a copy of the set, and saves the result.
func (s *Store) editLost(change func([]protocol.Loss) []protocol.Loss) {
	s.losses.mu.Lock()
	defer s.losses.mu.Unlock()
	old := s.Lost()
	list := change(slices.Clone(old))
	s.losses.list.Store(list)
	if s.losses.path == "" || slices.Equal(old, list) {
		return
	}
	b, _ := json.Marshal(lossFile{1, list}) // plain data cannot fail
	if err := fsutil.WriteFileAtomic(s.losses.path, b, 0o600); err != nil {
		s.log.Warn("cannot save the list of lost blobs", "error", err)
	}
}

// addLoss adds a blob to the set, or updates what it is needed for.
func (s *Store) addLoss(l protocol.Loss) {
	s.editLost(func(list []protocol.Loss) []protocol.Loss {
		switch at := slices.IndexFunc(list, keyOf(l).is); {
		case at >= 0 && l.For != "":
			list[at] = l
		case at < 0 && len(list) < maxLost:
			s.log.Error("no reachable coordinator has a good copy of a blob; run 'sheaf operator repair'", "area", l.Area, "blob", l.Digest)
			list = append(list, l)
		}
		return list
	})
}

// dropLoss takes a blob out of the set. While nothing is lost, it costs one atomic load.
func (s *Store) dropLoss(blob blobKey) {
	if s.isLost(blob) {
		s.editLost(func(list []protocol.Loss) []protocol.Loss { return slices.DeleteFunc(list, blob.is) })
	}
}

// suspect asks the audit to look at a blob, unless too many are waiting.
func (s *Store) suspect(blob blobKey) {
	select {
	case s.losses.suspects <- blob:
	default:
	}
}

// noGoodCopy records that no peer could supply a blob whose local read failed with why. It returns the reader's error.
func (s *Store) noGoodCopy(blob blobKey, why error) error {
	switch {
	case errors.Is(why, storage.ErrCorrupt):
		s.addLoss(protocol.Loss{Area: string(blob.area), Digest: blob.digest})
		return AsLost(blob.digest, why)
	case blob.area == Public:
		s.losses.missed.Store(true)
	default:
		s.suspect(blob)
	}
	return why
}

// AsLost adds a refusal with protocol.CodeDamaged to an error that says that a needed blob is missing or damaged.
func AsLost(digest task.Digest, err error) error {
	if !storage.IsMissingOrDamaged(err) || protocol.HasCode(err, protocol.CodeDamaged) {
		return err
	}
	return fmt.Errorf("%w (%w)", protocol.Refuse(protocol.CodeDamaged,
		"stored file %s is damaged or lost, and no reachable coordinator has a good copy; ask the cluster's operator to run 'sheaf operator repair'", digest.Short()), err)
}

// verify reads all of this node's copy of a blob.
func (s *Store) verify(ctx context.Context, blob blobKey) error {
	b, err := s.local[blob.area].Open(ctx, blob.digest)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, pace.Interruptible(ctx, io.NewSectionReader(b, 0, b.Size())))
	return cmp.Or(err, b.Close())
}
