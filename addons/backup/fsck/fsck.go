// Package fsck checks the data directory of a stopped node. It never changes the directory.
package fsck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/segments"
	"github.com/sheafgrid/sheaf/storage/tiered"
	"github.com/sheafgrid/sheaf/task"
)

// Report is what Check found in a node's data folder.
type Report struct {
	Node     task.NodeID    `json:"node"`
	Cluster  task.ClusterID `json:"cluster"`
	Snapshot uint64         `json:"snapshot_index"` // 0: there is none
	First    uint64         `json:"first_entry"`    // in the log; 0: it is empty
	Last     uint64         `json:"last_entry"`
	Reached  uint64         `json:"applied_entry"` // at least so far the log is committed
	Torn     int64          `json:"torn_bytes"`    // at the end of the log: a write that was interrupted
	Index    uint64         `json:"index"`         // of the entry up to which the state was made
	Term     uint64         `json:"term"`          // of that entry
	State    task.Digest    `json:"state_digest,omitzero"`
	Public   int64          `json:"public_blobs"` // whole ones
	Outputs  int64          `json:"outputs"`
	Bucket   string         `json:"bucket,omitempty"` // where public blobs and large outputs are, which are not checked; "": here
	Missing  int64          `json:"missing"`          // blobs that the state needs and that are not here; others may have them
	Example  string         `json:"missing_example,omitempty"`
	Damage   []string       `json:"damage"` // one line for each thing that is wrong
}

// maxDamage is how many things that are wrong are told.
const maxDamage = 1000

// Check reads a node's data folder, which no process may have open, and checks everything: log and snapshots byte by
// byte, the state that they make against every invariant, every blob against its digest. It writes nothing.
// upTo is the entry up to which the log is replayed; 0 means all of it.
func Check(ctx context.Context, folder string, upTo uint64) (c Report, err error) {
	c.Damage = []string{}
	unlock, err := LockStopped(folder)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	f := &checkup{Report: &c, dir: folder}
	id, err := members.ReadIdentity(folder)
	f.note(err)
	f.note(coordinator.CheckFolders(folder, id))
	c.Node, c.Cluster = id.Node, id.Cluster
	in, err := consensus.Inspect(filepath.Join(folder, "raft"), upTo)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	for _, d := range in.Damage {
		f.note(d)
	}
	c.Snapshot, c.First, c.Last, c.Reached, c.Torn, c.Index = in.Snapshot, in.First, in.Last, in.Reached, in.Torn, in.Index
	c.Term = in.Term
	if in.State != nil && !in.State.Cluster().ID.IsZero() {
		c.State = in.State.Digest()
		if in.State.Cluster().ID != id.Cluster && id.Node != "" {
			f.note(fmt.Errorf("%s belongs to cluster %s, but the log belongs to cluster %s", members.IdentityFile(folder), id.Cluster, in.State.Cluster().ID))
		}
		if err := in.State.Check(); err != nil {
			f.note(fmt.Errorf("the state at entry %d breaks an invariant: %w", in.Index, err))
		}
	} else {
		in.State = nil
	}
	return c, f.blobs(ctx, in)
}

// LockStopped makes sure that no node runs in a data directory until unlock is called. It changes nothing there.
func LockStopped(folder string) (unlock func() error, err error) {
	if _, err := os.Stat(members.IdentityFile(folder)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a coordinator's data directory: %s does not exist", folder, members.IdentityFile(folder))
	} else if err != nil {
		return nil, err
	}
	lock := filepath.Join(folder, "lock")
	unlock, err = fsutil.LockUnchanged(lock)
	switch {
	case errors.Is(err, fsutil.ErrLocked):
		return nil, fmt.Errorf("data directory %s is %w by %s; stop the node first", folder, err, fsutil.Holder(lock))
	case err != nil: // the lock is missing or read-only, so no node is running
		return func() error { return nil }, nil
	}
	return unlock, nil
}

// checkup gathers what is wrong.
type checkup struct {
	*Report
	dir string
}

func (f *checkup) note(err error) {
	if err == nil {
		return
	}
	switch n := len(f.Damage); {
	case n < maxDamage:
		f.Damage = append(f.Damage, err.Error())
	case n == maxDamage:
		f.Damage = append(f.Damage, "further errors omitted")
	}
}

// blobs checks the stores, each by itself, and then what the state needs of them. A store that is not there was told of
// already.
func (f *checkup) blobs(ctx context.Context, in consensus.Inspection) error {
	public, err := f.scrub(ctx, string(blobs.Public), &f.Public)
	if err != nil {
		return err
	}
	large, err := f.scrub(ctx, string(blobs.Outputs), &f.Outputs)
	if err != nil {
		return err
	}
	path := filepath.Join(f.dir, disk.Segments)
	whole, err := segments.Inspect(ctx, path, f.note)
	if errors.Is(err, fs.ErrNotExist) || public == nil || large == nil {
		return nil
	}
	if err != nil {
		return err
	}
	f.Outputs += whole
	if f.Bucket, err = disk.BucketOf(f.dir); err != nil {
		return err
	}
	if in.State == nil || f.Bucket != "" {
		return errors.Join(public.Close(), large.Close())
	}
	small, err := segments.OpenReadOnly(ctx, segments.Config{Path: path})
	if err != nil {
		return err
	}
	stores := backupfile.Stores{Public: public, Outputs: &withLog{tiered.New(small, large), in.Carried}}
	missing, err := stores.Missing(ctx, in.State, f.note)
	if err != nil {
		return err
	}
	members := 0
	in.State.Members.All(func(*state.Member) { members++ })
	if f.Missing = int64(len(missing)); f.Missing > 0 {
		f.Example = missing.Lines()[0]
	}
	if f.Missing > 0 && members < 2 {
		f.note(fmt.Errorf("blobs that the state needs are missing, and there is no other coordinator to fetch them from; for example, %s", f.Example))
	}
	return errors.Join(small.Close(), public.Close(), large.Close())
}

// withLog is a node's outputs, with those that may be in its log alone.
type withLog struct {
	storage.Blobs
	log map[task.Digest][]byte
}

// Has implements storage.Blobs.
func (w *withLog) Has(ctx context.Context, digest task.Digest) (bool, error) {
	if _, ok := w.log[digest]; ok {
		return true, nil
	}
	return w.Blobs.Has(ctx, digest)
}

// Open implements storage.Blobs.
func (w *withLog) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	if b, ok := w.log[digest]; ok {
		return storage.BytesBlob(b), nil
	}
	return w.Blobs.Open(ctx, digest)
}

// scrub verifies every blob of one store. It returns nil where there is none.
func (f *checkup) scrub(ctx context.Context, name string, whole *int64) (*dir.Store, error) {
	s, err := dir.OpenReadOnly(ctx, dir.Config{Path: filepath.Join(f.dir, name)})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, damage := range s.Damage() {
		f.note(damage)
	}
	free := func(context.Context, int) error { return nil }
	err = s.Scrub(ctx, task.Digest{}, free, func(_ task.Digest, err error) error {
		if err == nil {
			*whole++
		}
		f.note(err)
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
