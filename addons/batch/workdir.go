package batch

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

// medium is what a file system stores its files on, from the best for a work directory to the worst.
type medium int

const (
	onDisk   medium = iota
	inMemory        // files count against the allocation's memory
	onNetwork
)

// workDir is a run's temporary directory. Its lock is held for as long as the run lives.
type workDir struct {
	root   string
	unlock func() error
}

const lockName = "batch.lock"

// data returns the client's data directory.
func (w workDir) data() string { return filepath.Join(w.root, "data") }

// workParents returns the places for a work directory, the best first.
func workParents(env environment) []string {
	chosen := []string{env("SLURM_TMPDIR"), env("TMPDIR")}
	all := append(slices.Clone(chosen), os.TempDir())
	if runtime.GOOS != "windows" {
		all = append(all, "/tmp", "/var/tmp")
	}
	all = slices.DeleteFunc(all, func(dir string) bool { return !fsutil.Exists(dir) })
	rank := func(dir string) medium {
		m := mediumOf(dir)
		if m == inMemory && slices.Contains(chosen, dir) {
			return onDisk
		}
		return m
	}
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return append(all, userdir.Work("allocations"))
}

// newWorkDir creates a work directory in the first parent that allows it.
func newWorkDir(parents []string) (workDir, error) {
	var first error
	for _, parent := range parents {
		w, err := newWorkDirIn(parent)
		if err == nil {
			return w, nil
		}
		first = cmp.Or(first, err)
	}
	return workDir{}, fmt.Errorf("cannot create a temporary directory (see --data): %w", first)
}

func newWorkDirIn(parent string) (w workDir, err error) {
	parent, err = filepath.Abs(parent)
	if err != nil {
		return w, err
	}
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return w, err
	}
	removeLeftovers(parent)
	w.root, err = os.MkdirTemp(parent, ownPrefix())
	if err != nil {
		return w, err
	}
	w.unlock, err = fsutil.Lock(filepath.Join(w.root, lockName))
	if err != nil {
		return w, errors.Join(err, os.RemoveAll(w.root))
	}
	return w, nil
}

// ownPrefix starts the names of this machine's work directories. Other machines' directories are never removed, since a
// network file system may not show their locks.
func ownPrefix() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("sheaf-batch-%.12s-", task.Sum([]byte(host)))
}

// removeLeftovers removes the directories of this user's runs that were killed on this machine.
func removeLeftovers(parent string) {
	entries, _ := os.ReadDir(parent)
	prefix := ownPrefix()
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		w := workDir{root: filepath.Join(parent, e.Name())}
		info, err := e.Info()
		if err != nil || !isMine(info) || !fsutil.Exists(w.data()) { // a run takes its lock before it creates any data
			continue
		}
		w.unlock, err = fsutil.Lock(filepath.Join(w.root, lockName))
		if err == nil {
			_ = w.remove() // the next run tries again
		}
	}
}

// remove deletes the directory. The lock is released before its file is deleted, as Windows and NFS require.
func (w workDir) remove() error {
	return errors.Join(os.RemoveAll(w.data()), w.unlock(), os.RemoveAll(w.root))
}
