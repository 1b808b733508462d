package fsutil

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// openLocked opens the lock file so that others may read and not write it: on Windows that is the lock.
func openLocked(path string) (f *os.File, err error) {
	err = AwaitScan(func() error {
		f, err = openAgainstWriters(path, syscall.GENERIC_READ|syscall.GENERIC_WRITE)
		if !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
			return err
		}
		reader, refused := openAgainstWriters(path, syscall.GENERIC_READ)
		if refused != nil {
			return ErrLocked
		}
		_ = reader.Close()
		return err // only a reader is in the way, such as a virus scanner
	})
	return f, err
}

func closeLocked(f *os.File) error { return f.Close() }

func openAgainstWriters(path string, access uint32) (*os.File, error) {
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	h, err := syscall.CreateFile(name, access, syscall.FILE_SHARE_READ,
		nil, syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(h), path), nil
}

// IsNoSpace reports whether err says that a disk is full, or that its owner's share of it is.
func IsNoSpace(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED) || errors.Is(err, syscall.ENOSPC)
}

// keepOwner does nothing: files have the permissions of their folder.
func keepOwner(*os.File, fs.FileInfo) {}

// Space is the room on the disk that a folder is on, in bytes: what may still be written by this user, and all of it.
func Space(dir string) (free, total int64, err error) {
	path, err := windows.UTF16PtrFromString(dir)
	var available, whole uint64
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &available, &whole, nil)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("checking free disk space for %s: %w", dir, err)
	}
	return int64(available), int64(whole), nil
}

// syncDir flushes a directory's own handle. NTFS then writes its log; file systems that refuse to (FAT, some network
// shares) keep their names in their own time, and nothing more can be asked of them.
func syncDir(path string) error {
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return err
	}
	h, err := syscall.CreateFile(name, syscall.GENERIC_WRITE,
		syscall.FILE_SHARE_READ|syscall.FILE_SHARE_WRITE|syscall.FILE_SHARE_DELETE,
		nil, syscall.OPEN_EXISTING, syscall.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		return unlessRefused(err)
	}
	err = unlessRefused(syscall.FlushFileBuffers(h))
	return cmp.Or(err, syscall.CloseHandle(h))
}

func unlessRefused(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, windows.ERROR_INVALID_FUNCTION) {
		return nil
	}
	return err
}
