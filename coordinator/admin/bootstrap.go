package admin

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Bootstrap returns the configuration of a new cluster. It stores the first operator key in the node's data directory. If publishers is empty, anyone may publish.
func Bootstrap(dir string, publishers []task.Key) (*members.Bootstrap, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	key, _, err := identity.LoadOrCreate(filepath.Join(dir, "operator.key"), identity.Account, rand.Reader)
	if err != nil {
		return nil, err
	}
	return &members.Bootstrap{Operator: protocol.PublicKey(key), Anyone: len(publishers) == 0, Publishers: publishers}, nil
}
