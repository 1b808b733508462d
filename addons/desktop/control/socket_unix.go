//go:build unix

package control

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

const temporary = "/tmp" // the same for all sessions, whatever TMPDIR says

// foreignAdvice follows ErrForeign, and is followed by the data directory.
const foreignAdvice = "only that user or an administrator can control it. Try: sudo sheaf client status --data"

const socketName = "control.sock" // the socket's name in the data folder

const longestPath = 100 // how long the path of a socket may be on every system, in bytes

// socketOf is where the socket of a data folder is: in it, or, where that path is too long, in a folder of its owner's
// that does not depend on the environment.
func socketOf(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, socketName)
	if len(path) <= longestPath {
		return path, nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	owner := ownerOf(info)
	own := filepath.Join(temporary, fmt.Sprintf("sheaf-%d", owner))
	info, err = os.Lstat(own)
	if err == nil && (!info.IsDir() || info.Mode().Perm() != 0o700 || ownerOf(info) != owner && ownerOf(info) != 0) {
		return "", fmt.Errorf("%s is not a private directory of the client's user", own)
	}
	return filepath.Join(own, fmt.Sprintf("%x.sock", sha256.Sum256([]byte(dir)))[:24]), nil
}

// Listen opens the socket of a data folder whose lock the caller holds. Who asks from now on waits for Serve.
func Listen(dir string) (net.Listener, error) {
	path, err := socketOf(dir)
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if path, err = socketOf(dir); err != nil { // somebody else may have made that folder just now
		return nil, err
	}
	if err := fsutil.RemoveIfExists(path); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return ownersOnly{listener}, nil
}

// ownersOnly closes connections of other users, in case somebody has changed the socket's mode.
type ownersOnly struct{ net.Listener }

func (l ownersOnly) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if uid, known := userOf(c); !known || uid == os.Getuid() || uid == 0 {
			return c, nil
		}
		_ = c.Close()
	}
}

// dial connects to the client of a data directory. The client must run as the directory's owner or as root, as far as
// the system tells.
func dial(ctx context.Context, dir string) (net.Conn, error) {
	path, err := socketOf(dir)
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(dir); err == nil {
		if client, known := userOf(c); !known || client == ownerOf(info) || client == 0 {
			return c, nil
		}
	}
	return nil, errors.Join(fmt.Errorf("the process listening on %s does not belong to the owner of %s", path, dir), c.Close())
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
