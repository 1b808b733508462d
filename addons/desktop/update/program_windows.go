package update

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// swap needs two steps: a running program can be renamed, but not replaced. A crash in between leaves it renamed, which
// Recover repairs.
func (p Program) swap() error {
	old := p.Before()
	p.removeOld()
	if fsutil.Exists(old) { // a process from before the previous update still runs from it
		if err := fsutil.Rename(old, old+"."+rand.Text()); err != nil {
			return err
		}
	}
	// Wait for a virus scanner now, and not while the program is missing.
	err := fsutil.RenameNew(p.staged(), p.staged())
	if fsutil.IsBusy(err) {
		return err
	}
	if err := fsutil.Rename(p.path, old); err != nil {
		return err
	}
	if err := fsutil.RenameNew(p.staged(), p.path); err != nil {
		return errors.Join(err, fsutil.RenameNew(old, p.path))
	}
	return nil
}

// removeOld deletes the earlier versions that are no longer running. The next update tries the others again.
func (p Program) removeOld() {
	dir, old := filepath.Split(p.Before())
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), old) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Recover puts the previous version back if an interrupted update left no program at path.
func Recover(path string) error {
	old := Program{path}.Before()
	if fsutil.Exists(path) || !fsutil.Exists(old) {
		return nil
	}
	return fsutil.Rename(old, path)
}

func sameOwner(string, fs.FileInfo) error { return nil }

// Restart continues as the program that is at the path now, and returns only if that cannot be started. Windows cannot
// replace a process, so a supervised client asks its supervisor. Any other client stays behind as the new version's
// parent, so that its terminal keeps waiting, and Ctrl-C keeps working.
func (p Program) Restart(ctx context.Context, args []string) error {
	code := supervise.ExitRestart
	for code == supervise.ExitRestart && !supervise.Supervised() {
		debug.FreeOSMemory()
		cmd := exec.Command(p.path, args...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		err := supervise.RunChild(ctx, cmd)
		if cmd.ProcessState == nil {
			return err
		}
		code = cmd.ProcessState.ExitCode()
	}
	os.Exit(code)
	return nil
}

// stopper returns a function that asks a client to stop.
func stopper(cmd *exec.Cmd) (stop func() error, err error) { return supervise.Attach(cmd) }
