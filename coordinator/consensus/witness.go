package consensus

import (
	"context"
	"errors"

	"github.com/sheafgrid/sheaf/task"
)

// Testimony is what a node tells another that asks: what that one cannot know from its own clock and disk.
type Testimony struct {
	Wall int64 `json:"wall_ms"` // by its wall clock, since 1970
}

// Witnesses asks another node, at the address that the log has for it, for its Testimony. It returns when ctx ends.
type Witnesses func(ctx context.Context, node task.NodeID, address string) (Testimony, error)

// Testify is what this node tells another. It needs neither a leader nor the state.
func (n *Node) Testify() Testimony { return Testimony{Wall: n.cfg.Wall().UnixMilli()} }

func (n *Node) ask(ctx context.Context, node task.NodeID, address string) (Testimony, error) {
	switch {
	case node == n.cfg.Node:
		return n.Testify(), nil
	case n.cfg.Witnesses == nil:
		return Testimony{}, errors.ErrUnsupported
	}
	return n.cfg.Witnesses(ctx, node, address)
}
