package disk

import (
	"context"
	"log/slog"

	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/reserve"
)

// OpenOutputs opens the outputs of a folder, large ones in a bucket if there is one.
func OpenOutputs(ctx context.Context, dir string, clock *collect.Clock, bucket storage.Blobs) (*Outputs, error) {
	d := &Disk{cfg: Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, Disk: reserve.NewDisk(0, nil), Clock: clock, Watch: diskwatch.New()}
	return d.openOutputs(ctx, bucket)
}

// EnableVolumes is enableVolumes.
func (o *Outputs) EnableVolumes(ctx context.Context) error {
	return o.enableVolumes(ctx, slog.New(slog.DiscardHandler))
}

// ForgetSealed is forgetSealed.
func (o *Outputs) ForgetSealed(ctx context.Context, node Node) error {
	return o.forgetSealed(ctx, node)
}
