package steer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// A client in setup has no cluster, and therefore no agent. It holds the data directory's lock in the agent's place,
// until a control.Join names its first cluster.

// InSetup reports whether the client is waiting for its owner to choose a cluster.
func (c *Client) InSetup() bool {
	c.at.Lock()
	defer c.at.Unlock()
	return c.unlock != nil
}

// openOrWait opens the first cluster's agent, or enters setup if the journal names no coordinator.
func (c *Client) openOrWait() error {
	if err := errors.Join(c.Config.Validate(), c.lock()); err != nil {
		return errors.Join(err, c.release())
	}
	stored, err := StoredState(c.Config.Dir)
	if err != nil {
		return errors.Join(err, c.release())
	}
	if len(stored.Members) == 0 {
		return nil
	}
	if err := c.release(); err != nil {
		return err
	}
	return c.open(c.all[0])
}

// endSetup opens the agent of the first cluster. If that fails, the client stays in setup.
func (c *Client) endSetup(join *control.Join) error {
	c.at.Lock()
	defer c.at.Unlock()
	defer c.nudge()
	err := c.remember(journal.Choice{URL: join.URL, Cluster: join.ID}, protocol.Member{URL: join.URL})
	if err != nil {
		return err
	}
	c.Config.URLs, c.Config.Cluster = []string{join.URL}, join.ID
	if err = c.release(); err == nil {
		err = c.open(c.all[0])
	}
	if err == nil {
		return nil
	}
	if lost := c.lock(); lost != nil {
		c.all[0].wrong = lost // Run returns this
		return err
	}
	return errors.Join(err, c.remember(journal.Choice{}))
}

// remember records the outcome of setup. A journal with members marks setup as finished.
func (c *Client) remember(choice journal.Choice, members ...protocol.Member) error {
	return withJournal(c.Config.Dir, func(j *journal.Journal) error {
		if err := j.SetChoice(choice); err != nil {
			return err
		}
		return j.SetMembers(members)
	})
}

// awaitCluster waits until setup is over, and reports whether there is an agent to run.
func (c *Client) awaitCluster(ctx context.Context) bool {
	for c.InSetup() {
		if c.Current().Finishing {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-c.changed:
		}
	}
	c.at.Lock()
	defer c.at.Unlock()
	return c.all[0].agent != nil
}

func (c *Client) lock() error {
	unlock, err := fsutil.Lock(filepath.Join(c.Config.Dir, "lock"))
	if errors.Is(err, fsutil.ErrLocked) {
		return fmt.Errorf("%w: %w; to see the client that is already running: sheaf client open", client.ErrInUse, err)
	}
	if err == nil {
		c.unlock = unlock
	}
	return err
}

func (c *Client) release() error {
	unlock := c.unlock
	if unlock == nil {
		return nil
	}
	c.unlock = nil
	return unlock()
}

func journalFile(dir string) string { return filepath.Join(dir, "journal.db") }

func withJournal(dir string, use func(*journal.Journal) error) error {
	j, err := journal.Open(journalFile(dir))
	if err != nil {
		return err
	}
	return errors.Join(use(j), j.Close())
}

// StoredState reads a journal without creating it.
func StoredState(dir string) (stored journal.State, err error) {
	if fsutil.Exists(journalFile(dir)) {
		err = withJournal(dir, func(j *journal.Journal) error {
			stored, err = j.State()
			return err
		})
	}
	return stored, err
}
