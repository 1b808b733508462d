//go:build unix

package manage

import (
	"os"
	"syscall"
)

// IsForeign reports whether a directory exists and is owned by another user.
func IsForeign(dir string) bool {
	var s syscall.Stat_t
	err := syscall.Stat(dir, &s)
	return err == nil && int(s.Uid) != os.Geteuid()
}
