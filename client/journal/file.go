//go:build !js

package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// What a journal is kept in.
type (
	database    = bolt.DB
	transaction = bolt.Tx
)

const lockWait = time.Second // how long Open waits for another program that has the journal

// Open opens the journal at path, or makes it; its folder must exist.
func Open(path string) (*Journal, error) {
	j := &Journal{path: path}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && info.Mode().IsRegular() && info.Size() == 0: // some file systems leave it empty after a power cut
		err = create(path)
	case err == nil && !info.Mode().IsRegular():
		err = fmt.Errorf("%w: not a regular file", ErrDamaged)
	}
	if err != nil {
		return nil, j.named(err)
	}
	if err := j.inspect(); err != nil {
		return nil, err
	}
	if err := j.open(false); err != nil {
		return nil, err
	}
	return j, nil
}

// Close gives the file back. Calling it again does nothing.
func (j *Journal) Close() error { return j.db.Close() }

// create makes an empty journal under another name first, so that the file at path is always whole.
func create(path string) error {
	unfinished := path + ".new"
	if err := fsutil.RemoveIfExists(unfinished); err != nil {
		return err
	}
	db, err := bolt.Open(unfinished, 0o600, options(false))
	if err != nil {
		return err
	}
	if err := errors.Join(db.Update(layOut), db.Close()); err != nil {
		return err
	}
	if err := fsutil.RenameNew(unfinished, path); err != nil {
		return err
	}
	return fsutil.SyncDir(filepath.Dir(path))
}

func options(readOnly bool) *bolt.Options {
	return &bolt.Options{
		Timeout: lockWait, ReadOnly: readOnly, NoStatistics: true,
		FreelistType: bolt.FreelistMapType, NoFreelistSync: true,
	}
}

func (j *Journal) inspect() error {
	if err := j.open(true); err != nil {
		return err
	}
	err := j.view(func(tx *transaction) error {
		if err := checkPages(j.path); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if err := checkSchema(tx); err != nil {
			return err
		}
		_, err := read(tx)
		return err
	})
	return errors.Join(err, j.db.Close())
}

// open opens the database. bbolt panics where pages of it cannot be.
func (j *Journal) open(readOnly bool) (err error) {
	defer j.guard(&err)()
	err = fsutil.AwaitScan(func() (err error) {
		j.db, err = bolt.Open(j.path, 0o600, options(readOnly))
		return err
	})
	var path *fs.PathError
	var number syscall.Errno
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%w by another process on this machine; stop that process, or use a different data directory", ErrInUse)
	case err != nil && !errors.As(err, &path) && !errors.As(err, &number): // not the system's error, so bbolt's about the file
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

func (j *Journal) view(fn func(*transaction) error) (err error) {
	defer j.guard(&err)()
	return j.db.View(fn)
}

func (j *Journal) write(fn func(*transaction) error) (err error) {
	defer j.guard(&err)()
	return j.db.Update(fn)
}

// guard turns panics and faults of bbolt over a damaged file into errors that name the file. Defer what it returns.
func (j *Journal) guard(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if r := recover(); r != nil {
			*err = fmt.Errorf("%w: %v", ErrDamaged, r)
		}
		*err = j.named(*err)
	}
}
