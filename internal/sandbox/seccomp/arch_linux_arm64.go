package seccomp

import "golang.org/x/sys/unix"

// arch identifies the system call table that the filters use.
const arch = unix.AUDIT_ARCH_AARCH64
