package publisher

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// A local run moves outdated jobs from steps/ to earlier/, where they stay until their owner deletes them. Changing a step
// therefore costs no results, and steps/ never mixes two versions of a chain.

// EarlierDir returns the directory with the jobs that were set aside.
func (f *ChainFolder) EarlierDir() string { return filepath.Join(f.Dir, earlierName) }

// EarlierJobs returns the number of jobs that were set aside.
func (f *ChainFolder) EarlierJobs() int { return len(f.earlierJobs()) }

func (f *ChainFolder) earlierJobs() (dirs []string) {
	entries, _ := os.ReadDir(f.EarlierDir()) // it is usually missing
	for _, e := range entries {
		if !fsutil.IsLitter(e.Name()) {
			dirs = append(dirs, filepath.Join(f.EarlierDir(), e.Name()))
		}
	}
	return dirs
}

// earlierJobDir returns where the job in dir is set aside, given the digest of its specification.
func (f *ChainFolder) earlierJobDir(dir string, spec task.Digest) string {
	const separator = string(filepath.Separator)
	name := strings.TrimPrefix(dir, filepath.Join(f.Dir, stepsName)+separator)
	return filepath.Join(f.EarlierDir(), strings.ReplaceAll(name, separator, "-")+"-"+spec.Short())
}

// Restore moves a job that was set aside back to dir, if usable accepts its directory, and reports whether it did. spec
// is the digest of the job's specification.
func (f *ChainFolder) Restore(dir string, spec task.Digest, usable func(dir string) bool) (bool, error) {
	from := f.earlierJobDir(dir, spec)
	if !usable(from) {
		return false, nil
	}
	if err := f.SetAside(dir, spec); err != nil {
		return false, err
	}
	return true, f.move(from, dir)
}

// SetAside moves the job in dir, or all rounds of the step in dir, to EarlierDir. It deletes a job that is unreadable,
// or whose specification has the digest next, since the same job is about to replace it.
func (f *ChainFolder) SetAside(dir string, next task.Digest) error {
	rounds, err := roundsIn(dir)
	if err != nil {
		return err
	}
	for _, round := range rounds {
		if err := f.SetAside(round, task.Digest{}); err != nil {
			return err
		}
	}
	m, damaged, err := manifestIn(dir)
	if damaged != nil || err != nil || !m.Finished || m.SpecDigest == next {
		return os.RemoveAll(dir)
	}
	return f.move(dir, f.earlierJobDir(dir, m.SpecDigest))
}

// SetAsideUnused sets aside all jobs that the manifest does not list.
func (f *ChainFolder) SetAsideUnused() error {
	for _, name := range f.strays(f.writing.root) {
		if err := f.SetAside(filepath.Join(f.Dir, filepath.FromSlash(name)), task.Digest{}); err != nil {
			return err
		}
	}
	return nil
}

// DiscardEarlier deletes the jobs that were set aside.
func (f *ChainFolder) DiscardEarlier() error {
	for _, dir := range f.earlierJobs() {
		if err := f.Discard(dir); err != nil {
			return err
		}
	}
	return os.RemoveAll(f.EarlierDir())
}

func (f *ChainFolder) move(from, to string) error {
	if err := f.Discard(to); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	return fsutil.Rename(from, to)
}
