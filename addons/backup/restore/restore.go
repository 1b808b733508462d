// Package restore creates the data directory of a new cluster's first node from a backup, or from the directory of a
// surviving node, which it never changes.
package restore

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/addons/backup/fsck"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Config says which backup becomes the first node of a new cluster.
type Config struct {
	File    string         // a backup, or a stopped node's data directory
	Others  []string       // the data directories of further survivors
	Dir     string         // data folder of the new node: not there yet, empty, or of a restore that did not end
	Name    task.NodeID    // of the new node; "": drawn. A valid handle, and not one that the cluster has had
	Cluster task.ClusterID // the cluster that the backup must be of; zero: any
	Fork    bool           // make another cluster of it, with an id of its own, beside the old one
	Quota   int64          // as in coordinator.Config
	Bucket  storage.Bucket // likewise
	Logger  *slog.Logger

	Progress func(bytes int64) // may be nil

	// ClusterKey is a copy of the old cluster's members.ClusterKeyFile, with which clients know the new nodes by the
	// fingerprint that they have. "": they need a new one.
	ClusterKey string
}

func (c *Config) sources() []string { return append([]string{c.File}, c.Others...) }

// Result is what a restore made.
type Result struct {
	Node     task.NodeID         `json:"node"`
	Cluster  task.ClusterID      `json:"cluster"`
	Manifest backupfile.Manifest `json:"backup"`
	State    task.Digest         `json:"state_digest"` // after it was renewed
	Members  []state.Member      `json:"-"`            // the old cluster's
	// NewFingerprint: the old nodes' addresses had a fingerprint, and the new ones' own certificates have another.
	NewFingerprint bool `json:"new_fingerprint"`

	Unconfirmed bool              `json:"unconfirmed"` // only Admin and owners are admitted, until Admin confirms who has access
	Admin       protocol.Operator `json:"-"`           // whose key works at once

	URL      string      `json:"url,omitempty"`      // taken over from a survivor
	Survivor task.NodeID `json:"survivor,omitempty"` // whose log and address were taken over
	Missing  []string    `json:"missing,omitempty"`  // describes each needed blob that the node lacks
}

// Run makes the data folder of a node that goes on from a backup. The old cluster's coordinators must be gone,
// unless Fork is set: it refuses while one of them answers. The backup is checked whole before anything is written.
func Run(ctx context.Context, cfg Config) (Result, error) {
	if err := mayRestoreInto(cfg.Dir); err != nil {
		return Result{}, err
	}
	r := &restorer{cfg: cfg, log: cfg.Logger, carried: map[task.Digest][]byte{}}
	if err := r.readClusterKey(); err != nil {
		return Result{}, fmt.Errorf("--cluster-key: %w", err)
	}
	read := r.readBackup
	for _, source := range cfg.sources() {
		if !fsutil.IsDir(source) {
			if len(cfg.Others) > 0 {
				return Result{}, fmt.Errorf("%s is not a directory; give either one backup, or the data directories of survivors", source)
			}
			break
		}
		unlock, err := fsck.LockStopped(source)
		if err != nil {
			return Result{}, err
		}
		defer unlock()
		read = r.readSurvivor
	}
	if err := checkPlace(cfg); err != nil {
		return Result{}, err
	}
	if err := read(ctx); err != nil {
		return Result{}, err
	}
	if m := r.manifest; cfg.Cluster != m.Cluster && !cfg.Cluster.IsZero() {
		return Result{}, fmt.Errorf("%s is a backup of cluster %s, not of %s", cfg.File, m.Cluster, cfg.Cluster)
	}
	r.state.Members.All(func(m *state.Member) { r.members = append(r.members, *m) })
	if !cfg.Fork {
		if err := r.oldClusterIsGone(ctx); err != nil {
			return Result{}, err
		}
	}
	if err := r.renew(); err != nil {
		return Result{}, err
	}
	if err := r.endorse(); err != nil {
		return Result{}, fmt.Errorf("--cluster-key: %w", err)
	}
	return r.write(ctx)
}

// begun are the files of restores that were killed before they had marked their folder.
const begun = "." + coordinator.RestoreMarker + "-*.tmp"

// mayRestoreInto refuses a folder that holds something, other than an interrupted restore. A coordinator that never
// started leaves its lock and a key that nobody knows.
func mayRestoreInto(dir string) error {
	found, err := fsutil.Contents(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--data: %w", err)
	}
	found = slices.DeleteFunc(found, func(f fs.DirEntry) bool {
		early, _ := filepath.Match(begun, f.Name()) // the pattern is valid
		return early || f.Name() == "lock" || f.Name() == "node.key"
	})
	if len(found) == 0 || fsutil.Exists(filepath.Join(dir, coordinator.RestoreMarker)) {
		return nil
	}
	if id, err := members.ReadIdentity(dir); err == nil {
		return fmt.Errorf("--data: %s is the data directory of node %s of cluster %s; restore into an empty directory", dir, id.Node, id.Cluster)
	}
	return fmt.Errorf("--data: %s is not empty (it contains %s); restore into an empty directory", dir, found[0].Name())
}

// checkPlace refuses a new directory that is inside the source, or on a disk with less room than the copy needs.
func checkPlace(cfg Config) error {
	parent := cfg.Dir
	for !fsutil.Exists(parent) && parent != filepath.Dir(parent) {
		parent = filepath.Dir(parent)
	}
	var size int64
	for _, source := range cfg.sources() {
		if _, inside := fsutil.Within(source, parent); inside {
			return fmt.Errorf("--data: choose a directory outside %s", source)
		}
		size = max(size, sourceSize(source))
	}
	if cfg.Bucket != nil && !fsutil.IsDir(cfg.File) {
		return nil // most of the backup goes to the bucket
	}
	copied, _ := fsutil.Size(cfg.Dir) // by an interrupted restore
	if free, _, err := fsutil.Space(parent); err == nil && free < size-copied {
		return fmt.Errorf("--data: the restore needs about %s, but %s has only %s free; choose another disk", quantity.BytesText(size-copied), parent, quantity.BytesText(free))
	}
	return nil
}

// sourceSize returns the size of a backup, or of the log and blobs in a data directory. Other files are not copied, and
// may be what filled the disk.
func sourceSize(source string) (total int64) {
	if info, err := os.Stat(source); err == nil && !info.IsDir() {
		return info.Size()
	}
	for _, name := range []string{"raft", "blobs", "outputs", disk.Segments} {
		size, _ := fsutil.Size(filepath.Join(source, name)) // an unreadable file is reported if it is needed
		total += size
	}
	return total
}

// restorer puts one backup back.
type restorer struct {
	cfg      Config
	log      *slog.Logger
	manifest backupfile.Manifest
	state    *state.State
	members  []state.Member
	identity members.Identity // of the new node
	key      *ecdsa.PrivateKey
	known    *peers.Authority       // the one that clients know; nil: its key was not given
	survivor *survivor              // nil if the source is a backup
	carried  map[task.Digest][]byte // outputs that may be only in the survivors' logs
	missing  backupfile.Losses
}

func (r *restorer) readBackup(ctx context.Context) (err error) {
	r.manifest, r.state, err = backupfile.Check(ctx, r.cfg.File)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w; restore from another backup, or from the data directory of a stopped coordinator", err)
	}
	return err
}

func (r *restorer) readClusterKey() (err error) {
	switch {
	case r.cfg.ClusterKey == "":
		return nil
	case r.cfg.Fork:
		return errors.New("a fork is a separate cluster, and must not use the old cluster's identity; omit either this flag or --fork")
	}
	r.known, err = members.ReadClusterKey(r.cfg.ClusterKey)
	return err
}

// pins are the fingerprints by which clients knew the old nodes.
func (r *restorer) pins() (pins []task.Digest) {
	for _, m := range r.members {
		if a, err := protocol.ParseAddress(m.URL); err == nil && !a.Pin.IsZero() {
			pins = append(pins, a.Pin)
		}
	}
	return pins
}

// endorse has the authority that clients know vouch for the new one. Its key is not kept: the new nodes need it no more.
func (r *restorer) endorse() error {
	if r.known == nil {
		return nil
	}
	if pins := r.pins(); r.cfg.ClusterKey != "" && len(pins) > 0 && !slices.Contains(pins, r.known.Fingerprint()) {
		return fmt.Errorf("%s has fingerprint %s, but this cluster's clients expect %s; specify the %s file from one of its coordinators",
			r.cfg.ClusterKey, r.known.Fingerprint(), pins[0], members.ClusterKeyFile)
	}
	next, err := r.identity.CertificateAuthority()
	if err == nil {
		r.identity.Endorsement, err = r.known.Endorse(next)
	}
	return err
}

// oldClusterIsGone refuses to make a second cluster of the same identity: both would give out work to the same
// volunteers, and neither would know what the other one did.
func (r *restorer) oldClusterIsGone(ctx context.Context) error {
	for _, m := range r.members {
		i, err := members.WhoIsAt(ctx, m.URL)
		if err == nil && i.Cluster == r.manifest.Cluster {
			return fmt.Errorf("cluster %s is still running: node %s is responding at %s; stop all its nodes for good before restoring it, or use --fork to create a separate cluster", i.Cluster, i.Node, m.URL)
		}
	}
	return nil
}

// renew makes the state that of the new cluster.
func (r *restorer) renew() error {
	key, err := peers.NewKey()
	if err != nil {
		return fmt.Errorf("generating the node's key: %w", err)
	}
	// The authority is new, too: old nodes, which know its key, must not get in.
	if r.identity, err = members.NewCluster(r.cfg.Name, nil, key); err != nil {
		return err
	}
	r.key, r.identity.Begun = key, true
	if _, taken := r.state.Members.Get(r.identity.Node); taken {
		return fmt.Errorf("--name %s: this node name has already been used in the cluster; choose another name", r.identity.Node)
	}
	// Cluster time went on in the old cluster after the backup (R5).
	since := max(0, time.Now().UnixMilli()-r.manifest.Wall)
	renewal := state.Renewal{Secret: r.identity.Secret, Now: r.manifest.Now + task.Millis(since)}
	if r.cfg.Fork {
		renewal.Cluster = r.identity.Cluster
	}
	if err := r.state.Renew(renewal); err != nil {
		return err
	}
	r.identity.Cluster = r.state.Cluster().ID
	return r.state.Check()
}

// write makes the data folder. The identity comes last: without it there is no node.
func (r *restorer) write(ctx context.Context) (done Result, err error) {
	dir := r.cfg.Dir
	if err := fsutil.MkdirAllSync(dir, 0o700); err != nil {
		return done, err
	}
	unlock, err := fsutil.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return done, fmt.Errorf("data directory %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := fsutil.WriteFileAtomic(filepath.Join(dir, coordinator.RestoreMarker), []byte(strings.Join(r.cfg.sources(), " ")+"\n"), 0o600); err != nil {
		return done, err
	}
	early, _ := fs.Glob(os.DirFS(dir), begun) // the pattern is valid
	for _, name := range early {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return done, err
		}
	}
	if err := os.RemoveAll(filepath.Join(dir, "raft")); err != nil { // of a restore that did not end
		return done, err
	}
	if err := r.writeBlobs(ctx); err != nil {
		return done, err
	}
	if r.survivor != nil && !r.cfg.Fork {
		if err := r.inherit(); err != nil {
			return done, err
		}
	}
	id := r.identity
	if err := consensus.WriteRestored(filepath.Join(dir, "raft"), id.Node, r.manifest.Index, r.state); err != nil {
		return done, err
	}
	if err := members.WriteNodeKey(dir, r.key); err != nil {
		return done, err
	}
	if err := id.Write(dir); err != nil {
		return done, err
	}
	if err := os.Remove(filepath.Join(dir, coordinator.RestoreMarker)); err != nil {
		return done, err
	}
	return Result{
		Node: id.Node, Cluster: id.Cluster, Manifest: r.manifest, State: r.state.Digest(), Members: r.members,
		NewFingerprint: r.known == nil && len(r.pins()) > 0, URL: members.BaseURL(id.URL), Missing: r.missing.Lines(),
		Survivor: id.Survivor, Unconfirmed: r.state.Cluster().Unconfirmed, Admin: r.state.Cluster().FirstAdmin(),
	}, fsutil.SyncDir(dir)
}

// writeBlobs fills the stores, and finds out which needed blobs are missing.
func (r *restorer) writeBlobs(ctx context.Context) (err error) {
	d, err := disk.Open(ctx, disk.Config{Dir: r.cfg.Dir, Quota: r.cfg.Quota, Bucket: r.cfg.Bucket, Cluster: r.identity.Cluster, Logger: r.log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	stores := backupfile.Stores{Public: d.Public, Outputs: d.Outputs}
	if d.Bucket != nil {
		stores.Public = d.Bucket.Public
	}
	f, fill := &filling{Stores: stores, progress: r.cfg.Progress}, r.copyBackup
	if r.survivor != nil {
		fill = r.copySurvivor
	}
	if err := cmp.Or(fill(ctx, f), f.Flush(ctx)); err != nil {
		return err
	}
	if r.missing, err = stores.Missing(ctx, r.state, nil); err != nil {
		return err
	}
	if r.survivor == nil && len(r.missing) > r.manifest.Lost {
		return fmt.Errorf("%s: %w: it is missing %d blobs that the cluster needs; the first is %s", r.cfg.File, backupfile.ErrDamaged, len(r.missing), r.missing.Lines()[0])
	}
	return nil
}

func (r *restorer) copyBackup(ctx context.Context, to *filling) error {
	m, err := backupfile.Read(ctx, r.cfg.File, backupfile.Visitor{Small: to.Small, Large: to.Large})
	if err == nil && m != r.manifest {
		err = fmt.Errorf("%s changed while it was being read", r.cfg.File)
	}
	return err
}
