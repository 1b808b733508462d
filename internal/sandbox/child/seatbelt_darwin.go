package child

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// strictProfile applies once the libraries are loaded and all packages are initialized. By then the child needs only
// its open pipes, memory and threads, which profiles do not govern, and the signals with which Go preempts goroutines.
// The three further denials name operations that "default" does not cover.
const strictProfile = `(version 1)
(deny default)
(deny process-info*)
(deny nvram*)
(deny iokit-get-properties)
(allow process-info-pidinfo process-info-setcontrol (target self))
(allow signal (target self))
(allow sysctl-read (sysctl-name-prefix "hw."))`

// applyProfile permanently puts all threads of this process under a profile.
func applyProfile(profile string) error {
	text, err := unix.BytePtrFromString(profile)
	if err != nil {
		return err
	}
	var message *byte // never freed: the process exits after a failure
	if sandboxInit(uintptr(unsafe.Pointer(text)), uintptr(unsafe.Pointer(&message))) != 0 {
		return fmt.Errorf("sandbox_init: %s", unix.BytePtrToString(message))
	}
	return nil
}
