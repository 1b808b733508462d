package sandbox

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sharedFile is the descriptor of the translation that a child inherits, if sharedVariable is set.
const sharedFile = 3

// sharesFiles: children map a kept translation. Elsewhere it comes through their pipe.
const sharesFiles = true

// mapShared maps the translation that this process was born with, if any, and closes its file: behind the walls no file
// is open, and none can be mapped. It reads no byte of it. The mapping is private, so nothing written there reaches the
// file or another task.
func mapShared() ([]byte, error) {
	if os.Getenv(sharedVariable) == "" {
		return nil, nil
	}
	defer unix.Close(sharedFile)
	var info unix.Stat_t
	if err := unix.Fstat(sharedFile, &info); err != nil {
		return nil, fmt.Errorf("%w: %w", errTranslation, err)
	}
	b, err := unix.Mmap(sharedFile, 0, int(info.Size), unix.PROT_READ, unix.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTranslation, err)
	}
	return b, nil
}

// movePages puts the whole pages of from, a part of what mapShared returned, in the place of those of to, which is as
// long and not on Go's heap. It returns how many bytes it moved, which are gone from their old place: none unless both
// begin with a page, or if they are to be executed and their file system forbids that.
func movePages(to, from []byte, executable bool) int {
	page := uintptr(os.Getpagesize())
	n := uintptr(len(from)) / page * page
	source, target := unsafe.Pointer(unsafe.SliceData(from)), unsafe.Pointer(unsafe.SliceData(to))
	access := unix.PROT_READ | unix.PROT_WRITE
	if executable {
		access = unix.PROT_READ | unix.PROT_EXEC
	}
	if n == 0 || uintptr(source)%page != 0 || uintptr(target)%page != 0 || unix.Mprotect(from[:n], access) != nil {
		return 0
	}
	if _, err := unix.MremapPtr(source, n, target, n, unix.MREMAP_MAYMOVE|unix.MREMAP_FIXED); err != nil {
		return 0
	}
	return int(n)
}
