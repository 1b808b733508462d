package supervise

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// BeforeUpgrade stops the client for an installer, and notes whether it was running.
func (c Client) BeforeUpgrade(ctx context.Context) error {
	discard(c.Dir, resumeName)
	found, err := Stop(ctx, c.Dir)
	if !found {
		return err
	}
	return errors.Join(err, mark(c.Dir, resumeName))
}

// AfterUpgrade starts the client again if BeforeUpgrade stopped it. A client that its owner had stopped stays stopped.
func (c Client) AfterUpgrade() error {
	err := os.Remove(filepath.Join(c.Dir, resumeName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, c.Launch())
}
