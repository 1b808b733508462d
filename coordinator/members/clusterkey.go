package members

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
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
	key, err := readClusterKey(path)
	if err != nil {
		return nil, err
	}
	return peers.NewAuthority(key)
}

// EnsureClusterKey is like ReadClusterKey, but generates a key if the file does not exist.
func EnsureClusterKey(path string) (*peers.Authority, error) {
	authority, err := ReadClusterKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return authority, err
	}
	key, err := peers.NewKey()
	if err != nil {
		return nil, err
	}
	der, err := peers.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if err := writeKey(path, der); err != nil {
		return nil, err
	}
	return peers.NewAuthority(key)
}

func readClusterKey(path string) (*ecdsa.PrivateKey, error) {
	b, err := readBounded(path, maxKeyFile)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(b)
	if err != nil {
		text = b // parseKey says what is expected
	}
	key, err := parseKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; specify the %s file from an old coordinator's data directory, or from sheaf operator keygen", path, err, ClusterKeyFile)
	}
	return key, nil
}

// AuthorityForClients is the cluster's authority as clients know it.
func (id *Identity) AuthorityForClients() (*peers.Authority, error) {
	a, err := id.CertificateAuthority()
	if err != nil {
		return nil, err
	}
	return a.Endorsed(id.Endorsement)
}
