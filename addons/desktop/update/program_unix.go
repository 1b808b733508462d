//go:build !windows

package update

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// swap is one step: at every moment the path holds one of the two.
func (p Program) swap() error {
	if err := p.keep(); err != nil {
		return err
	}
	return os.Rename(p.staged(), p.path)
}

func (p Program) keep() error {
	old := p.Before()
	if err := fsutil.RemoveIfExists(old); err != nil {
		return err
	}
	if os.Link(p.path, old) == nil {
		return nil
	}
	b, err := os.ReadFile(p.path) // the file system has no hard links
	if err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(old, b, 0o755)
}

// sameOwner gives a file that root has made to whom the program belongs.
func sameOwner(path string, info fs.FileInfo) error {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Getuid() != 0 {
		return nil
	}
	return os.Chown(path, int(s.Uid), int(s.Gid))
}

// Restart turns this process into what is at the path now. It keeps its number, so that nobody notices.
func (p Program) Restart(_ context.Context, args []string) error {
	return syscall.Exec(p.path, append([]string{p.path}, args...), os.Environ())
}

// stopper returns a function that asks a client to stop.
func stopper(cmd *exec.Cmd) (stop func() error, err error) {
	return func() error { return cmd.Process.Signal(syscall.SIGTERM) }, nil
}
