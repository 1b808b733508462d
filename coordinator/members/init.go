package members

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// initLifetime is how long a request counts, in case Init was killed before it could withdraw it.
const initLifetime = 5 * time.Minute

// initFile holds the first operator's public key while Init runs.
func initFile(dir string) string { return filepath.Join(dir, ".init") }

func withdrawInit(dir string) error { return fsutil.RemoveIfExists(initFile(dir)) }

// initRequest returns the operator for whom Init is asking to create a cluster, if it is.
func initRequest(dir string) (operator task.Key, ok bool) {
	info, err := os.Stat(initFile(dir))
	if err != nil || time.Since(info.ModTime()) > initLifetime {
		return operator, false
	}
	b, err := readBounded(initFile(dir), maxKeyFile)
	if err == nil {
		err = operator.UnmarshalText(b)
	}
	return operator, err == nil
}

// Init asks the node of a Group that is waiting in dir to create the cluster, and returns the node's identity once it
// runs. Repeating the call on that node changes nothing.
func Init(ctx context.Context, dir string, operator task.Key) (_ Identity, err error) {
	notWaiting := fmt.Errorf("no coordinator is waiting in %s; start one with --peers and --cluster-key, and check its log", dir)
	for !fsutil.Exists(keyFile(dir)) { // the node may still be starting
		if !pace.Sleep(ctx, 100*time.Millisecond) {
			return Identity{}, notWaiting
		}
	}
	if err := fsutil.WriteFileAtomic(initFile(dir), []byte(operator.String()), 0o600); err != nil {
		return Identity{}, err
	}
	defer func() { err = errors.Join(err, withdrawInit(dir)) }()
	for {
		id, err := ReadIdentity(dir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			if !fsutil.Exists(initFile(dir)) {
				return Identity{}, errors.New("no cluster was created, because another coordinator already has one; see this node's log")
			}
		case err != nil:
			return Identity{}, err
		case id.Bootstrap == nil || id.Bootstrap.Operator != operator:
			return Identity{}, fmt.Errorf("this node is already a member of cluster %s; nothing was changed", id.Cluster)
		case id.Begun:
			return id, nil
		default:
			notWaiting = fmt.Errorf("cluster %s was created, but its first node has not started; check the node's log", id.Cluster)
		}
		if !pace.Sleep(ctx, 100*time.Millisecond) {
			return Identity{}, notWaiting
		}
	}
}
