package update

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// swap needs two steps: a running program can be renamed, but not replaced. A crash in between leaves it renamed.
func (p Program) swap() error {
	old := p.Before()
	if err := fsutil.RemoveIfExists(old); err != nil {
		return err
	}
	if err := os.Rename(p.path, old); err != nil {
		return err
	}
	if err := os.Rename(p.staged(), p.path); err != nil {
		return errors.Join(err, os.Rename(old, p.path))
	}
	return nil
}

func sameOwner(string, fs.FileInfo) error { return nil }

// Restart ends this process with an error, so that the service manager starts the new program.
func (p Program) Restart([]string) error {
	return errors.New("the client must be restarted after an update attempt; run: sheaf client")
}

// stop ends a process. What a client has accepted is kept.
func stop(cmd *exec.Cmd) error { return cmd.Process.Kill() }
