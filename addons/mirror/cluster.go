package mirror

import (
	"context"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/task"
)

// Cluster is the Source that reads from a cluster. Downloads are spread over all its members.
type Cluster struct {
	*remote.Remote
	downloader *remote.Downloader
}

// NewCluster returns a Source that reads through r.
func NewCluster(r *remote.Remote) Cluster { return Cluster{r, remote.NewDownloader(r)} }

func (c Cluster) Size(ctx context.Context, blob task.Digest) (int64, error) {
	return c.downloader.FromCoordinators(blob).Size(ctx)
}

func (c Cluster) Fetch(ctx context.Context, blob task.Digest, offset, length int64, w io.Writer) error {
	return c.downloader.FromCoordinators(blob).Fetch(ctx, offset, length, w)
}

// FollowMembers keeps the list of members current, until ctx ends.
func (c Cluster) FollowMembers(ctx context.Context) {
	for pace.Sleep(ctx, 5*time.Minute) {
		_, _ = c.Cluster(ctx) // on failure the last list stays
	}
}
