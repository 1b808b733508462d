//go:build unix

package fsutil

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Changed is when a file or its attributes were last changed, by the clock of its file system. Programs that copy files
// cannot preserve it.
func Changed(f *os.File) (time.Time, error) {
	var s unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &s); err != nil {
		return time.Time{}, &os.PathError{Op: "fstat", Path: f.Name(), Err: err}
	}
	return time.Unix(s.Ctim.Unix()), nil
}

func inode(info os.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }
