// Package folder is the directory of a store of blobs (storage/dir, storage/segments): its files, its lock, and who may
// still use it.
package folder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
)

// LockName is the file that is locked while a process has a store open.
const LockName = "lock"

// Disk is what a store asks of its directory. Names are relative to it, with forward slashes; "." is the directory
// itself. Tests put disks behind it that fail, or that forget at a power cut what was not synced.
type Disk interface {
	Create(name string) (File, error)           // a file of that name is an error
	Open(name string, write bool) (File, error) // for reading, or for writing, too
	Rename(from, to string) error               // replaces to
	Remove(name string) error
	Mkdir(name string) error
	SyncDir(name string) error          // puts the names in it onto the disk
	List(name string) ([]string, error) // names in a directory, in their order
	Size(name string) (int64, error)    // of a regular file
	Close() error
}

// File is an open file of a Disk.
type File interface {
	io.Writer
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	PunchHole(offset, length int64) error // see fsutil.PunchHole
	Sync() error
	Length() (int64, error)
	Removed() bool // see fsutil.IsRemoved
	Reread() error // what a write or sync that failed left in memory alone goes, or is written again
}

// Open opens a directory, made if need be, and locks it. look comes first, and may refuse it: then nothing was written
// into what belongs to something else.
func Open(path string, look func(Disk) error) (Disk, error) {
	if err := fsutil.MkdirAllSync(path, 0o700); err != nil {
		return nil, err
	}
	d, err := openRoot(path, false)
	if err != nil {
		return nil, err
	}
	if err := look(d); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	d.unlock, err = fsutil.Lock(filepath.Join(path, LockName))
	if errors.Is(err, fsutil.ErrLocked) {
		err = fmt.Errorf("%s is already in use; stop the other process or choose another directory: %w", path, err)
	}
	if err != nil {
		return nil, errors.Join(err, d.root.Close())
	}
	return d, nil
}

// OpenReadOnly opens a directory for looking. No lock is taken, and what would change something is fs.ErrPermission.
func OpenReadOnly(path string) (Disk, error) { return openRoot(path, true) }

// ReplaceFile writes a file under a temporary name, syncs it, and renames it. Its bytes are then durable, but not yet its
// name. A temporary file from an earlier attempt is removed first.
func ReplaceFile(d Disk, temp, name string, b []byte) error {
	if err := d.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := d.Create(temp)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return d.Rename(temp, name)
}

// ReadUpTo reads into buf from offset, and returns the part that it filled. Reaching the end of the file is not an error.
func ReadUpTo(f io.ReaderAt, buf []byte, offset int64) ([]byte, error) {
	n, err := f.ReadAt(buf, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return buf[:n], err
}

// osDisk is a directory of the operating system. os.Root keeps every name inside of it, and on Windows renames and
// removes files that are open.
type osDisk struct {
	path    string
	root    *os.Root
	looking bool // nothing may change
	unlock  func() error
}

func openRoot(path string, looking bool) (*osDisk, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	return &osDisk{path: path, root: root, looking: looking, unlock: func() error { return nil }}, nil
}

func (d *osDisk) openFile(name string, flags int) (File, error) {
	f, err := d.root.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, unavailable(err)
	}
	return osFile{f, d.looking}, nil
}

func (d *osDisk) change(do func() error) error {
	if d.looking {
		return fs.ErrPermission
	}
	return unavailable(do())
}

// unavailable marks an error as storage.ErrUnavailable if it is for lack of a file descriptor. Any call can fail so,
// since os.Root opens each directory on the way to a name. The store is unharmed, and its caller tries again later.
func unavailable(err error) error {
	if fsutil.IsOutOfDescriptors(err) && !errors.Is(err, storage.ErrUnavailable) {
		return fmt.Errorf("%w: %w", storage.ErrUnavailable, err)
	}
	return err
}

func (d *osDisk) Create(name string) (f File, err error) {
	err = d.change(func() error { f, err = d.openFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL); return err })
	return f, err
}

func (d *osDisk) Open(name string, write bool) (File, error) {
	if write && !d.looking {
		return d.openFile(name, os.O_RDWR)
	}
	return d.openFile(name, os.O_RDONLY)
}

func (d *osDisk) Rename(from, to string) error {
	return d.change(func() error { return fsutil.RenameIn(d.root, from, to) })
}

func (d *osDisk) Remove(name string) error {
	return d.change(func() error { return d.root.Remove(name) })
}

func (d *osDisk) Mkdir(name string) error {
	return d.change(func() error { return d.root.Mkdir(name, 0o700) })
}
func (d *osDisk) Close() error { return errors.Join(d.root.Close(), d.unlock()) }

func (d *osDisk) SyncDir(name string) error {
	if d.looking {
		return nil // what is there is looked at, durable or not
	}
	return unavailable(fsutil.SyncDir(filepath.Join(d.path, filepath.FromSlash(name))))
}

func (d *osDisk) List(name string) ([]string, error) {
	entries, err := fs.ReadDir(d.root.FS(), name)
	if err != nil {
		return nil, unavailable(err)
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (d *osDisk) Size(name string) (int64, error) { return regularSize(name)(d.root.Lstat(name)) }

// osFile is a file. Where nothing may change, what a store would mend when it is opened it mends in memory alone.
type osFile struct {
	*os.File
	looking bool
}

func (f osFile) Length() (int64, error) { return regularSize(f.Name())(f.Stat()) }

func (f osFile) Truncate(size int64) error {
	if f.looking {
		return nil
	}
	return f.File.Truncate(size)
}

func (f osFile) PunchHole(offset, length int64) error {
	return fsutil.PunchHole(f.File, offset, length)
}

func (f osFile) Removed() bool { return fsutil.IsRemoved(f.File) }

func (f osFile) Sync() error {
	if f.looking {
		return nil
	}
	return f.File.Sync()
}

func (f osFile) Reread() error {
	if err := fsutil.Reread(f.File); !f.looking { // where it writes it is refused, and nothing has changed
		return err
	}
	return nil
}

func regularSize(name string) func(fs.FileInfo, error) (int64, error) {
	return func(info fs.FileInfo, err error) (int64, error) {
		if err != nil {
			return 0, unavailable(err)
		}
		if !info.Mode().IsRegular() {
			return 0, &fs.PathError{Op: "read", Path: name, Err: errors.New("not a regular file")}
		}
		return info.Size(), nil
	}
}
