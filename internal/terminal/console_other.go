//go:build !windows

package terminal

import (
	"errors"
	"os"
	"syscall"
)

// enableEscapes has nothing to do: terminals on this system always interpret escape sequences.
func enableEscapes(*os.File) bool { return true }

// IsBrokenPipe reports whether err says that the reader of a pipe has closed it.
func IsBrokenPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }
