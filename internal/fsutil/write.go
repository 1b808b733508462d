// Package fsutil does to a disk what the standard library leaves half done: it replaces files so that a power cut
// leaves the old or the new one, keeps two processes out of one directory, and recognises a full disk.
//
// It promises that what it wrote is on the disk when it returns nil, as far as the operating system and the disk keep
// their own word. It keeps no state, and never deletes what it did not make.
package fsutil

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// WriteFileAtomic replaces the file at path by data. Whoever reads path, also after a power cut, finds the old bytes or
// the new ones, never a mixture; when it returns nil, the new ones are on the disk. The file gets exactly perm,
// whatever the umask is. A symbolic link at path is replaced, not followed; Save is for files that a user named.
//
// A process that is killed meanwhile can leave a file named ".<name>-<number>.tmp" beside path. It is safe to delete.
//
// A full disk is not an error if the file has these bytes already. The file is then left as it is.
func WriteFileAtomic(path string, data []byte, perm fs.FileMode) error {
	err := writeAtomic(path, data, perm, nil)
	if IsNoSpace(err) {
		if old, unread := os.ReadFile(path); unread == nil && bytes.Equal(old, data) {
			return SyncDir(filepath.Dir(path))
		}
	}
	return err
}

// WriteForDirOwner is WriteFileAtomic, and gives the file to the owner of its directory if this process may do so.
func WriteForDirOwner(path string, data []byte, perm fs.FileMode) error {
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return err
	}
	return writeAtomic(path, data, perm, dir)
}

// writeAtomic does so; old is the file that is replaced, if its owner is to be kept.
func writeAtomic(path string, data []byte, perm fs.FileMode, old fs.FileInfo) error {
	dir, base := filepath.Split(path)
	if dir == "" {
		dir = "."
	}
	f, err := os.CreateTemp(dir, "."+base+"-*.tmp")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if old != nil {
		keepOwner(f, old)
	}
	err = fill(f, data, perm)
	if err == nil {
		err = RenameNew(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(dir)
}

func fill(f *os.File, data []byte, perm fs.FileMode) error {
	_, err := f.Write(data)
	if err == nil {
		err = f.Chmod(perm)
	}
	if err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// SyncDir puts the names in a directory onto the disk: what was created, renamed or removed in it stays so after a
// power cut. Windows file systems that offer no such call are left to their own journal.
func SyncDir(path string) error {
	if err := RetryIfBusy(func() error { return syncDir(path) }); err != nil {
		return fmt.Errorf("sync directory %s: %w", path, err)
	}
	return nil
}

// MkdirAllSync makes a directory and its missing parents, with perm before the umask, and syncs each directory that got
// a new name in it. A directory that exists is left as it is.
func MkdirAllSync(path string, perm fs.FileMode) error {
	info, err := os.Stat(path)
	switch {
	case err == nil && info.IsDir():
		return nil
	case err == nil:
		return fmt.Errorf("create directory %s: a file with that name already exists", path)
	case !os.IsNotExist(err):
		return fmt.Errorf("create directory %s: %w", path, err)
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := MkdirAllSync(parent, perm); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, perm); err != nil && !os.IsExist(err) {
		return fmt.Errorf("create directory %s: %w", path, err)
	}
	return SyncDir(parent)
}

// Save writes data to where a user said, as a shell's > would: it follows links and writes to pipes and devices. It
// replaces an ordinary file whole and keeps its permissions and owner; a new one gets perm.
func Save(path string, data []byte, perm fs.FileMode) error {
	info, err := os.Stat(path)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("write: %w", err)
	case err == nil && info.IsDir():
		return fmt.Errorf("write %s: is a directory, expected a file", path)
	case err == nil && !info.Mode().IsRegular():
		return writeInto(path, data, 0)
	case err == nil:
		perm = info.Mode().Perm()
	}
	path = Follow(path)
	err = writeAtomic(path, data, perm, info)
	// In some places a file can be written and not replaced, as one that is mounted into a container.
	if info != nil && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EBUSY)) {
		return writeInto(path, data, os.O_TRUNC)
	}
	return err
}

func writeInto(path string, data []byte, flag int) error {
	f, err := os.OpenFile(path, os.O_WRONLY|flag, 0)
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	_, err = f.Write(data)
	err = cmp.Or(err, f.Close())
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// maxLinks is how many links may lead to a file, as in Linux.
const maxLinks = 40

// Follow is the path of the file that a link leads to, also where nothing is there yet. Whoever replaces a file that a
// user named replaces that one, and not the link.
func Follow(path string) string {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return path // it is written to as it is, and what its links say may be no path
	}
	end := path
	for range maxLinks {
		to, err := os.Readlink(end)
		if err != nil {
			return end
		}
		if !filepath.IsAbs(to) {
			dir, err := filepath.EvalSymlinks(filepath.Dir(end)) // ".." is that of the real folder
			if err != nil {
				return path
			}
			to = filepath.Join(dir, to)
		}
		end = to
	}
	return path
}

// rewrite writes all bytes of a file over themselves, so that the next sync is about each of them.
func rewrite(f *os.File) error {
	b := make([]byte, 1<<20)
	for at := int64(0); ; {
		n, err := f.ReadAt(b, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if _, e := f.WriteAt(b[:n], at); e != nil || err != nil {
			return e
		}
		at += int64(n)
	}
}

// Freeing a large file holds a processor for tens of milliseconds. Where steps take long there are fewer.
const (
	ShrinkStep   = 2 << 20 // bytes
	shrinkRest   = 8 * time.Millisecond
	ShrinkAtMost = time.Second
)

// Shrink gives back the room of a file that has no name and no reader any more, in steps of ShrinkStep bytes with pauses
// for others, until the given time at the latest. Closing the file gives back what is left.
func Shrink(f interface{ Truncate(size int64) error }, size int64, until time.Time) {
	for left := size - ShrinkStep; left > 0 && time.Now().Before(until); left -= ShrinkStep {
		if f.Truncate(left) != nil {
			return
		}
		time.Sleep(shrinkRest)
	}
}

// RemoveIfExists removes a file or an empty directory. A path that does not exist is not an error.
func RemoveIfExists(path string) error {
	err := RetryIfBusy(func() error { return os.Remove(path) })
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
