package filters

import "golang.org/x/sys/unix"

// legacyCalls are the calls whose names differ between architectures.
var legacyCalls = []uintptr{unix.SYS_FSTATAT, unix.SYS_GETRLIMIT}

// These are empty on arm64.
var legacyImageCalls, legacyGroupCalls []uintptr
