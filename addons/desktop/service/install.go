package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// RulesFunc returns the rules that a new service starts with.
type RulesFunc func(*plan.Machine) (plan.Rules, error)

// save writes the rules into a data directory, which it creates if necessary.
func (f RulesFunc) save(data string) error {
	if err := os.MkdirAll(data, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	here := machine.Here()
	r, err := f(here)
	if err != nil {
		return err
	}
	return rules.Save(manage.RulesFile(data), r, here)
}

// Install saves the rules, starts the service, and waits for the client to answer. If the service cannot be started,
// all changes are undone, except that a data directory with a log is kept. A service that starts but does not answer
// stays installed, so that its log can be read.
func (u *Unit) Install(ctx context.Context, ownRules RulesFunc) error {
	if u.pathErr != nil {
		return u.pathErr
	}
	if u.Installed() {
		return fmt.Errorf("the service is already installed (%s); to change how it starts, uninstall it first: sheaf client uninstall", u.Path)
	}
	if _, err := control.Ask(ctx, u.Data, nil); !errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("a client is already running in %s; the service will take over its unfinished tasks if you stop it first: sheaf client stop", u.Data)
	}
	if err := u.checkManager(ctx); err != nil {
		return err
	}
	made := &undoLog{keep: supervise.LogFile(u.Data)}
	if err := u.setUp(ctx, ownRules, made); err != nil {
		return errors.Join(err, made.undo())
	}
	if err := supervise.WaitForStart(ctx, u.Data); err != nil {
		return fmt.Errorf("the service was started, but the client is not responding (%w); check the service's log: %s. To remove the service: %s", err, u.Logs(), u.Command("uninstall"))
	}
	return nil
}

// setUp makes the installation's changes, and records in made how to undo them.
func (u *Unit) setUp(ctx context.Context, ownRules RulesFunc, made *undoLog) error {
	if err := errors.Join(made.record(u.Data), made.record(manage.RulesFile(u.Data))); err != nil {
		return err
	}
	err := ownRules.save(u.Data)
	if err == nil && u.System {
		err = u.setUpHome(ctx, made)
	}
	if err != nil {
		return err
	}
	return errors.Join(made.record(u.Path), u.register(ctx))
}

// Uninstall stops and removes the service. The client's keys and data are kept.
func (u *Unit) Uninstall(ctx context.Context) error {
	if !u.removable() {
		return cmp.Or(u.pathErr, fmt.Errorf("the service is not installed: %s does not exist", u.Path))
	}
	return u.unregister(ctx)
}

// undoLog holds the steps that undo a failed installation.
type undoLog struct {
	steps []func() error
	keep  string // a file that must survive, if it exists
}

// record notes how to restore a file or directory that is about to be written.
func (t *undoLog) record(path string) error {
	b, err := os.ReadFile(path)
	switch info, statErr := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		first := path // the topmost missing directory, since parents are created too
		for parent := filepath.Dir(first); parent != first; parent = filepath.Dir(first) {
			if _, err := os.Lstat(parent); err == nil {
				break
			}
			first = parent
		}
		t.steps = append(t.steps, func() error { return t.remove(first, path) })
	case statErr == nil && info.IsDir():
	case err != nil:
		return err
	default:
		t.steps = append(t.steps, func() error { return os.WriteFile(path, b, info.Mode().Perm()) })
	}
	return nil
}

// remove deletes the first of the paths that does not contain the file to keep.
func (t *undoLog) remove(paths ...string) error {
	for _, path := range paths {
		if _, contains := fsutil.Within(path, t.keep); !contains {
			return fsutil.RemoveAll(path)
		}
	}
	return nil
}

// undo reverts the recorded changes, newest first.
func (t *undoLog) undo() (all error) {
	for _, back := range slices.Backward(t.steps) {
		all = errors.Join(all, back())
	}
	return all
}
