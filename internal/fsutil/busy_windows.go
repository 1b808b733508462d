package fsutil

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// IsBusy reports whether err says that another program has a file open. If that file is the target of a rename,
// Windows only says "Access is denied".
func IsBusy(err error) bool {
	_, renaming := errors.AsType[*os.LinkError](err)
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_LOCK_VIOLATION) ||
		renaming && errors.Is(err, windows.ERROR_ACCESS_DENIED)
}

// mayBeBusy also covers a program that is still exiting, and a deleted file that is still open.
func mayBeBusy(err error) bool { return IsBusy(err) || errors.Is(err, windows.ERROR_ACCESS_DENIED) }
