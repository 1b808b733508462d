package virtual

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"

	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/sweep"
	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/task"
)

// Cluster is the real coordinator without its log: what is proposed is applied at
// once. The leader's rounds run on it (sweep.Node).
type Cluster struct {
	State   *state.State
	Disk    Disk
	Archive *archive.Archive
	Sweeper *sweep.Sweeper
	clock   func() task.Millis
	keys    uint64 // made so far
	one     [1]state.Command
}

// New makes a cluster that knows nothing yet, with the clock that it goes by.
func New(clock func() task.Millis) (*Cluster, error) {
	blobs, err := memory.New(memory.Config{})
	if err != nil {
		return nil, err
	}
	c := &Cluster{State: state.New(), Disk: Disk{blobs}, clock: clock}
	c.Archive = archive.New(c, c.Disk, c.Disk)
	c.Sweeper = sweep.New(c, c.Disk, c.Disk, c.Archive, nil, slog.New(slog.DiscardHandler))
	return c, nil
}

// Apply carries out one command as an entry of its own. A refusal is an error: a
// simulation asks for nothing that may be refused.
func (c *Cluster) Apply(command state.Command) (state.Result, error) {
	c.one[0] = command
	r := c.State.Apply(c.clock(), c.one[:])[0]
	if r.Answer.Error != nil {
		return r, fmt.Errorf("%T was refused: %w", command, r.Answer.Error)
	}
	return r, nil
}

// Key is a key that nobody had before.
func (c *Cluster) Key() (k task.Key) {
	c.keys++
	binary.BigEndian.PutUint64(k[:], Mix(c.keys))
	binary.BigEndian.PutUint64(k[8:], c.keys)
	return k
}

// View lets the rounds read the state.
func (c *Cluster) View(fn func(*state.State)) { fn(c.State) }

// Changed is not asked for: rounds are run one by one.
func (c *Cluster) Changed() <-chan struct{} { return nil }

// ProposeSoon applies a command at once.
func (c *Cluster) ProposeSoon(_ context.Context, command state.Command) (state.Result, error) {
	return c.Apply(command)
}

// Now is cluster time.
func (c *Cluster) Now() task.Millis { return c.clock() }
