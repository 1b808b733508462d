package fsutil

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// openLocked opens the file. A browser has no locks on files: the page holds a lock of its own around the whole program.
func openLocked(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
}

func closeLocked(f *os.File) error { return f.Close() }

// IsNoSpace reports whether err says that the site's share of the browser's storage is used up.
func IsNoSpace(err error) bool { return errors.Is(err, syscall.ENOSPC) }

// keepOwner does nothing: all files are the site's.
func keepOwner(*os.File, fs.FileInfo) {}

// Space is unknown in a browser.
func Space(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }
