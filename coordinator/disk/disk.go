// Package disk is what a node keeps in its data folder beside the log: blobs, small outputs, and the beginnings of
// uploads.
//
//	blobs/      programs, inputs, indexes and sheaves (storage/dir)
//	outputs/    large outputs (storage/dir)
//	segments/   small outputs, and the lists of all (storage/segments)
//	uploads/    beginnings of large uploads (storage/partial)
//	ballast     space for getting out of a full disk
//
// Where a cluster has a bucket on an S3 server, that has the place of the first two. A write that fails, or does not
// come back, ends the node.
package disk

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/coordinator/scrub"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/storage/reserve"
	"github.com/sheafgrid/sheaf/task"
)

// Config says where a node's disk is and what it may hold.
type Config struct {
	Dir     string         // the node's data folder
	Quota   int64          // bytes for each of its stores; 0: no limit
	Reserve int64          // bytes of the disk that blobs leave free
	Scrub   int64          // bytes a second that the search for damage reads; 0: none
	Bucket  storage.Bucket // may be nil
	Cluster task.ClusterID // whose blobs are in the bucket
	Logger  *slog.Logger
}

// Disk is a node's disk. Open one, and Close it.
type Disk struct {
	*reserve.Disk
	Public  *collect.Store // nothing is in it where there is a bucket
	Outputs *Outputs
	Uploads *partial.Store
	Clock   *collect.Clock // by which unused blobs are deleted
	Watch   *diskwatch.Watch
	Bucket  *Bucket // nil: none

	cfg    Config
	public *dir.Store
	scrub  *scrub.Scrubber
	repair Repair
}

// Repair has a damaged blob replaced by a peer's copy.
type Repair func(ctx context.Context, area blobs.Area, digest task.Digest) error

// Node is a node's replica of the state.
type Node interface {
	View(fn func(*state.State))
}

// Open opens the stores of a data folder, and makes them where there are none.
func Open(ctx context.Context, cfg Config) (*Disk, error) {
	d := &Disk{cfg: cfg, Watch: diskwatch.New(), Disk: reserve.NewDisk(cfg.Reserve, func() (int64, error) {
		free, _, err := fsutil.Space(cfg.Dir)
		return free, err
	})}
	if err := d.open(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Disk) open(ctx context.Context) (err error) {
	path := func(name string) string { return filepath.Join(d.cfg.Dir, name) }
	if d.public, err = dir.Open(ctx, dir.Config{Path: path(string(blobs.Public)), Quota: d.cfg.Quota}); err != nil {
		return err
	}
	if d.Clock, err = collect.OpenClock(path("blobs.clock")); err != nil {
		return err
	}
	d.Public = collect.NewStore(reserve.NewStore(&watched{d.public, d.Watch, path(string(blobs.Public))}, d.Disk), d.Clock)
	if d.Bucket, err = d.openBucket(ctx); err != nil {
		return err
	}
	if d.Uploads, err = partial.Open(path("uploads")); err != nil {
		return err
	}
	var bucket storage.Blobs
	if d.Bucket != nil {
		bucket = d.Bucket.Outputs
	}
	if d.Outputs, err = d.openOutputs(ctx, bucket); err != nil {
		return err
	}
	d.scrub = d.newScrubber()
	return nil
}

// Close gives back what Open took, as far as it got.
func (d *Disk) Close() error {
	var errs []error
	if d.public != nil {
		errs = append(errs, d.public.Close())
	}
	if d.Outputs != nil {
		errs = append(errs, d.Outputs.Close())
	}
	if d.Bucket != nil {
		d.Bucket.Public.Close()
		d.Bucket.Outputs.Close()
	}
	if d.Uploads != nil {
		errs = append(errs, d.Uploads.Close())
	}
	return errors.Join(errs...)
}

// Run looks after the disk until ctx ends or it fails: it drops outputs that are packed by now, frees the space of
// deleted ones, has damaged blobs repaired, and forgets uploads that were given up.
func (d *Disk) Run(ctx context.Context, node Node, repair Repair) error {
	d.repair = repair
	return pace.Together(ctx, d.Watch.Run, d.scrub.Run, d.expireUploads, d.keepBallast,
		func(ctx context.Context) error { return d.Outputs.forget(ctx, node) },
		func(ctx context.Context) error { return d.Outputs.tendVolumes(ctx, d.cfg.Logger) })
}

// Compact frees the space of deleted outputs now. Volumes come first, since they need no room for that.
func (d *Disk) Compact(ctx context.Context, node Node) error {
	DropBallast(d.cfg.Dir, d.cfg.Logger)
	o := d.Outputs
	return errors.Join(o.maintain(ctx), o.compacting(ctx, o.small.Hurry), o.forgetSealed(ctx, node))
}

const (
	// scrubPause is how long a lap over all blobs takes at least: a small store is not read all day.
	scrubPause = 24 * time.Hour

	// scrubAfter is how long after its start a node begins to look for damage: it has a log to read first, and hosts
	// that were sent away come back.
	scrubAfter = time.Minute

	// uploadKept is how long the beginning of an upload is kept that nobody goes on with, by this machine's clock.
	uploadKept = 24 * time.Hour
)

func (d *Disk) newScrubber() *scrub.Scrubber {
	repair := func(area blobs.Area) func(context.Context, task.Digest) error {
		return func(ctx context.Context, digest task.Digest) error { return d.repair(ctx, area, digest) }
	}
	// Small blobs stand in no order, so an interrupted lap begins anew: they are soon read.
	small := func(ctx context.Context, _ task.Digest, pace func(context.Context, int) error, each func(task.Digest, error) error) error {
		return d.Outputs.small.Scrub(ctx, pace, each)
	}
	areas := []scrub.Area{{Name: Segments, Scrub: small, Repair: repair(blobs.Outputs)}}
	if d.Bucket == nil { // what is in one is its server's to keep whole
		areas = append(areas,
			scrub.Area{Name: string(blobs.Public), Scrub: d.public.Scrub, Repair: repair(blobs.Public)},
			scrub.Area{Name: string(blobs.Outputs), Scrub: d.Outputs.large.Scrub, Repair: repair(blobs.Outputs)})
	}
	return scrub.New(scrub.Config{
		Areas: areas, Pace: d.cfg.Scrub, Pause: scrubPause, After: scrubAfter, Path: filepath.Join(d.cfg.Dir, "scrub.json"), Logger: d.cfg.Logger,
	})
}

func (d *Disk) expireUploads(ctx context.Context) error {
	for {
		if err := d.Uploads.Expire(time.Now().Add(-uploadKept)); err != nil {
			d.cfg.Logger.Warn("could not remove partial uploads; retrying in an hour", "error", err)
		}
		if !pace.Sleep(ctx, time.Hour) {
			return nil
		}
	}
}

// Use tells the bytes of the log and its snapshots, and those that are free on the disk;
// -1 where the system does not say.
func (d *Disk) Use() (log, free int64) {
	log, err := fsutil.Size(filepath.Join(d.cfg.Dir, "raft"))
	if err != nil {
		log = -1
	}
	if free, err = d.Free(); err != nil {
		free = -1
	}
	return log, free
}

// bucketSpare is how much room a bucket is taken to have, in bytes: it has no end, and costs money.
const bucketSpare = 1 << 40

// Spare is how many more bytes blobs may take.
func (d *Disk) Spare() (int64, error) {
	free, err := d.Free()
	if err != nil { // the system does not say
		free = math.MaxInt64 / 4
	}
	if d.Bucket != nil && free-d.Floor() > 1<<20 { // small outputs still need the disk
		return bucketSpare, nil
	}
	if d.cfg.Quota == 0 {
		return free - d.Floor(), nil
	}
	public, err := d.public.Usage(context.Background())
	large, err2 := d.Outputs.large.Usage(context.Background())
	fullest := max(public.Bytes, large.Bytes, d.Outputs.small.Usage().Bytes) // each store has the whole quota
	return min(free-d.Floor(), d.cfg.Quota-fullest), errors.Join(err, err2)
}

// View says how the disk and the blobs on it stand.
func (d *Disk) View(ctx context.Context) (protocol.StorageView, error) {
	v := protocol.StorageView{Reserve: d.Floor()}
	public, err := d.public.Usage(ctx)
	outputs, err2 := d.Outputs.large.Usage(ctx)
	free, err3 := d.Free()
	unfinished, err4 := d.Uploads.Usage()
	if err := errors.Join(err, err2, err3, err4); err != nil {
		return v, err
	}
	small := d.Outputs.small.Usage()
	v.Free = free
	v.Public = protocol.UsageView(public)
	v.Uploads = protocol.UsageView(unfinished)
	v.Outputs = protocol.UsageView{Blobs: outputs.Blobs + small.Blobs, Bytes: outputs.Bytes + small.Bytes, Quota: outputs.Quota + small.Quota}
	if d.Bucket != nil {
		v.Bucket = d.cfg.Bucket.Name()
	}
	v.Scrub = d.scrub.Report()
	return v, nil
}
