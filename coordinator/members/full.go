package members

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// A leader must store sheaves and packs, so one with a full disk would stop every job. The gap between these limits
// keeps the leadership from going back and forth.
const (
	leaderIsFull  = 16 << 20  // bytes that blobs may still take
	successorRoom = 256 << 20 // likewise
)

// spare returns how many more bytes blobs may take on this node, and false if that is not known.
func (m *Members) spare() (int64, bool) {
	if m.cfg.Spare == nil {
		return 0, false
	}
	spare, err := m.cfg.Spare()
	return spare, err == nil
}

// yieldWhenFull hands the leadership to a node with room whenever this node's disk is full, until ctx ends.
func (m *Members) yieldWhenFull(ctx context.Context) error {
	return pace.Every(ctx, askEvery, func() error {
		if spare, known := m.spare(); !known || spare >= leaderIsFull {
			return nil
		}
		to, ok := m.roomiest()
		if !ok {
			return nil
		}
		m.log.Warn("this coordinator's disk is full, so it is transferring leadership; free up disk space", "to", to)
		if err := m.node.Transfer(to); err != nil {
			m.log.Warn("could not transfer leadership; retrying", "error", err)
		}
		return nil
	})
}

// roomiest returns the ready voter with the most room, and false if none has enough to lead.
func (m *Members) roomiest() (best task.NodeID, ok bool) {
	most := int64(successorRoom)
	for _, p := range m.all() {
		last := m.answers.of(p.Node)
		v := last.standing.Vitals
		if p.Node == m.id.Node || p.Joining || p.Leaving || p.Removed || !last.counts() || v == nil || v.NotReady != "" {
			continue
		}
		if v.Spare >= most {
			best, most, ok = p.Node, v.Spare, true
		}
	}
	return best, ok
}
