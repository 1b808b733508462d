package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

// pruneEvery is how often a mirror asks what the cluster has deleted.
const pruneEvery = time.Hour

// Run prunes now and every hour, until ctx ends. It must have returned before Close.
func (m *Mirror) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if err := m.Prune(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("could not ask the cluster which blobs it has deleted; retrying in an hour", "error", err)
		}
		pace.Sleep(ctx, pruneEvery)
	}
}

// Prune deletes the blobs that the cluster has deleted, such as those of forgotten jobs. A coordinator may lack one that
// its peers have: that is fetched again when somebody asks for it.
func (m *Mirror) Prune(ctx context.Context) error {
	m.mu.Lock()
	here := slices.Collect(maps.Keys(m.used))
	m.mu.Unlock()
	for _, d := range here {
		view := protocol.HeldView{Held: true} // what does not say no deletes nothing
		if err := m.cfg.Source.GetSmallJSON(ctx, protocol.HeldPath(d), &view); err != nil {
			return fmt.Errorf("blob %s: %w", d.Short(), err)
		}
		if view.Held {
			continue
		}
		m.mu.Lock()
		delete(m.used, d)
		m.mu.Unlock()
		if err := m.store.Delete(ctx, d); err != nil {
			return err
		}
	}
	return m.trimUnfinished()
}
