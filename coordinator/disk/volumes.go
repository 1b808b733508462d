package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
)

// tendVolumes lets large outputs share volumes, and frees the space of deleted outputs, until ctx ends.
func (o *Outputs) tendVolumes(ctx context.Context, log *slog.Logger) error {
	tick := time.NewTicker(forgetEvery)
	defer tick.Stop()
	for decided := o.bucket != nil; ; {
		var err error
		if !decided {
			err = o.enableVolumes(ctx, log)
			decided = err == nil
		}
		err = errors.Join(err, o.maintain(ctx))
		if failure := o.onDisk.disk.Err(); failure != nil {
			return fmt.Errorf("volumes of outputs: %w", failure)
		}
		if err != nil && ctx.Err() == nil {
			log.Debug("volumes of outputs could not be written; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// enableVolumes enables volumes, unless the file system cannot have them.
func (o *Outputs) enableVolumes(ctx context.Context, log *slog.Logger) error {
	return o.onDisk.write(ctx, "the output format version", func(*diskwatch.Write) error {
		err := o.large.EnableVolumes(ctx)
		if errors.Is(err, errors.ErrUnsupported) {
			log.Info("this file system cannot punch holes into files, so every output over 64 KiB gets a file of its own, which is slower")
			return nil
		}
		return err
	})
}

func (o *Outputs) maintain(ctx context.Context) (err error) {
	for more := true; more && err == nil; {
		err = o.onDisk.write(ctx, "the volume tables", func(*diskwatch.Write) (err error) {
			more, err = o.large.Maintain(ctx)
			return err
		})
	}
	return err
}
