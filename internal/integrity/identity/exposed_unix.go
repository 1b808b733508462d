//go:build unix

package identity

import (
	"io/fs"
	"os"
	"syscall"
)

// exposed reports whether other users have access to a key file.
func exposed(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return tooOpen(info.Mode(), ok && stat.Uid == 0 && os.Geteuid() != 0)
}

// tooOpen allows group read access only for a key that root provides to another user. Kubernetes mounts Secrets that
// way, and the user cannot change their mode.
func tooOpen(mode fs.FileMode, providedByRoot bool) bool {
	if providedByRoot {
		mode &^= 0o040
	}
	return mode&0o077 != 0
}
