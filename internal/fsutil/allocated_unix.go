//go:build unix

package fsutil

import (
	"io/fs"
	"syscall"
)

// allocated returns the bytes of disk that a file takes.
func allocated(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * 512
	}
	return info.Size()
}
