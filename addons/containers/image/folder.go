package image

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
)

// everybody may enter directories and run programs, since tasks may run as another user than the one who unpacked them.
// Modes must not depend on that user's umask, because programs can see them.
const everybody = 0o755

// folder is a real disk. os.Root keeps writes inside it even if the file system ignores case, which the tree does not.
type folder struct {
	*os.Root
	buffer []byte

	// os.Root opens each directory of a path in every call, so the directory of the last entry is kept open.
	current     *os.Root
	currentPath string
}

// blame distinguishes impossible names, which are the image's fault, from a failing disk.
func blame(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, fs.ErrExist), errors.Is(err, syscall.EMLINK):
		return refuse("contains a file name that this machine's file system cannot store (%v)", err)
	}
	return ownError{err}
}

// enter makes the parent of an entry the current directory, and returns the entry's name in it.
func (d *folder) enter(at string) (name string, err error) {
	if dir := path.Dir(at); d.current == nil || dir != d.currentPath {
		d.leave()
		d.currentPath = dir
		d.current, err = d.OpenRoot(dir)
	}
	return path.Base(at), blame(err)
}

func (d *folder) leave() {
	if d.current != nil {
		_ = d.current.Close() // a directory has nothing to flush
		d.current = nil
	}
}

// RemoveAll also forgets the current directory, which may be among those removed.
func (d *folder) RemoveAll(at string) error {
	d.leave()
	return d.Root.RemoveAll(at)
}

func (d *folder) folder(at string) error {
	name, err := d.enter(at)
	if err != nil {
		return err
	}
	if err := d.current.Mkdir(name, everybody); err != nil {
		return blame(err)
	}
	return blame(d.current.Chmod(name, everybody))
}

func (d *folder) file(at string, h *tar.Header, content io.Reader) error {
	mode := fs.FileMode(0o644)
	if isExecutable(h) {
		mode = everybody
	}
	name, err := d.enter(at)
	if err != nil {
		return err
	}
	f, err := d.current.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return blame(err)
	}
	if _, err := io.CopyBuffer(ownFile{f}, content, d.buffer); err != nil {
		_ = f.Close() // the whole image is removed
		return err
	}
	if h.Size >= int64(len(d.buffer)) {
		fsutil.StartSync(f) // so that Unpack has less to wait for at the end
	}
	// Python ignores bytecode unless its source has the recorded date.
	return blame(errors.Join(f.Chmod(mode), f.Close(), d.current.Chtimes(name, time.Time{}, h.ModTime)))
}

// fixDates gives a directory and those below it the same date on every machine. Font caches depend on it. It avoids
// full paths, which would take minutes to resolve in a very deep tree.
func fixDates(ctx context.Context, parent *os.Root, name string, dir *node) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	root, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer root.Close()
	for name, n := range dir.Children {
		if n.Kind != tar.TypeDir {
			continue
		}
		if err := fixDates(ctx, root, name, n); err != nil {
			return err
		}
	}
	return parent.Chtimes(name, time.Time{}, imagedir.FixedDate())
}

// ownFile is a file whose errors are this machine's fault.
type ownFile struct{ file *os.File }

func (f ownFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	return n, blame(err)
}
