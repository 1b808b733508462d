package seccomp

import "golang.org/x/sys/unix"

// arch identifies the system call table that the filters use.
const arch = unix.AUDIT_ARCH_AARCH64

// legacyCalls are the calls whose names differ between architectures.
var legacyCalls = []uintptr{unix.SYS_FSTATAT, unix.SYS_GETRLIMIT}

// legacyImageCalls is empty on arm64.
var legacyImageCalls []uintptr
