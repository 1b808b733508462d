package fsutil

import (
	"errors"
	"syscall"
)

// IsOutOfDescriptors reports whether err says that the process or the system has no file descriptor left. The call
// that failed has changed nothing, and may succeed later.
func IsOutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
