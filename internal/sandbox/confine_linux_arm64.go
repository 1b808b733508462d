package sandbox

import "golang.org/x/sys/unix"

// callsOf is the table of system calls that the filter's numbers stand in.
const callsOf = unix.AUDIT_ARCH_AARCH64

// olderCalls are those whose names differ from one processor to another.
var olderCalls = []uintptr{unix.SYS_FSTATAT, unix.SYS_GETRLIMIT}

// olderImageCalls: this table has none.
var olderImageCalls []uintptr
