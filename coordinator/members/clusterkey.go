package members

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/coordinator/peers"
)

// ClusterKeyFile is the file of a data folder with the key of the authority that clients know the cluster by. The node
// does not read it: it is there to be kept elsewhere, for a restore.
const ClusterKeyFile = "cluster.key"

// KeepClusterKey writes that file, if it is missing. Nodes of a restored cluster that the key vouches for do not have
// the key.
func (id *Identity) KeepClusterKey(dir string) error {
	path := filepath.Join(dir, ClusterKeyFile)
	if _, err := os.Stat(path); len(id.Endorsement) > 0 || !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return writeKey(path, id.Authority)
}

// ReadClusterKey reads a copy of that file.
func ReadClusterKey(path string) (*peers.Authority, error) {
	b, err := readBounded(path, maxKeyFile)
	if err != nil {
		return nil, err
	}
	key, err := parseKey(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; specify the %s file from an old coordinator's data directory", path, err, ClusterKeyFile)
	}
	return peers.NewAuthority(key)
}

// AuthorityForClients is the cluster's authority as clients know it.
func (id *Identity) AuthorityForClients() (*peers.Authority, error) {
	a, err := id.CertificateAuthority()
	if err != nil {
		return nil, err
	}
	return a.Endorsed(id.Endorsement)
}
