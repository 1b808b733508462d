package supervise

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// StandIn takes the place of a supervisor while a client tests an update. That client has released its data directory,
// so Stop and Start would otherwise not find it.
type StandIn struct{ claimed *Supervisor }

// NewStandIn must be called before the client releases dir, and be followed by Do. It has no effect if the client has a
// real supervisor.
func NewStandIn(ctx context.Context, dir string) StandIn {
	s, _ := Client{Dir: dir}.Claim(ctx) // no failure is a reason to give up the update
	return StandIn{s}
}

// Do calls work with a context that Stop cancels. It reports whether the client should exit instead of restarting.
func (in StandIn) Do(ctx context.Context, work func(context.Context)) (stopped bool) {
	s := in.claimed
	if s == nil {
		work(ctx)
		return ctx.Err() != nil
	}
	defer s.release()
	ctx, stop := s.untilDismissed(ctx)
	defer stop()
	work(ctx)
	return ctx.Err() != nil || s.dismissed()
}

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
