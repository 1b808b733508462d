package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/segments"
)

// Bucket is where a cluster that uses an S3 server keeps its blobs: all public ones, and large outputs. Small outputs
// stay in the nodes' segments: each of them would be a request.
type Bucket struct{ Public, Outputs storage.BucketStore }

// InBucket reports whether a blob is in the bucket of a cluster that has one.
func InBucket(area blobs.Area, size int64) bool {
	return area == blobs.Public || size > segments.MaxBlobSize
}

// BucketFile notes which bucket a node's blobs are in.
const BucketFile = "bucket"

// BucketOf says which bucket the blobs of a node with that data folder are in; "" where they are in the folder itself.
func BucketOf(folder string) (string, error) {
	b, err := os.ReadFile(filepath.Join(folder, BucketFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// openBucket opens the bucket that the configuration names; nil if it names none. A node whose blobs are elsewhere is
// refused: it would look for them in vain. A server that does not answer is no reason not to start: what needs no blob
// goes on.
func (d *Disk) openBucket(ctx context.Context) (*Bucket, error) {
	before, err := BucketOf(d.cfg.Dir)
	if err != nil {
		return nil, err
	}
	now := ""
	if d.cfg.Bucket != nil {
		now = d.cfg.Bucket.Name()
	}
	switch {
	case before == now:
	case before != "":
		return nil, fmt.Errorf("data directory %s stores its blobs in %s; specify the same --s3-endpoint and --s3-bucket as before", d.cfg.Dir, before)
	default:
		u, err := d.public.Usage(ctx)
		if err != nil {
			return nil, err
		}
		if u.Blobs > 0 {
			return nil, fmt.Errorf("data directory %s already contains %d blobs, which would be missing from %s; a bucket can only be chosen when the cluster is created", d.cfg.Dir, u.Blobs, now)
		}
		if err := fsutil.WriteFileAtomic(filepath.Join(d.cfg.Dir, BucketFile), []byte(now+"\n"), 0o600); err != nil {
			return nil, err
		}
	}
	if d.cfg.Bucket == nil {
		return nil, nil
	}
	open := func(area blobs.Area) (storage.BucketStore, error) {
		// Clusters that share a bucket do not share blobs.
		return d.cfg.Bucket.Open(d.cfg.Cluster.String() + "/" + string(area))
	}
	public, err := open(blobs.Public)
	if err != nil {
		return nil, err
	}
	outputs, err := open(blobs.Outputs)
	if err != nil {
		return nil, err
	}
	if err := public.Check(ctx); err != nil {
		d.cfg.Logger.Warn("the blob store is unreachable; uploads and downloads will fail until it is back", "error", err)
	}
	return &Bucket{public, outputs}, nil
}
