package restore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/segments"
	"github.com/sheafgrid/sheaf/storage/tiered"
	"github.com/sheafgrid/sheaf/task"
)

// survivor is a stopped node that takes the place of a backup.
type survivor struct {
	members.Identity
	consensus.Inspection
	dir string
}

// inspect replays a survivor's whole log, beyond what it knew to be committed: the leader may have acknowledged any entry
// that the survivor stored. If elected, the survivor would have committed the same entries.
func (r *restorer) inspect(dir string) (*survivor, error) {
	id, err := members.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	in, err := consensus.Inspect(filepath.Join(dir, "raft"), 0)
	for _, damage := range in.Damage {
		r.log.Warn("the survivor is damaged, so recent changes may be missing", "error", damage)
	}
	if in.State == nil || in.State.Cluster().ID != id.Cluster {
		in.State, in.Term, in.Index = nil, 0, 0 // any other survivor is better
	}
	return &survivor{id, in, dir}, err
}

// chooseSurvivor picks the most recent log by Raft's rule: the higher last term wins, and then the longer log.
func (r *restorer) chooseSurvivor() error {
	for _, dir := range r.cfg.sources() {
		s, err := r.inspect(dir)
		if err != nil {
			return err
		}
		best := cmp.Or(r.survivor, s)
		if !bytes.Equal(s.Secret, best.Secret) { // which a restore changes, unlike the cluster's ID
			return fmt.Errorf("%s and %s were not coordinators of the same cluster at the same time; name only the survivors", best.dir, dir)
		}
		if s.Term > best.Term || s.Term == best.Term && s.Index > best.Index {
			best = s
		}
		r.survivor = best
		maps.Copy(r.carried, s.Carried)
	}
	return nil
}

func (r *restorer) readSurvivor(context.Context) error {
	if err := r.chooseSurvivor(); err != nil {
		return err
	}
	from, id, in := r.survivor.dir, r.survivor.Identity, r.survivor.Inspection
	switch bucket, err := disk.BucketOf(from); {
	case err != nil:
		return err
	case bucket == "" && r.cfg.Bucket != nil:
		return fmt.Errorf("%s uses no bucket; omit the --s3 flags", from)
	case bucket != "" && (r.cfg.Bucket == nil || r.cfg.Bucket.Name() != bucket):
		return fmt.Errorf("%s keeps its blobs in %s; restore it with the node's --s3 flags", from, bucket)
	}
	if in.State == nil {
		return fmt.Errorf("%s has no readable state; restore another node's directory, or a backup", from)
	}
	now := in.State.Cluster().Now
	r.state = in.State
	r.manifest = backupfile.Manifest{Cluster: id.Cluster, Index: in.Index, State: in.State.Digest(), Now: now, Wall: int64(now)}
	var err error
	switch key := filepath.Join(from, members.ClusterKeyFile); {
	case r.cfg.Fork || r.known != nil:
	case len(id.Endorsement) == 0:
		r.known, err = id.CertificateAuthority()
	case fsutil.Exists(key): // from an earlier survivor
		r.known, err = members.ReadClusterKey(key)
	}
	return err
}

// copySurvivor copies every intact blob of all survivors, even if the state does not seem to need it: a lost pack hides the outputs that
// it names, and volunteers have yet to report their latest uploads.
func (r *restorer) copySurvivor(ctx context.Context, to *filling) error {
	for _, b := range r.carried {
		if err := to.Small(ctx, inventory.Outputs, storage.SmallOf(b)); err != nil {
			return err
		}
	}
	for _, source := range r.cfg.sources() {
		if err := r.copyStores(ctx, to, source); err != nil {
			return err
		}
	}
	return nil
}

func (r *restorer) copyStores(ctx context.Context, to *filling, source string) error {
	small, err := segments.OpenReadOnly(ctx, segments.Config{Path: filepath.Join(source, disk.Segments)})
	if err != nil {
		return err
	}
	defer small.Close()
	if err := r.copyArea(ctx, to, source, inventory.Public, nil); err != nil {
		return err
	}
	return r.copyArea(ctx, to, source, inventory.Outputs, small)
}

// copyArea copies the blobs of one area, including its segments unless small is nil.
func (r *restorer) copyArea(ctx context.Context, to *filling, source string, area inventory.Area, small *segments.Store) error {
	local, err := dir.OpenReadOnly(ctx, dir.Config{Path: filepath.Join(source, area.String())})
	if err != nil {
		return err
	}
	defer local.Close()
	var from storage.Blobs = local
	if r.cfg.Fork && r.cfg.Bucket != nil { // a fork has its own part of the bucket
		shared, err := r.cfg.Bucket.Open(r.survivor.Cluster.String() + "/" + area.String())
		if err != nil {
			return err
		}
		defer shared.Close()
		from = shared
	}
	copyIntact := func(l storage.Listed) error {
		err := to.copy(ctx, from, area, l)
		if storage.IsMissingOrDamaged(err) {
			return nil // it is listed later, if it is needed
		}
		if source == r.survivor.dir { // the others have mostly the same blobs
			r.manifest.Count(area, l.Size)
		}
		return err
	}
	if small == nil {
		return from.List(ctx, func(d task.Digest, size int64) error { return copyIntact(storage.Listed{Digest: d, Size: size}) })
	}
	both := tiered.New(small, from)
	from = both
	return both.ListGrouped(ctx, copyIntact)
}

// copy takes one blob from another store.
func (f *filling) copy(ctx context.Context, from storage.Blobs, area inventory.Area, l storage.Listed) error {
	if l.Size <= storage.MaxSmallSize {
		b, err := storage.ReadAll(ctx, from, l.Digest, storage.MaxSmallSize)
		if err != nil {
			return err
		}
		return f.Small(ctx, area, storage.Small{Digest: l.Digest, Group: l.Group, Bytes: b})
	}
	b, err := from.Open(ctx, l.Digest)
	if err != nil {
		return err
	}
	defer b.Close()
	return f.Large(ctx, area, l.Digest, b.Size(), io.NewSectionReader(b, 0, b.Size()))
}

// inherit gives the new node the survivor's addresses, certificates and key files. Its node.key is replaced afterwards.
func (r *restorer) inherit() error {
	old, from := r.survivor, os.DirFS(r.survivor.dir)
	r.identity.URL, r.identity.Raft = old.URL, old.Raft
	r.identity.Survivor, r.identity.Supersedes = old.Node, old.SuccessorProof()
	for _, pattern := range []string{"*.key", "*.pem", "certificate-pin", "acme/*"} {
		names, _ := fs.Glob(from, pattern) // the pattern is valid
		for _, name := range names {
			path := filepath.Join(r.cfg.Dir, name)
			b, err := fs.ReadFile(from, name)
			if err == nil {
				err = errors.Join(fsutil.MkdirAllSync(filepath.Dir(path), 0o700), fsutil.WriteFileAtomic(path, b, 0o600))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
