package system

import (
	"os"

	"golang.org/x/sys/unix"
)

// topDir is FS_TOPDIR_FL of linux/fs.h.
const topDir = 0x20000

// Spread has the system put the folders that are made in a folder into different parts of
// the disk, as it does at the top of one. It is for folders that are deleted soon: ext4
// without a journal looks at whatever was deleted in the last minutes in the same part
// each time that a file is made. Where a file system has no such wish, nothing changes.
func Spread(dir string) {
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	defer f.Close()
	if flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS); err == nil {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|topDir))
	}
}
